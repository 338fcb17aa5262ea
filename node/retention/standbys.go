package retention

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A standby adopts deletions at once, and pushes only with their blobs. So the rules must not delete old images in favour of new
// ones that it lacks.

const (
	// standbyWait bounds the wait for one repository, and the lag of a standby that is worth waiting for. So one that is stuck
	// delays a run once, not for each repository.
	standbyWait = 10 * time.Second
	standbyPoll = 100 * time.Millisecond
	trailPage   = 100
	// maxNamed bounds the names in a message.
	maxNamed = 10
)

var errStandbyBehind = errors.New("a standby may lack pushes to the repository")

// standbysBefore returns the standbys that are not complete up to a log index, apart from those whose first copy goes well.
func (k *Keeper) standbysBefore(logIndex uint64) []*proto.StandbyReport {
	return slices.DeleteFunc(k.store.LocalStandbys(), func(r *proto.StandbyReport) bool {
		complete := r.GetProgress().GetCompleteIndex()
		return complete == 0 && r.GetProgress().GetProblem() == "" || complete >= logIndex
	})
}

// completeUntil returns the time of this cluster up to which a standby has everything.
func completeUntil(r *proto.StandbyReport) time.Time {
	return time.UnixMilli(r.GetSeenUnixMs() - r.GetLagMs())
}

func isFarBehind(r *proto.StandbyReport) bool { return time.Since(completeUntil(r)) > standbyWait }

// awaitStandbys waits briefly until the standbys have the pushes in an inventory. Pushes during the wait don't prolong it.
// Errors: errStandbyBehind, and those of the store.
func (k *Keeper) awaitStandbys(ctx context.Context, found *metadata.Inventory) error {
	needed, err := k.neededIndex(ctx, found)
	if err != nil {
		return fmt.Errorf("find what standbys lack of repository %s: %w", found.Repository, err)
	}
	began := time.Now()
	for {
		behind := k.standbysBefore(needed)
		if len(behind) == 0 {
			return nil
		}
		if time.Since(began) > standbyWait || slices.ContainsFunc(behind, isFarBehind) {
			k.noteLeft(found.Repository, needed)
			return errStandbyBehind
		}
		if err := loop.Sleep(ctx, standbyPoll); err != nil {
			return err
		}
	}
}

// neededIndex returns a log index at which a standby has all pushes in an inventory, or 0 if all standbys have them.
func (k *Keeper) neededIndex(ctx context.Context, found *metadata.Inventory) (uint64, error) {
	standbys := k.standbysBefore(math.MaxUint64)
	if len(standbys) == 0 {
		return 0, nil
	}
	query := metadata.TrailQuery{Repository: found.Repository, Limit: trailPage}
	for {
		changes, err := k.store.Trail(ctx, query)
		if err != nil {
			return 0, err
		}
		for _, change := range changes {
			if len(k.standbysBefore(change.Place.LogIndex)) == 0 {
				return 0, nil
			}
			if isPush(change.GetAction()) {
				return change.Place.LogIndex, nil
			}
			query.Before = change.Place
		}
		if len(changes) < trailPage {
			break
		}
	}
	// The trail has forgotten the last push, so times decide.
	if slices.ContainsFunc(standbys, func(r *proto.StandbyReport) bool { return hasPushAfter(found, completeUntil(r)) }) {
		return k.store.LocalLogIndex(), nil
	}
	return 0, nil
}

func isPush(action proto.ChangeAction) bool {
	return action == proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED || action == proto.ChangeAction_CHANGE_ACTION_TAG_MOVED
}

func hasPushAfter(found *metadata.Inventory, when time.Time) bool {
	return slices.ContainsFunc(found.Tags, func(t metadata.TagFacts) bool { return t.Pushed.After(when) }) ||
		slices.ContainsFunc(found.Images, func(i metadata.ImageFacts) bool { return i.Pushed.After(when) })
}

func (k *Keeper) noteLeft(repository string, needed uint64) {
	k.log.Warn().Str("repository", repository).Msg("retention deleted nothing, since a standby may lack pushes: see 'atoll standby status'")
	k.leftMu.Lock()
	defer k.leftMu.Unlock()
	k.left[repository] = needed
}

// stillLeft returns the repositories that this node has left alone, and whose pushes have not arrived since.
func (k *Keeper) stillLeft() []string {
	k.leftMu.Lock()
	defer k.leftMu.Unlock()
	maps.DeleteFunc(k.left, func(_ string, needed uint64) bool { return !k.store.IsPrimary() || len(k.standbysBefore(needed)) == 0 })
	return slices.Sorted(maps.Keys(k.left))
}

// explainLeft returns nil if there are no repositories.
func explainLeft(repositories []string) error {
	if len(repositories) == 0 {
		return nil
	}
	names := brief.Join(repositories, maxNamed, ", ")
	return fmt.Errorf("retention has left %s alone, since a standby may lack the last pushes there and would lose the images that it has: "+
		"see 'atoll standby status', let that standby catch up or remove it, then repeat 'atoll retention run' or wait for the next scan", names)
}
