package upstream

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/gateway/internal/sighting"
	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// The leader looks at the upstreams when no client does, so that ages run and withdrawals are noticed.

const (
	// The pause between two rounds is the TTL within these bounds. A minimum age has roundsPerAge at least.
	minRoundPause, maxRoundPause = time.Minute, 6 * time.Hour
	roundsPerAge                 = 10
	// requestPause follows each request of a round.
	requestPause = 100 * time.Millisecond
	// maxWatchedTags bounds the tags of a repository that nobody has pulled.
	maxWatchedTags = 10_000
	// These bound the repositories that are not cached yet, and the tags of each.
	maxAsked, maxAskedTags = 100, 1000
	// forgetPause is the time between two searches for old records.
	forgetPause = 6 * time.Hour
)

var errSparing = errors.New("half of its rate limit is left to clients")

// Watch looks at all upstreams until ctx ends. It is a duty of the primary's leader.
func (u *Upstreams) Watch(ctx context.Context) {
	defer loop.Start(ctx, u.forgetSightings)()
	byRevision := func() map[uint64]*proto.Upstream {
		all := map[uint64]*proto.Upstream{}
		for _, upstream := range u.Store.LocalUpstreams() {
			all[upstream.GetRevision()] = upstream
		}
		return all
	}
	loop.ForEach(ctx, u.Store.UpstreamsChanged, byRevision, u.watch)
}

func (u *Upstreams) forgetSightings(ctx context.Context) {
	for loop.Sleep(ctx, forgetPause) == nil {
		if err := sighting.Forget(ctx, u.Store); err != nil && ctx.Err() == nil {
			u.Log.Warn().Err(err).Msg("cannot remove the old records of what upstreams have shown, will try again")
		}
	}
}

func (u *Upstreams) watch(ctx context.Context, upstream *proto.Upstream) {
	minAge := time.Duration(upstream.GetMinAge().GetMs()) * time.Millisecond
	pause := min(max(time.Duration(upstream.GetTtlMs())*time.Millisecond, minRoundPause), maxRoundPause)
	if minAge > 0 {
		pause = min(pause, max(minAge/roundsPerAge, time.Second))
	}
	for next := min(pause, minRoundPause); loop.Sleep(ctx, next) == nil; next = pause {
		if err := u.watchRound(ctx, upstream, minAge); err != nil && ctx.Err() == nil {
			u.Log.Info().Str("upstream", upstream.GetName()).Str("error", outbound.Explain(err)).Msg("not all tags of the upstream were looked at")
		}
	}
}

// watchRound takes the repositories in a random order, since a rate limit may end each round early.
func (u *Upstreams) watchRound(ctx context.Context, upstream *proto.Upstream, minAge time.Duration) (first error) {
	asked, askedErr := sighting.Asked(u.Store, sighting.OfUpstream(upstream), minAge)
	names, err := u.Store.RepositoryNames(ctx)
	if err := cmp.Or(askedErr, err); err != nil || u.Store.Level() < metadata.SightingsLevel || u.Store.UnfinishedRestore() != nil {
		return err
	}
	names = slices.Concat(names, asked[max(0, len(asked)-maxAsked):])
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, upstream.GetName()+"/") })
	slices.Sort(names)
	names = slices.Compact(names)
	for _, i := range rand.Perm(len(names)) {
		from, err := u.sourceOf(names[i])
		if err != nil { // It is no longer fetched.
			continue
		}
		err = u.watchRepository(ctx, question{source: from, repository: names[i]})
		if errors.Is(err, errSparing) || ctx.Err() != nil || from.checkLimit() != nil {
			return err
		}
		first = cmp.Or(first, err)
	}
	return first
}

func (u *Upstreams) watchRepository(ctx context.Context, q question) error {
	repository := u.sighted(q, false)
	observe := u.pacedObserver(ctx, q.source)
	repository.From = atUpstream{q, observe}
	cached, err := u.cachedTags(ctx, q.repository)
	if err != nil {
		return err
	}
	if err := repository.AdoptUntagged(ctx); err != nil {
		return err
	}
	var listed, vanished []string
	if repository.MinAge > 0 {
		list, listErr := gather(func(page func([]string) error) error { return q.remote(q.repository).Tags(ctx, "", page) })
		if err = observe("list", listErr); err == nil {
			err = json.Unmarshal(list, &listed)
		}
		if err == nil {
			vanished, err = repository.Vanished(ctx, listed)
		}
	}
	listed = slices.DeleteFunc(listed, func(tag string) bool {
		_, isCached := slices.BinarySearch(cached, tag)
		return isCached || attachment.NamedAfter(tag) != ""
	})
	limit := maxWatchedTags
	if len(cached) == 0 {
		limit = maxAskedTags
	}
	reviewErr := repository.Review(ctx, slices.Concat(cached, vanished), listed[max(0, len(listed)-limit):])
	if errors.Is(reviewErr, errSparing) {
		return reviewErr
	}
	leaveErr := u.leaveWithdrawn(ctx, q, cached) // A review that failed halfway may have found withdrawals too.
	return cmp.Or(reviewErr, leaveErr, err)
}

// pacedObserver counts the requests of a round, and rests after each. They are no clients', so the upstream's state stays as it is.
func (u *Upstreams) pacedObserver(ctx context.Context, s *source) func(string, error) error {
	before := s.client.Limits()
	return func(_ string, err error) error {
		u.metrics.requests.WithLabelValues(s.GetName(), "watch", judge(err)).Inc()
		after := s.client.Limits()
		if err == nil && after.Remaining < before.Remaining && after.Remaining < after.Limit/2 { // Docker Hub counts no HEAD.
			return errSparing
		}
		ended := loop.Sleep(ctx, requestPause)
		before = s.client.Limits()
		return cmp.Or(err, ended)
	}
}

// Withdrawals returns the status's problems about withdrawn images, also for those of mirrors.
func (u *Upstreams) Withdrawals() (problems []string, count int, _ error) {
	images, err := sighting.Suspects(u.Store)
	return sighting.Problems(images), len(images), err
}
