package retention

import (
	"context"
	"math"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
)

const (
	// roomInterval is the time between two looks at the disks, and roomRest that after one which found too little room: enough for
	// heartbeats to tell what it has freed.
	roomInterval, roomRest = time.Second, 4 * time.Second
	// anyBytes is more than a cluster holds.
	anyBytes = math.MaxInt / 2
	// everything is the scope of all repositories.
	everything = "**"
)

// Evict lets abandoned uploads and then the oldest history give way to pushes, until ctx ends. The leader calls it. eviction returns
// how many bytes of blobs should go, if at most so many can.
func (k *Keeper) Evict(ctx context.Context, eviction func(evictable uint64) uint64) {
	defer k.evictionNote.Store(nil)
	var paid payoff
	rested := false
	for pause := roomInterval; loop.Poll(ctx, pause) == nil; {
		pause = roomInterval
		if eviction(anyBytes) == 0 {
			rested = false
			if k.evictionNote.Load() != nil {
				k.mayEvict(&paid) // This ends the note with the snapshot.
			}
			continue
		}
		// The nodes get one rest to report the space. More would let a trickle of uploads keep history from ever giving way.
		cancelled := k.cancelAbandoned(ctx)
		if rested = cancelled && !rested; rested {
			pause = roomRest
			continue
		}
		all, err := k.store.LocalUsage(everything)
		if err != nil || all.GetHistoryBytes() == 0 && k.gaveWay.Load() == 0 {
			continue // Where history plays no part, garbage has its grace.
		}
		if eviction(all.GetBytes()+k.gaveWay.Load()) == 0 { // Not even all that may be stored would help, or nothing has to go.
			continue
		}
		pause = roomRest
		if err := k.makeRoom(ctx, all.GetHistoryBytes(), eviction, &paid); err != nil && ctx.Err() == nil {
			k.log.Warn().Err(err).Msg("disks are nearly full, and history could not be evicted")
		}
	}
}

// cancelAbandoned reports whether there were abandoned uploads.
func (k *Keeper) cancelAbandoned(ctx context.Context) bool {
	bytes, err := k.store.CancelAbandonedUploads(ctx, everything)
	if err == nil && bytes == 0 {
		return false
	}
	k.log.Warn().Err(err).Uint64("bytes", bytes).Msg("disks are nearly full: cancelling abandoned uploads")
	return true
}

// makeRoom gives back garbage first, and then history.
func (k *Keeper) makeRoom(ctx context.Context, history uint64, eviction func(evictable uint64) uint64, paid *payoff) error {
	helps := k.mayEvict(paid) // The shards of garbage would count as held until they are deleted.
	garbage, err := k.store.CollectNow(ctx, metadata.DefaultSpare)
	if err != nil || !helps {
		return err
	}
	// The nodes have yet to report what was collected, and spared garbage follows within the hour: no history goes for those bytes.
	coming := garbage.Bytes + garbage.SparedBytes - garbage.PushingBytes
	bytes := eviction(coming + history)
	if bytes <= coming {
		return nil
	}
	released, err := k.store.GiveWay(ctx, everything, bytes-coming)
	paid.evicted += released
	if k.gaveWay.Add(released); err != nil || released == 0 {
		return err
	}
	k.log.Warn().Uint64("bytes", released).Msg("disks are nearly full: the oldest history was evicted")
	_, err = k.store.CollectNow(ctx, metadata.DefaultSpare)
	return err
}
