package transfer

import (
	"cmp"
	"errors"
	"slices"
	"sync"
)

// maxFindings bounds the listed findings of each kind; all are counted.
const maxFindings = 1000

// Counts says how far a copy is. A dry run counts what it would do.
type Counts struct {
	Repositories     int   `json:"repositories" doc:"How many there are to copy."`
	RepositoriesDone int   `json:"repositories_done"`
	Tags             int   `json:"tags" doc:"Tags that were created or moved."`
	TagsUnchanged    int   `json:"tags_unchanged" doc:"Tags that were the same at both ends."`
	Manifests        int   `json:"manifests" doc:"Manifests that the target lacked."`
	Blobs            int   `json:"blobs" doc:"Blobs whose bytes were sent."`
	BlobsMounted     int   `json:"blobs_mounted" doc:"Blobs that the target had elsewhere."`
	Bytes            int64 `json:"bytes" doc:"Bytes of blobs that were sent."`
	Faults           int   `json:"faults" doc:"Findings that are missing, damaged or failed."`
	Notes            int   `json:"notes" doc:"All other findings."`
}

// Kind says what a finding is.
type Kind string

// The kinds of findings.
const (
	// Missing and Damaged: the source lacks a part of the image, or has wrong bytes. The image is left out.
	Missing Kind = "missing"
	Damaged Kind = "damaged"
	// Failed: an end has refused, or does not answer.
	Failed Kind = "failed"
	// Unsupported: the manifest is of schema 1, and is left out.
	Unsupported Kind = "unsupported"
	// Partial: the source has only some of an index's manifests, and so has the target now.
	Partial Kind = "partial"
	// Excluded: the index has none of Options.Platforms, a gate refuses what is attached to an image, the source holds it back, it is
	// private, or it was deleted for good at the target. It is left out.
	Excluded Kind = "excluded"
	// Kept: somebody has pushed the tag to the target, or Options.WhyKeep has another reason, and it stays.
	Kept Kind = "kept"
	// Moved: the tag pointed at something else.
	Moved Kind = "moved"
)

// IsFault reports whether something that should have been copied was not.
func (k Kind) IsFault() bool { return k == Missing || k == Damaged || k == Failed }

func kindOf(err error) Kind {
	switch {
	case errors.Is(err, errSchema1):
		return Unsupported
	case errors.Is(err, ErrExcluded):
		return Excluded
	case errors.Is(err, ErrDamaged):
		return Damaged
	case errors.Is(err, ErrMissing):
		return Missing
	default:
		return Failed
	}
}

// Finding is something that whoever copies should know.
type Finding struct {
	Kind    Kind   `json:"kind" enum:"missing,damaged,failed,unsupported,partial,excluded,kept,moved"`
	Name    string `json:"name" doc:"REPOSITORY, REPOSITORY:TAG or REPOSITORY@DIGEST, at the source."`
	Message string `json:"message"`
}

func (f Finding) String() string { return f.Name + ": " + f.Message }

// Report is what a copy has done.
type Report struct {
	Counts
	Findings []Finding `json:"findings" doc:"The first thousand of each kind, by name."`
}

// Err returns the first fault, if there is any.
func (r *Report) Err() error {
	for _, finding := range r.Findings {
		if finding.Kind.IsFault() {
			return errors.New(finding.String())
		}
	}
	return nil
}

// tally gathers a report.
type tally struct {
	mu     sync.Mutex
	report Report
	kinds  map[Kind]int
}

func (t *tally) count(change func(*Counts)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.report.Counts)
}

func (t *tally) counts() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.report.Counts
}

func (t *tally) add(finding Finding) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if finding.Kind.IsFault() {
		t.report.Faults++
	} else {
		t.report.Notes++
	}
	if t.kinds[finding.Kind]++; t.kinds[finding.Kind] <= maxFindings {
		t.report.Findings = append(t.report.Findings, finding)
	}
}

// final returns the report, once nothing is added any more.
func (t *tally) final() *Report {
	findings := append([]Finding{}, t.report.Findings...)
	slices.SortFunc(findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind)) })
	return &Report{t.report.Counts, findings}
}
