package findings

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/inventory"
)

const (
	// answerTime is how long a request compares images that the survey lacks. The rest counts as waiting.
	answerTime = 700 * time.Millisecond
	// passPause is the least time between two passes with the same feed, and passRest how many times longer than a pass the pause is.
	passPause = 30 * time.Second
	passRest  = 20
)

// survey remembers which flaws one feed finds in each image, so that searches and totals fold no packages.
type survey struct {
	mu     sync.Mutex
	images map[summaryKey]*summary
	// flaws are by their numbers. They only grow, so a copy of the slice can be read without the lock.
	flaws   []flaw
	numbers map[flawKey]uint32
	// pass counts those over all images.
	pass uint32
}

// summaryKey has only the image for its findings before any statement counts.
type summaryKey struct {
	image      inventory.ImageKey
	repository string
	mark       uint64
}

type summary struct {
	flaws []uint32
	// partly says that the feed does not cover all of the image.
	partly bool
	// unexamined says that folding has left layers out.
	unexamined bool
	// used is the last pass during which it was needed.
	used uint32
}

// flaw is what searches and totals need of a finding.
type flaw struct {
	id, fix  string
	aliases  []string
	severity vulnerabilities.Severity
}

type flawKey struct {
	id       string
	severity vulnerabilities.Severity
	fixable  bool
	// aliases is their hash.
	aliases uint64
}

func newSurvey() *survey {
	return &survey{images: map[summaryKey]*summary{}, numbers: map[flawKey]uint32{}}
}

func (s *survey) get(key summaryKey) *summary {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.images[key]
	if known != nil {
		known.used = s.pass
	}
	return known
}

// summarize returns the summary of a report, and remembers it if keep is set.
func (s *survey) summarize(key summaryKey, report *vulnerabilities.Report, keep bool) *summary {
	s.mu.Lock()
	defer s.mu.Unlock()
	var numbers []uint32
	for _, f := range report.Findings {
		k := flawKey{id: f.ID, severity: f.Severity, fixable: f.Fix != ""}
		for _, alias := range f.Aliases {
			k.aliases += maphash.String(markSeed, alias)
		}
		number, known := s.numbers[k]
		if !known {
			number = uint32(len(s.flaws))
			s.numbers[k], s.flaws = number, append(s.flaws, flaw{f.ID, f.Fix, f.Aliases, f.Severity})
		}
		numbers = append(numbers, number)
	}
	slices.Sort(numbers)
	made := &summary{flaws: slices.Clone(slices.Compact(numbers)), partly: len(report.NotCovered) > 0 || report.Compared == 0, used: s.pass}
	made.unexamined = report.State == vulnerabilities.Unavailable
	if keep {
		s.images[key] = made
	}
	return made
}

func (s *survey) allFlaws() []flaw {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.flaws
}

// endPass forgets the images that a pass over all of them has not needed.
func (s *survey) endPass() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.images, func(_ summaryKey, one *summary) bool { return one.used != s.pass })
	s.pass++
}

// surveyed is an image with its flaws.
type surveyed struct {
	inventory.Image
	flaws []uint32
}

// look is one question to the survey.
type look struct {
	*Finder
	by *feed
	// statements says that suppressed findings are left out.
	statements bool
	// until is when the look stops comparing images that the survey lacks; zero for never.
	until time.Time
}

// run returns the images that have findings, in the order of the inventory.
func (l look) run(ctx context.Context, query inventory.Query) (affected []surveyed, coverage vulnerabilities.Coverage, err error) {
	images, _, err := l.Inventory.Images(ctx, query)
	coverage.Feed = l.describe(l.by)
	for _, image := range images {
		if err != nil {
			break
		}
		var s *summary
		switch s, err = l.summaryOf(ctx, image); {
		case metadata.IsAbsent(err):
			err = nil
			continue
		case s == nil || image.State == packages.Waiting:
			coverage.Waiting++
		case image.State == packages.NotExamined || s.unexamined:
			coverage.NotExamined++
		case s.partly:
			coverage.Compared, coverage.Partly = coverage.Compared+1, coverage.Partly+1
		default:
			coverage.Compared++
		}
		if s != nil && len(s.flaws) > 0 {
			affected = append(affected, surveyed{image, s.flaws})
		}
	}
	return affected, coverage, err
}

// summaryOf returns nil for an image that can't be compared now.
func (l look) summaryOf(ctx context.Context, image inventory.Image) (*summary, error) {
	if image.State == packages.Waiting { // A later layer may replace what the first ones have.
		return nil, nil //nolint:nilnil // see above
	}
	key := summaryKey{image: image.Key()}
	plain, err := l.remembered(ctx, image, key)
	if plain == nil || len(plain.flaws) == 0 || !l.statements {
		return plain, err
	}
	if key.mark, err = l.markOf(ctx, image.Repository, image.Digest); err != nil || key.mark == 0 {
		return plain, err
	}
	key.repository = image.Repository
	return l.remembered(ctx, image, key)
}

func (l look) remembered(ctx context.Context, image inventory.Image, key summaryKey) (*summary, error) {
	if known := l.by.survey.get(key); known != nil || !l.until.IsZero() && time.Now().After(l.until) {
		return known, ctx.Err()
	}
	contents, err := l.Inventory.Read(ctx, image)
	if err != nil {
		return nil, err
	}
	result := newResult(contents)
	err = l.by.Match(ctx, contents.System, contents.Packages, &result.Report)
	if l.by.noteFault(ctx, err); err != nil || hasWaitingLayer(contents) {
		return nil, ctx.Err()
	}
	if contents.State == packages.NotExamined {
		result.State = vulnerabilities.Unavailable
	}
	if addUnread(result, contents); key.mark != 0 {
		if err := l.applyStatements(ctx, result); err != nil || result.State == vulnerabilities.Waiting {
			return nil, err
		}
	}
	// The states differ if the image has changed meanwhile, or is too large to fold. Others with this key may not be like that.
	return l.by.survey.summarize(key, &result.Report, !result.unsettled && contents.State == image.State), nil
}

// hasWaitingLayer reports whether packages are still to come. The image's state hides that if another layer is not examined.
func hasWaitingLayer(contents *packages.Contents) bool {
	return slices.ContainsFunc(contents.Layers, func(l packages.Layer) bool { return l.State == packages.Waiting })
}

// Survey keeps this node's survey up to date, until its context ends: at once for a new feed, and now and then for new images.
func (f *Finder) Survey(ctx context.Context) error {
	var digest string
	var place metadata.ChangePlace
	var next time.Time
	for loop.Sleep(ctx, lookPause) == nil {
		state, err := f.Store.LocalAdvisories()
		if err != nil {
			continue // The node ends over its state by itself.
		}
		f.forgetFeeds(state)
		active := state.GetActive().GetDigest()
		if active == "" || active == digest && (time.Now().Before(next) || place == f.Store.NewestPlace()) {
			continue
		}
		began := time.Now()
		digest, place = active, f.Store.NewestPlace()
		complete, err := f.pass(ctx, active)
		if err != nil && ctx.Err() == nil {
			f.Log.Warn().Err(err).Msg("images were not compared with the advisories")
		}
		if next = time.Now().Add(passPause); !complete {
			place = metadata.ChangePlace{}
		} else if took := time.Since(began); passRest*took > passPause {
			next = time.Now().Add(passRest * took)
		}
	}
	return nil
}

// pass goes over all images, and reports whether none is left waiting.
func (f *Finder) pass(ctx context.Context, digest string) (complete bool, err error) {
	by, err := f.feed(ctx, digest)
	if err != nil {
		return false, err
	}
	// One read index is enough: what a pass has missed, the next one finds.
	_, coverage, err := look{Finder: f, by: by, statements: true}.run(metadata.WithBarrier(ctx), inventory.Query{})
	if err == nil {
		by.survey.endPass()
	}
	return err == nil && coverage.Waiting == 0, err
}

// named returns which flaws have an id, by their numbers. Case does not count.
func named(flaws []flaw, id string) []bool {
	is := func(name string) bool { return strings.EqualFold(name, id) }
	wanted := make([]bool, len(flaws))
	for number, f := range flaws {
		wanted[number] = is(f.id) || slices.ContainsFunc(f.aliases, is)
	}
	return wanted
}
