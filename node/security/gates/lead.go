package gates

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// gatherPause lets the changes of one push come together, and retryInterval is the time between two looks at manifests that wait.
	gatherPause   = 250 * time.Millisecond
	retryInterval = 3 * time.Second
	// maxWaiting bounds the manifests whose evidence is on its way. Others are left to the next sweep.
	maxWaiting = 1000
	// leadTimeout bounds the leader's work on one manifest.
	leadTimeout = time.Minute
	// repositoriesAtOnce is in how many repositories new pushes are judged at a time. Each admission waits for a commit, as pushes do.
	repositoriesAtOnce = 8
	// page is how many changes or manifests are read at a time.
	page = 500
)

// Lead admits what is pushed or signed until ctx ends, also where gates only report. So an image has its admission before the first
// pull, which then needs no quorum, and before the next advisory. Older images are judged beside that, and never hold it up.
func (k *Keeper) Lead(ctx context.Context) {
	first, elected := k.currentBasis(), k.Store.NewestPlace()
	defer loop.Start(ctx, func(ctx context.Context) { k.followBasis(ctx, first, elected) })()
	defer loop.Start(ctx, k.sweepSlowly)()
	k.followPushes(ctx, elected)
}

// followPushes judges what the changes after a place are about, until ctx ends.
func (k *Keeper) followPushes(ctx context.Context, place metadata.ChangePlace) {
	w := &worker{Keeper: k, waiting: map[subject]bool{}}
	var rules *policy.Compiled
	var gated bool
	for changed := k.Store.MoreChanges(); ctx.Err() == nil; changed = k.awaitChanges(ctx, changed) {
		newest := k.Store.NewestPlace()
		if current := k.Store.LocalPolicy(); current != rules {
			rules, gated = current, len(current.AllGates()) > 0
		}
		if gated {
			k.warn(ctx, w.follow(ctx, place, newest))
		}
		place = newest
		w.retry(ctx)
	}
}

// awaitChanges waits for a channel of Store.MoreChanges, or until it is time for a retry, and returns the next channel.
func (k *Keeper) awaitChanges(ctx context.Context, changed <-chan struct{}) <-chan struct{} {
	await.Signal(ctx, changed, retryInterval)
	_ = loop.Sleep(ctx, gatherPause) // The caller notices the end.
	return k.Store.MoreChanges()
}

func (k *Keeper) warn(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		k.Log.Warn().Err(err).Msg("cannot go over the gated repositories, will try again")
	}
}

// worker judges the manifests of each repository one after the other.
type worker struct {
	*Keeper
	// yields makes it take one repository at a time, and leave at least half of the time to pushes and pulls.
	yields  bool
	retried time.Time

	mu sync.Mutex // guards waiting during tryAll
	// waiting has the manifests whose evidence is on its way. A worker without that map remembers none.
	waiting map[subject]bool
}

// retry judges the manifests that wait, if it is time for that.
func (w *worker) retry(ctx context.Context) {
	if time.Since(w.retried) < retryInterval {
		return
	}
	w.tryAll(ctx, slices.Collect(maps.Keys(w.waiting)))
	w.retried = time.Now()
}

// follow judges the manifests that the changes between two places are about, as far as those are on record.
func (w *worker) follow(ctx context.Context, place, end metadata.ChangePlace) error {
	oldest, err := w.Store.OldestPlace()
	if err != nil {
		return err
	}
	if place.Before(oldest) {
		place = oldest
	}
	for more := true; more && place.Before(end) && ctx.Err() == nil; {
		changes, to, left, err := w.Store.ChangesAfter(place, page)
		if err != nil {
			return err
		}
		changes = slices.DeleteFunc(changes, func(c metadata.RecordedChange) bool { return end.Before(c.Place) })
		var subjects []subject
		for _, change := range slices.Backward(changes) { // An index is pushed after its parts.
			for _, digest := range w.concerned(ctx, change.Change) {
				s := subject{repository: change.GetRepository(), from: change.GetRepository(), digest: digest, fetch: fetchSignatures}
				if digest != "" && !slices.Contains(subjects, s) {
					subjects = append(subjects, s)
				}
			}
		}
		w.tryAll(ctx, subjects)
		place, more = to, left
	}
	return nil
}

// concerned returns the digests that a change may have got admitted: what it has pushed, and what that is attached to. Some may be empty.
func (w *worker) concerned(ctx context.Context, change *proto.Change) []string {
	switch {
	case len(w.Store.LocalPolicy().Gates(change.GetRepository())) == 0:
		return nil
	case change.GetAction() == proto.ChangeAction_CHANGE_ACTION_TAG_MOVED:
		return []string{attachment.NamedAfter(change.GetTag())}
	case change.GetAction() == proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED:
		manifest, _ := w.Store.Manifest(ctx, change.GetRepository(), change.GetNewDigest()) // The next sweep finds what this misses.
		return []string{change.GetNewDigest(), manifest.GetSubject()}
	}
	return nil
}

// tryAll judges manifests, and keeps their order within each repository.
func (w *worker) tryAll(ctx context.Context, subjects []subject) {
	byRepository := map[string][]subject{}
	for _, s := range subjects {
		byRepository[s.repository] = append(byRepository[s.repository], s)
	}
	var group errgroup.Group
	group.SetLimit(repositoriesAtOnce)
	if w.yields {
		group.SetLimit(1)
	}
	for _, queue := range byRepository {
		group.Go(func() error {
			defer loop.Contain(ctx)
			for _, s := range queue {
				w.try(ctx, s)
			}
			return nil
		})
	}
	_ = group.Wait() // try logs its errors.
}

// try judges a manifest, and remembers it if the verdict is not final.
func (w *worker) try(ctx context.Context, s subject) {
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, leadTimeout)
	defer cancel()
	verdict, err := w.judge(bounded, w.termsInForce(), s)
	if err != nil && !isGone(err) && ctx.Err() == nil {
		w.Log.Warn().Err(err).Str("repository", s.repository).Str("digest", s.digest).Msg("cannot judge a manifest, a pull or the next sweep will")
	}
	w.setWaiting(s, err == nil && verdict.Waiting())
	if w.yields {
		_ = loop.Sleep(ctx, time.Since(began)) // The caller notices the end.
	}
}

func (w *worker) setWaiting(s subject, waits bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s.fetch = fetchNothing
	delete(w.waiting, s)
	if waits && w.waiting != nil && len(w.waiting) < maxWaiting {
		w.waiting[s] = true
	}
}
