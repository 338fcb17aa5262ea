package findings

import (
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/inventory"
)

const (
	// maxSummaries bounds those of a survey. A pass needs up to two for each image that one page of a search can reach.
	maxSummaries = 25_000
	// passPause is the least time between two passes with the same feed, and passRest how many times longer than its work the pause is.
	passPause = 30 * time.Second
	passRest  = 20
	// imageRest is how many times as long as it has worked a pass rests between images.
	imageRest = 4
)

// survey remembers which flaws one feed finds in the images that were needed last, so that most searches and totals fold no packages.
type survey struct {
	images *lru.Cache[summaryKey, *summary]

	mu sync.Mutex
	// flaws are by their numbers. They only grow, so a copy of the slice can be read without the lock.
	flaws   []flaw
	numbers map[flawKey]uint32
	// subtotals has the last one of each repository that was asked for, and ordered the repositories that need a new one.
	subtotals map[string]subtotal
	ordered   map[string]bool
}

// summaryKey has only the image for its findings before any statement counts.
type summaryKey struct {
	image      inventory.ImageKey
	repository string
	mark       uint64
}

type summary struct {
	flaws []uint32
	// ecosystems are those that the image was compared with.
	ecosystems []string
	// partly says that the feed does not cover all of the image.
	partly bool
	// unexamined says that folding has left layers out.
	unexamined bool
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
	images := bounded.Cache[summaryKey, *summary](maxSummaries)
	return &survey{images: images, numbers: map[flawKey]uint32{}, subtotals: map[string]subtotal{}, ordered: map[string]bool{}}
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
	made := &summary{flaws: slices.Clone(slices.Compact(numbers)), partly: len(report.NotCovered) > 0 || report.Compared == 0}
	made.unexamined = report.State == vulnerabilities.Unavailable
	made.ecosystems = ecosystemsOf(report)
	if keep {
		s.images.Add(key, made)
	}
	return made
}

func (s *survey) allFlaws() []flaw {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.flaws
}

// findingsOf returns some flaws with the fields that counts need.
func (s *survey) findingsOf(numbers []uint32) []vulnerabilities.Finding {
	flaws := s.allFlaws()
	findings := make([]vulnerabilities.Finding, len(numbers))
	for i, number := range numbers {
		findings[i] = vulnerabilities.Finding{ID: flaws[number].id, Severity: flaws[number].severity, Fix: flaws[number].fix}
	}
	return findings
}

// look is one question to the survey.
type look struct {
	*Finder
	by *feed
	// statements says that suppressed findings are left out.
	statements bool
}

// flawsOf returns the numbers of an image's flaws, and counts the image unless it has gone.
func (l look) flawsOf(ctx context.Context, image inventory.Image, counts *inventory.Counts) ([]uint32, error) {
	s, err := l.countImage(ctx, image, counts)
	return s.flaws, err
}

// countImage is flawsOf for the whole summary.
func (l look) countImage(ctx context.Context, image inventory.Image, counts *inventory.Counts) (summary, error) {
	s, err := l.summaryOf(ctx, image)
	switch {
	case err != nil:
		return summary{}, unlessGone(err)
	case s == nil:
		counts.Waiting++
		return summary{}, nil
	case image.State == packages.NotExamined || s.unexamined:
		counts.NotExamined++
	case s.partly:
		counts.Examined++
		counts.Partly++
	default:
		counts.Examined++
	}
	return *s, nil
}

func (l look) coverage(c inventory.Counts) vulnerabilities.Coverage {
	coverage := vulnerabilities.Coverage{
		Feed:     l.describeFor(l.by, advisories.Ecosystems()),
		Compared: c.Examined, Partly: c.Partly, Waiting: c.Waiting, NotExamined: c.NotExamined, Incomplete: c.Incomplete,
	}
	if coverage.Compared == 0 {
		coverage.Reason = l.Cannot()
	}
	return coverage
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
	if known, found := l.by.survey.images.Get(key); found {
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
	for loop.Poll(ctx, lookPause) == nil {
		state, err := f.Store.LocalAdvisories()
		if err != nil {
			continue // The node ends over its state by itself.
		}
		f.forgetFeeds(state)
		active := state.GetActive().GetDigest()
		f.mu.Lock()
		by := f.feeds[active]
		f.mu.Unlock()
		if by != nil {
			f.countOrdered(ctx, by)
		}
		if active == "" || active == digest && (time.Now().Before(next) || place == f.Store.NewestPlace()) {
			continue
		}
		pacer := loop.NewPacer(imageRest)
		digest, place = active, f.Store.NewestPlace()
		complete, err := f.pass(ctx, active, pacer)
		if err != nil && ctx.Err() == nil {
			f.Log.Warn().Err(err).Msg("images were not compared with the advisories")
		}
		next = time.Now().Add(max(passPause, passRest*pacer.Worked()))
		if !complete {
			place, next = metadata.ChangePlace{}, time.Now().Add(passPause)
		}
	}
	return nil
}

// pass goes over the images with which searches begin, and reports whether none is left waiting.
func (f *Finder) pass(ctx context.Context, digest string, pacer *loop.Pacer) (complete bool, err error) {
	by, err := f.feed(ctx, digest)
	if err != nil {
		return false, err
	}
	// One read index is enough: what a pass has missed, the next one finds.
	ctx = metadata.WithBarrier(ctx)
	var counts inventory.Counts
	err = f.Inventory.EachOfFirstPage(ctx, func(image inventory.Image) error {
		_, err := look{f, by, true}.flawsOf(ctx, image, &counts)
		if err != nil {
			return err
		}
		return pacer.Rest(ctx)
	})
	return err == nil && counts.Waiting == 0, err
}

// hasID reports whether a flaw has an id or such an alias. Case does not count.
func (f flaw) hasID(id string) bool {
	is := func(name string) bool { return strings.EqualFold(name, id) }
	return is(f.id) || slices.ContainsFunc(f.aliases, is)
}
