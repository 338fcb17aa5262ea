package retention

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// roundCheck is how often the leader looks whether a round is due; collect.interval says when, and can change.
	roundCheck = time.Second
	// looksInNotice is how often a repository is looked at during the notice, at most.
	looksInNotice = 24
	// A look reads all records of a repository. So it rests for restPerThousand for each thousand of them, up to maxRest.
	restPerThousand = 2 * time.Minute
	maxRest         = 6 * time.Hour
	// After its first quickRecords, a round pauses for each record that it has read. So a minute costs the same in any cluster.
	quickRecords   = 10_000
	pausePerRecord = 5 * time.Millisecond
)

// look is the last one at a repository.
type look struct {
	at      time.Time
	records int
}

// rest returns the time until the next look.
func (l look) rest(notice time.Duration) time.Duration {
	return min(max(notice/looksInNotice, time.Duration(l.records/1000)*restPerThousand), maxRest)
}

// ApplyInTime deletes what has been on show for long enough, until ctx ends. The leader calls it. All that a round needs
// is in the state, so the next leader goes on wherever this one stops.
func (k *Keeper) ApplyInTime(ctx context.Context) {
	defer k.fault.Store(nil)
	for last := time.Now(); loop.Poll(ctx, roundCheck) == nil; {
		if time.Since(last) < k.store.Ages().Interval || k.store.LocalSettings().GetRetentionPaused() {
			continue
		}
		if k.store.LacksPullsOfStandby() {
			continue
		}
		err := k.Round(ctx)
		last = time.Now()
		if err == nil || ctx.Err() != nil || errors.Is(err, metadata.ErrChanged) || errors.Is(err, metadata.ErrRetentionPaused) {
			k.fault.Store(nil)
			continue
		}
		k.fault.Store(&err)
		k.log.Warn().Err(err).Msg("retention failed, will try again")
	}
}

// Round deletes what is due in the repositories that have rested. It returns the first error: one repository does not hold
// up the others. One round may run at a time.
func (k *Keeper) Round(ctx context.Context) (first error) {
	names, err := k.ruled(ctx, policy.Repositories{}, k.untaggedLately)
	if err != nil {
		return err
	}
	looks := make(map[string]look, len(names))
	read := 0
	start := rand.N(len(names) + 1) // Each repository has its turn, even if no leader lasts for a whole round.
	for _, name := range slices.Concat(names[start:], names[:start]) {
		last := k.looks[name]
		if looks[name] = last; ctx.Err() != nil || time.Since(last.at) < last.rest(k.store.Ages().Notice) {
			continue
		}
		if read > quickRecords {
			_ = loop.Sleep(ctx, time.Duration(read-quickRecords)*pausePerRecord) // The look notices the end.
			read = quickRecords
		}
		v, err := k.judge(ctx, k.store.InventoryInBackground, name, false)
		if err == nil {
			_, err = k.retire(ctx, v, metadata.RetireOptions{})
		}
		if errors.Is(err, errStandbyBehind) { // Notes tells of it.
			err = nil
		}
		if first = cmp.Or(first, err); err == nil {
			looks[name] = look{time.Now(), len(v.inventory.Tags) + len(v.inventory.Images)}
			read += looks[name].records
		}
	}
	k.looks = looks
	return first
}

// untaggedLately looks for untagged images only as often as rounds look at a repository, since that reads all old signatures.
func (k *Keeper) untaggedLately(ctx context.Context) (_ map[string]bool, err error) {
	if time.Since(k.untaggedLook.at) >= k.untaggedLook.rest(k.store.Ages().Notice) {
		if k.untagged, err = k.store.UntaggedRepositories(ctx); err == nil {
			k.untaggedLook.at = time.Now()
		}
	}
	return k.untagged, err
}
