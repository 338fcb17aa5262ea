package refill

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// lookInterval is the least time between two looks at the records, and restFactor how many times as long as a look the pause is.
	lookInterval = 2 * time.Second
	restFactor   = 9
	// tellTimeout bounds the wait for the timeline, on which nothing else may depend.
	tellTimeout = 10 * time.Second
	// workers is how many blobs are tried at a time.
	workers = 4
	// othersTime is how long standbys and edges have, before images are announced as broken.
	othersTime = time.Minute
)

var retries = loop.Backoff{First: 10 * time.Second, Max: 10 * time.Minute}

// KeepRecords gives each lost blob a Loss, and drops it afterwards, until ctx ends. It is a duty of the leader.
func (r *Refiller) KeepRecords(ctx context.Context) {
	for pause := lookInterval; loop.Poll(ctx, pause) == nil; {
		began := time.Now()
		outdated, refilled, err := r.findOutdated(ctx)
		pause = max(lookInterval, restFactor*time.Since(began))
		if err == nil {
			err = r.Store.ReviewLosses(ctx, outdated)
		}
		if err == nil && len(refilled) > 0 {
			err = r.conclude(ctx, refilled)
		}
		if err != nil && ctx.Err() == nil {
			r.Log.Warn().Err(err).Msg("could not record the lost blobs, trying again")
		}
	}
}

// conclude drops the losses that refills have ended, once the timeline has them.
func (r *Refiller) conclude(ctx context.Context, refilled []*proto.Loss) error {
	telling, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	if err := r.Tell(telling, refilled); err != nil {
		return err
	}
	var digests []string
	for _, loss := range refilled {
		digests = append(digests, loss.GetDigest())
	}
	return r.Store.ReviewLosses(ctx, digests)
}

// findOutdated returns the blobs whose Loss is missing, over or incomplete, and the losses that a refill has ended.
func (r *Refiller) findOutdated(ctx context.Context) (outdated []string, refilled []*proto.Loss, err error) {
	unrecorded, err := r.Store.FindLostBlobs(ctx)
	if err != nil {
		return nil, nil, err
	}
	losses, err := r.Store.AllLocalLosses()
	if err != nil {
		return nil, nil, err
	}
	for _, loss := range losses {
		delete(unrecorded, loss.GetDigest())
		extents, err := r.Store.LostExtents(loss.GetDigest())
		isNew := func(extent *proto.Extent) bool { return !slices.Contains(loss.GetSizes(), extent.GetSize()) }
		switch {
		case err != nil:
			return nil, nil, err
		case loss.GetRefilledFrom() != "" && len(extents) == 0:
			refilled = append(refilled, loss)
		case loss.GetRefilledFrom() != "", len(extents) == 0, slices.ContainsFunc(extents, isNew):
			outdated = append(outdated, loss.GetDigest())
		}
	}
	return slices.AppendSeq(outdated, maps.Keys(unrecorded)), refilled, nil
}

// retry says when a loss has its next attempt.
type retry struct {
	sinceUnixMS int64
	pause       time.Duration
	due         time.Time
	// couldStore says that the cluster took blobs at first. Once that changes, as when nodes join, the pauses begin anew.
	couldStore bool
}

// KeepTrying tries all sources for each Loss, with growing pauses, until ctx ends. It is a duty of the leader.
func (r *Refiller) KeepTrying(ctx context.Context) {
	known := map[string]*retry{}
	for pause := lookInterval; loop.Poll(ctx, pause) == nil; {
		began := time.Now()
		losses, _ := r.Store.AllLocalLosses() // A damaged state ends the node.
		pause = max(lookInterval/2, restFactor*time.Since(began))
		known = r.tryDue(ctx, losses, known)
	}
}

// tryDue makes one attempt on each loss that is due, and returns the retries of all.
func (r *Refiller) tryDue(ctx context.Context, losses []*proto.Loss, before map[string]*retry) map[string]*retry {
	after := map[string]*retry{}
	canStore := r.Blobs.CheckPush() == nil
	var running errgroup.Group
	running.SetLimit(workers)
	for _, loss := range losses {
		next := before[loss.GetDigest()]
		if next == nil || next.sinceUnixMS != loss.GetSinceUnixMs() || next.couldStore != canStore {
			next = &retry{sinceUnixMS: loss.GetSinceUnixMs(), couldStore: canStore}
		}
		after[loss.GetDigest()] = next
		if loss.GetRefilledFrom() != "" || time.Now().Before(next.due) || ctx.Err() != nil {
			continue
		}
		running.Go(func() error {
			began := time.Now()
			err := r.record(ctx, loss.GetDigest(), r.attempt(ctx, loss.GetDigest(), r.sources))
			next.pause = retries.Next(next.pause)
			next.due = time.Now().Add(max(next.pause, min(retries.Max, restFactor*time.Since(began))))
			return err
		})
	}
	if err := running.Wait(); err != nil && ctx.Err() == nil {
		r.Log.Warn().Err(err).Msg("could not record which sources lack a blob, trying again")
	}
	return after
}

// record notes a failed attempt, unless the Loss says the same already.
func (r *Refiller) record(ctx context.Context, digest string, result outcome) error {
	loss, err := r.Store.LocalLoss(digest)
	if err != nil || loss == nil {
		return err
	}
	hasWaited := !result.awaitsOthers || time.Since(time.UnixMilli(loss.GetSinceUnixMs())).Abs() >= othersTime
	breaks, _ := r.Store.BreaksImages(loss.GetDigest()) // A damaged state ends the node.
	announce := !loss.GetAnnounced() && hasWaited && breaks && !slices.ContainsFunc(result.tried, wasNotStored)
	isSame := slices.EqualFunc(loss.GetTried(), result.tried, func(a, b *proto.TriedSource) bool { return pb.Equal(a, b) })
	if len(result.tried) == 0 || isSame && !announce || ctx.Err() != nil {
		return nil
	}
	if announce {
		r.Log.Error().Str("blob", loss.GetDigest()).Strs("tried", metadata.DescribeTried(result.tried)).Msg("a blob is lost, and no source has it")
	}
	return r.Store.NoteFailedRefill(ctx, loss.GetDigest(), result.tried, announce)
}
