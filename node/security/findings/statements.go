package findings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/node/security/signers"
)

const (
	// maxDocumentBytes bounds an OpenVEX document, and maxImageDocumentBytes those of one image together.
	maxDocumentBytes      = 4 << 20
	maxImageDocumentBytes = 16 << 20
	// cachedDocuments is how many documents of up to cachedDocumentBytes a node keeps.
	cachedDocuments     = 256
	cachedDocumentBytes = 32 << 10
	// markedAttachments is how many referrers and indexes of an image a mark covers.
	markedAttachments = 1000
	// maxIndexDepth is through how many indexes a statement reaches down.
	maxIndexDepth = 4
)

// document is a parsed OpenVEX document, or why it does not count.
type document struct {
	statements []vexStatement
	bytes      int
	fault      error
}

// said is a statement with the attestation that it came in.
type said struct {
	*vexStatement
	in signers.Attestation
}

// applyStatements gives each finding the latest statement about it, and sets aside those that it suppresses. If a statement may be
// missing, none counts, since that one may take the others back.
func (f *Finder) applyStatements(ctx context.Context, result *Result) error {
	if len(result.Findings) == 0 || !f.Verifier.HasSigners() {
		return nil
	}
	verified, err := f.Verifier.Verify(ctx, result.Repository, result.Digest)
	if err != nil {
		return err
	}
	attested := slices.DeleteFunc(slices.Clone(verified.Attestations), func(a signers.Attestation) bool { return !isVEX(a) })
	byID, err := f.readStatements(ctx, result, attested)
	switch {
	case ctx.Err() != nil || errors.Is(err, metadata.ErrUnavailable):
		return errors.Join(err, ctx.Err())
	case err == nil && !verified.Incomplete:
		result.suppress(byID)
	case len(attested) == 0: // Anybody can attach junk, and that must not hold up the answer.
		result.unsettled = true
	case result.State != vulnerabilities.Unavailable:
		result.State, result.Reason = vulnerabilities.Waiting, "not all OpenVEX statements of the image could be read yet"
	}
	return nil
}

// readStatements returns the statements by the ids of their vulnerabilities, in upper case. It notes the documents that don't count.
func (f *Finder) readStatements(ctx context.Context, result *Result, attested []signers.Attestation) (map[string][]said, error) {
	byID, left := map[string][]said{}, maxImageDocumentBytes
	for _, a := range attested {
		d, err := f.document(ctx, result.Repository, a)
		if err != nil {
			return nil, err
		}
		if left -= d.bytes; left < 0 {
			result.Notes = append(result.Notes, fmt.Sprintf("no OpenVEX statement counts, since the image has more than %d MiB of them: delete earlier ones", maxImageDocumentBytes>>20))
			return map[string][]said{}, nil
		}
		if d.fault != nil {
			result.Notes = append(result.Notes, fmt.Sprintf("the OpenVEX document in %s, signed by %s, does not count: %.200v", a.Manifest, a.Signer, d.fault))
		}
		for i := range d.statements {
			for _, id := range d.statements[i].ids() {
				byID[strings.ToUpper(id)] = append(byID[strings.ToUpper(id)], said{&d.statements[i], a})
			}
		}
	}
	return byID, nil
}

func (f *Finder) document(ctx context.Context, repository string, a signers.Attestation) (document, error) {
	if known, ok := f.documents.Get(a.Layer); ok {
		return known, nil
	}
	content, err := f.Verifier.Statement(ctx, repository, a)
	if err != nil {
		return document{}, err
	}
	d := document{fault: fmt.Errorf("it has more than %d MiB", maxDocumentBytes>>20)}
	if len(content) <= maxDocumentBytes {
		d.statements, d.fault = parseVEX(content)
		d.bytes = len(content)
	}
	if d.bytes <= cachedDocumentBytes {
		f.documents.Add(a.Layer, d)
	}
	return d, nil
}

func isVEX(a signers.Attestation) bool {
	return a.PredicateType == vexPredicate || strings.HasPrefix(a.PredicateType, vexPredicate+"/")
}

func (r *Result) suppress(byID map[string][]said) {
	r.statements = byID
	kept := r.Findings[:0]
	for _, finding := range r.Findings {
		if all := r.covering(&finding); len(all) > 0 {
			finding.Statement = all[0].shown(all[0].in.Signer)
		}
		if finding.Suppressed() {
			r.Suppressed = append(r.Suppressed, finding)
		} else {
			kept = append(kept, finding)
		}
	}
	r.Findings = kept
}

// naming returns the statements about a finding's vulnerability, in whatever image or package.
func (r *Result) naming(finding *vulnerabilities.Finding) (all []said) {
	for _, id := range idsOf(finding) {
		all = append(all, r.statements[strings.ToUpper(id)]...)
	}
	return all
}

// covering returns the statements about a finding, the latest first. Of two at the same time, that is the one that leaves the finding.
func (r *Result) covering(finding *vulnerabilities.Finding) []said {
	all := slices.DeleteFunc(r.naming(finding), func(s said) bool { return !s.covers(finding, r.Digest, s.in.Subject) })
	slices.SortStableFunc(all, func(a, b said) int {
		return cmp.Or(b.Timestamp.Compare(a.Timestamp), slices.Index(vexStatuses, a.Status)-slices.Index(vexStatuses, b.Status))
	})
	return all
}

// StatementsAbout returns what gates weigh, since they differ in whom they believe.
func (r *Result) StatementsAbout(finding *vulnerabilities.Finding) (statements []gate.Statement) {
	for _, s := range r.covering(finding) {
		stated := vulnerabilities.Finding{Statement: s.shown(s.in.Signer)}
		statement := gate.Statement{Signer: s.in.Signer, Revision: s.in.Revision, Suppresses: stated.Suppressed(), Status: s.Status, Attestation: s.in.Manifest}
		repeats := func(later gate.Statement) bool {
			return later.Signer == statement.Signer && later.Suppresses == statement.Suppresses
		}
		if !slices.ContainsFunc(statements, repeats) {
			statements = append(statements, statement)
		}
	}
	return statements
}

var markSeed = maphash.MakeSeed()

// markOf returns a number that changes with the signers, and with what is attached to an image or to its indexes. It is 0 if the
// image can have no statement. It costs a few reads, where a verification costs a round to the leader.
func (f *Finder) markOf(ctx context.Context, repository, digest string) (uint64, error) {
	signers := f.Store.LocalSigners()
	if len(signers) == 0 {
		return 0, nil
	}
	attached, err := f.attachedTo(ctx, repository, digest)
	if len(attached) == 0 {
		return 0, err
	}
	for _, signer := range signers {
		attached = append(attached, fmt.Sprint(signer.GetName(), " ", signer.GetRevision(), signer.GetRepositories()))
	}
	return maphash.String(markSeed, strings.Join(attached, " ")) | 1, nil
}

// attachedTo returns the digests of what is attached to an image or to its indexes.
func (f *Finder) attachedTo(ctx context.Context, repository, digest string) ([]string, error) {
	var attached []string
	for level, depth := []string{digest}, 0; len(level) > 0 && depth <= maxIndexDepth; depth++ {
		var above []string
		for _, one := range level[:min(len(level), markedAttachments)] {
			tag := attachment.Tags(one)[0]
			tagged, tagErr := f.Store.TaggedDigests(ctx, repository, tag+".att", tag+".sig")
			referrers, _, referrerErr := f.Store.ReferrerDigests(ctx, repository, one, "", markedAttachments)
			indexes, _, indexErr := f.Store.IndexesOf(ctx, repository, one, "", markedAttachments)
			if err := errors.Join(tagErr, referrerErr, indexErr); err != nil {
				return nil, err
			}
			attached, above = slices.Concat(attached, tagged, referrers), append(above, indexes...)
		}
		level = above
	}
	return attached, nil
}
