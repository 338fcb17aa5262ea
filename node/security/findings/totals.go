package findings

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/inventory"
)

// answerTime is how long a request for totals counts by itself. It leaves the other repositories to the background.
const answerTime = 700 * time.Millisecond

var errLate = errors.New("the time for the answer is over")

// subtotal is what a feed finds in one repository. Found counts the images with findings.
type subtotal struct {
	inventory.Counts
	flaws []uint32
	// counted is when it was made, and due when the background may make the next one.
	counted, due time.Time
}

// totals counts the vulnerabilities in some repositories.
func (f *Finder) totals(ctx context.Context, query inventory.Query) (*vulnerabilities.Totals, error) {
	by, reason, err := f.feedToAsk(ctx)
	if by == nil {
		return &vulnerabilities.Totals{Coverage: vulnerabilities.Coverage{Reason: reason}}, err
	}
	repositories, err := f.Inventory.Repositories(ctx, query)
	if err != nil {
		return nil, err
	}
	return look{f, by, true}.addUp(ctx, repositories, time.Now().Add(answerTime))
}

// addUp counts repositories until a time, and takes the last subtotals of the others.
func (l look) addUp(ctx context.Context, repositories []string, until time.Time) (*vulnerabilities.Totals, error) {
	var sum inventory.Counts
	var old []time.Time
	numbers := map[uint32]bool{}
	for _, repository := range repositories {
		part, err := l.count(ctx, repository, func() bool { return time.Now().After(until) })
		if errors.Is(err, errLate) {
			part, err = l.lastSubtotal(repository)
			old = append(old, part.counted)
		}
		if err != nil {
			return nil, err
		}
		sum.Examined += part.Examined
		sum.Partly += part.Partly
		sum.Waiting += part.Waiting
		sum.NotExamined += part.NotExamined
		sum.Found += part.Found
		for _, number := range part.flaws {
			numbers[number] = true
		}
	}
	found := l.by.survey.findingsOf(slices.Collect(maps.Keys(numbers)))
	totals := &vulnerabilities.Totals{Counts: vulnerabilities.CountOf(found), Affected: sum.Found, Coverage: l.coverage(sum)}
	if old = slices.DeleteFunc(old, time.Time.IsZero); len(old) > 0 {
		totals.Coverage.Counted = slices.MinFunc(old, time.Time.Compare).UTC()
	}
	return totals, nil
}

// count makes a repository's subtotal, and remembers it. It fails with errLate as soon as isLate holds.
func (l look) count(ctx context.Context, repository string, isLate func() bool) (subtotal, error) {
	if isLate() {
		return subtotal{}, errLate
	}
	began := time.Now()
	made := subtotal{counted: l.Now()}
	numbers := map[uint32]bool{}
	err := l.Inventory.Each(ctx, repository, func(image inventory.Image) error {
		if isLate() {
			return errLate
		}
		flaws, err := l.flawsOf(ctx, image, &made.Counts)
		if len(flaws) > 0 {
			made.Found++
		}
		for _, number := range flaws {
			numbers[number] = true
		}
		return err
	})
	if err != nil {
		return subtotal{}, err
	}
	made.flaws = slices.Collect(maps.Keys(numbers))
	made.due = time.Now().Add(max(passPause, passRest*time.Since(began)))
	l.by.survey.putSubtotal(repository, made)
	return made, nil
}

// lastSubtotal returns a repository's last one. If it has none, all its manifests count as waiting.
func (l look) lastSubtotal(repository string) (subtotal, error) {
	last, known := l.by.survey.orderSubtotal(repository)
	if known {
		return last, nil
	}
	usage, err := l.Store.LocalUsage(repository)
	last.Waiting = int(usage.GetImages())
	return last, err
}

// countOrdered makes the subtotals that requests had no time for, while their feed is active.
func (f *Finder) countOrdered(ctx context.Context, by *feed) {
	isReplaced := func() bool {
		state, err := f.Store.LocalAdvisories()
		return err != nil || state.GetActive().GetDigest() != by.digest
	}
	for _, repository := range by.survey.orderedSubtotals() {
		_, err := look{f, by, true}.count(metadata.WithBarrier(ctx), repository, isReplaced)
		if errors.Is(err, errLate) || ctx.Err() != nil {
			return
		}
		if err != nil {
			f.Log.Warn().Err(err).Str("repository", repository).Msg("vulnerabilities were not counted")
		}
	}
}

func (s *survey) putSubtotal(repository string, made subtotal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subtotals[repository] = made
	delete(s.ordered, repository)
}

// orderSubtotal returns a repository's last one, and orders the next if that is due.
func (s *survey) orderSubtotal(repository string) (last subtotal, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, known = s.subtotals[repository]
	if time.Now().After(last.due) {
		s.ordered[repository] = true
	}
	return last, known
}

// orderedSubtotals returns their repositories, and forgets the orders.
func (s *survey) orderedSubtotals() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.ordered)
	return slices.Sorted(maps.Keys(s.ordered))
}
