package upstream

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/gateway/upstream/sighting"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// The leader looks at the upstreams when no client does, so that ages run and withdrawals are noticed.

const (
	// The pause between two rounds is the TTL within these bounds. A minimum age has roundsPerAge at least.
	minRoundPause, maxRoundPause = time.Minute, 6 * time.Hour
	roundsPerAge                 = 10
	// defaultRoundPause takes the place of the default TTL, which is meant for tags that somebody pulls.
	defaultRoundPause = time.Hour
	// requestPause follows each request of a round.
	requestPause = 100 * time.Millisecond
	// Without a minimum age, tags are watched for watchedFor after their last use, with dailyRequests and a burst beyond those.
	watchedFor                   = 7 * 24 * time.Hour
	dailyRequests, burstRequests = 4400, 500
	// limitedTries bounds the requests for a tag that are answered with 429.
	limitedTries = 10
	// lateAfter is how long a tag may go unchecked before the status says so.
	lateAfter = 24 * time.Hour
	// maxWatchedTags bounds the tags of a repository that nobody has pulled.
	maxWatchedTags = 10_000
	// These bound the repositories that are not cached yet, and the tags of each.
	maxAsked, maxAskedTags = 100, 1000
	// forgetPause is the time between two searches for old records.
	forgetPause = 6 * time.Hour
)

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

// watcher watches one revision of an upstream.
type watcher struct {
	*Upstreams
	from         *source
	budget       *rate.Limiter
	repositories map[string]*watched
	// oldest is the time since which some tags are unchecked.
	oldest time.Time
}

// watched is a repository as the watch asks it.
type watched struct {
	atUpstream
	// waitsOnly says that it is neither cached nor was listed, and only has an image that waits.
	waitsOnly bool
	// checked is the time of its last whole review, or at which the watch came across it.
	checked time.Time
	// asked has the time of the last request for each name since then, and failure an error of the current review.
	asked   map[string]time.Time
	failure error
}

func (u *Upstreams) watch(ctx context.Context, upstream *proto.Upstream) {
	from, err := u.sourceNamed(upstream.GetName())
	if err != nil || upstream.GetNoWatch() {
		return
	}
	defer from.noteWatch(time.UnixMilli(0), nil)
	w := &watcher{Upstreams: u, from: from, budget: rate.NewLimiter(rate.Every(24*time.Hour/dailyRequests), burstRequests)}
	minAge := time.Duration(upstream.GetMinAge().GetMs()) * time.Millisecond
	pause := min(max(from.ttl(), minRoundPause), maxRoundPause)
	if from.ttl() == metadata.DefaultTTL {
		pause = defaultRoundPause
	}
	if minAge > 0 {
		pause = min(pause, max(minAge/roundsPerAge, time.Second))
		w.budget.SetLimit(rate.Inf)
	}
	for next := min(pause, minRoundPause); loop.Sleep(ctx, next) == nil; next = pause {
		if err := w.round(outbound.InBackground(ctx), minAge); err != nil && ctx.Err() == nil {
			u.Log.Info().Str("upstream", upstream.GetName()).Str("error", outbound.Explain(err)).Msg("not all tags of the upstream were looked at")
		}
	}
}

// round reviews the repositories, the longest unchecked first. It ends early if the upstream is away or refuses the login.
func (w *watcher) round(ctx context.Context, minAge time.Duration) (first error) {
	if err := w.findRepositories(ctx, minAge); err != nil || w.Store.UnfinishedRestore() != nil {
		return err
	}
	for _, r := range slices.SortedFunc(maps.Values(w.repositories), func(a, b *watched) int { return a.checked.Compare(b.checked) }) {
		if first == nil {
			w.oldest = r.checked
			w.from.noteWatch(w.oldest, nil)
		}
		err := w.review(ctx, r)
		first = cmp.Or(first, err)
		w.from.noteWatch(w.oldest, first)
		if err == nil {
			r.checked = time.Now()
			clear(r.asked)
		} else if w.isShutOut(ctx) {
			break
		}
	}
	if first == nil {
		w.from.noteWatch(time.Now(), nil)
	}
	return first
}

// isShutOut tells a failure of all repositories from that of one. Without a login, a registry may deny /v2/ and serve its images.
func (w *watcher) isShutOut(ctx context.Context) bool {
	err := w.from.client.Registry().Ping(ctx)
	status := outbound.Status(err)
	return err != nil && (w.from.GetUser() != "" || status == 0 || status >= http.StatusTooManyRequests)
}

// findRepositories brings the watcher's repositories up to date.
func (w *watcher) findRepositories(ctx context.Context, minAge time.Duration) error {
	found := map[string]*watched{}
	add := func(name string, waitsOnly bool) {
		if from, _ := w.sourceOf(name); from == w.from {
			fresh := &watched{checked: time.Now(), asked: map[string]time.Time{}}
			fresh.question = question{source: from, repository: name}
			found[name] = cmp.Or(w.repositories[name], fresh)
			found[name].waitsOnly = waitsOnly
		}
	}
	waitingErr := w.Store.EachSighting(metadata.BySeen, time.Now().Add(-minAge-maxRoundPause), "", func(_ string, young *proto.Sighting) bool {
		add(young.GetRepository(), true)
		return true
	})
	asked, askedErr := sighting.Asked(w.Store, sighting.OfUpstream(w.from.Upstream), minAge)
	cached, err := w.Store.RepositoryNames(ctx)
	for _, name := range slices.Concat(cached, asked[max(0, len(asked)-maxAsked):]) {
		add(name, false)
	}
	w.repositories = found
	return cmp.Or(waitingErr, askedErr, err)
}

// review looks at the tags of a repository, the longest unchecked first.
func (w *watcher) review(ctx context.Context, r *watched) error {
	q := r.question
	r.observe = w.pacedObserver(ctx)
	r.failure = nil
	repository := w.sighted(q, false)
	repository.From = r
	cached, err := w.cachedTags(ctx, q.repository)
	if err != nil {
		return err
	}
	if err := repository.AdoptUntagged(ctx); err != nil {
		return err
	}
	var listed, vanished []string
	switch {
	case repository.MinAge == 0:
		used, err := w.usedLately(ctx, q.repository, cached)
		if err != nil || len(used) == 0 {
			return err
		}
		cached = slices.DeleteFunc(cached, func(tag string) bool { return !used[tag] })
	case r.waitsOnly:
		vanished, err = repository.Vanished(ctx, nil)
	default:
		list, listErr := gather(func(page func([]string) error) error { return q.remote(q.repository).Tags(ctx, "", page) })
		if err = r.observe("list", listErr); err == nil {
			err = json.Unmarshal(list, &listed)
		}
		if err == nil || outbound.Status(err) == http.StatusNotFound {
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
	tags := slices.Concat(cached, vanished)
	slices.SortStableFunc(tags, func(a, b string) int { return r.asked[a].Compare(r.asked[b]) })
	reviewErr := repository.Review(ctx, tags, listed[max(0, len(listed)-limit):])
	leaveErr := w.leaveWithdrawn(ctx, q, cached) // A review that failed halfway may have found withdrawals too.
	return cmp.Or(reviewErr, r.failure, leaveErr, err)
}

// usedLately returns those of a repository's tags and digests that run, or that were pulled or first seen within watchedFor.
func (w *watcher) usedLately(ctx context.Context, repository string, tags []string) (map[string]bool, error) {
	records, recordsErr := w.Store.LocalSightings(ctx, repository)
	references := slices.Clone(tags)
	used := map[string]bool{}
	for _, seen := range records {
		references = append(references, seen.GetReference())
		if time.Since(time.UnixMilli(seen.GetSeenUnixMs())) < watchedFor { // Pulls are counted later, and not for all accounts.
			used[seen.GetReference()] = true
		}
	}
	pulls, err := w.Store.Pulls(ctx, repository, references...)
	for reference, pulled := range pulls {
		names, runsErr := w.Store.LocalReportedNames(repository, reference, false)
		if runs := len(names) > 1 || runsErr != nil; runs || time.Since(pulled.Last) < watchedFor {
			used[reference] = true
		}
	}
	for _, seen := range records { // An image that is pulled by its digest is judged by its tags.
		for _, tag := range seen.GetTags() {
			if used[seen.GetReference()] {
				used[tag] = true
			}
		}
	}
	return used, cmp.Or(recordsErr, err)
}

// Resolve asks again after a 429, at the pace that this has slowed.
func (r *watched) Resolve(ctx context.Context, name string) (digest string, err error) {
	for range limitedTries {
		if digest, err = r.atUpstream.Resolve(ctx, name); outbound.Status(err) != http.StatusTooManyRequests {
			break
		}
	}
	r.asked[name] = time.Now()
	if !errors.Is(err, sighting.ErrGone) {
		r.failure = cmp.Or(r.failure, err)
	}
	return digest, err
}

// pacedObserver counts the requests of a review, and rests after each. They are no clients', so the upstream's state stays as it is.
func (w *watcher) pacedObserver(ctx context.Context) func(string, error) error {
	s := w.from
	return func(_ string, err error) error {
		w.metrics.requests.WithLabelValues(s.GetName(), "watch", judge(err)).Inc()
		requests := min(max(1, s.unpaid.Swap(0)), burstRequests)
		rest := max(requestPause, w.budget.ReserveN(time.Now(), int(requests)).Delay())
		if outbound.Status(err) == http.StatusTooManyRequests {
			s.noteWatch(w.oldest, err)
		}
		ended := loop.Sleep(ctx, rest)
		if s.isLoginRefused(err) { // Without its status it ends the review, so the password is not tried for each tag.
			err = errors.New(outbound.Explain(err))
		}
		return cmp.Or(err, ended)
	}
}

// noteWatch records since when some tags are unchecked, and the error that has left them so.
func (s *source) noteWatch(since time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health.UncheckedUnixMs = since.UnixMilli()
	s.health.WatchError = ""
	if err != nil {
		s.health.WatchError = outbound.Explain(err)
	}
}

// watchNotes says since when tags are unchecked, if the watch has failed or is late.
func (r Report) watchNotes() []string {
	since := time.UnixMilli(r.Health.GetUncheckedUnixMs())
	if since.UnixMilli() == 0 || r.Health.GetWatchError() == "" && time.Since(since) < lateAfter {
		return nil
	}
	why := cmp.Or(r.Health.GetWatchError(), "there are more than its rate allows")
	return []string{fmt.Sprintf("some tags of upstream %s have not been checked for withdrawals since %s or before: %s: 'atoll upstream check %[1]s IMAGE' tries each step",
		r.GetName(), since.UTC().Format(time.RFC3339), why)}
}

// Withdrawals returns the status's problems about withdrawn images, also for those of mirrors.
func (u *Upstreams) Withdrawals() (problems []string, count int, _ error) {
	status, err := sighting.ReadStatus(u.Store)
	return status.Problems, status.Suspects, err
}

// WithdrawalLines returns those problems, and the status's notes.
func (u *Upstreams) WithdrawalLines(context.Context) (problems, notes []string, _ error) {
	status, err := sighting.ReadStatus(u.Store)
	return status.Problems, status.Notes, err
}
