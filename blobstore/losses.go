package blobstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// This file keeps, and takes in, what may help a lost blob.

const (
	// lossInterval is the least time between two looks at the losses, and lossRest how many times as long as a look the pause is.
	lossInterval = time.Second
	lossRest     = 19
)

// watchLosses tells the caches and the sweeps which blobs are lost, until ctx ends.
func (s *Store) watchLosses(ctx context.Context) {
	for pause := time.Duration(0); loop.Poll(ctx, pause) == nil; {
		began := time.Now()
		if losses, err := s.cfg.Losses(); err == nil { // Otherwise what was kept stays so.
			s.keepFor(losses)
		}
		pause = max(lossInterval, lossRest*time.Since(began))
	}
}

// lostBlobs returns the digests that the caches must pin before anything can make them shrink.
func (s *Store) lostBlobs() []string {
	if s.cfg.Losses == nil {
		return nil
	}
	losses, err := s.cfg.Losses()
	if err != nil {
		s.log.Warn().Err(err).Msg("cannot read which blobs are lost, will try again")
	}
	return digestsOf(losses)
}

func digestsOf(losses []*proto.Loss) (digests []string) {
	for _, loss := range losses {
		digests = append(digests, loss.GetDigest())
	}
	return digests
}

func (s *Store) keepFor(losses []*proto.Loss) {
	sizes := map[uint64]bool{}
	for _, loss := range losses {
		for _, size := range loss.GetSizes() {
			sizes[size] = true
		}
	}
	for _, c := range s.caches {
		c.Pin(digestsOf(losses))
	}
	s.knowsLosses.Store(true)
	s.sweeps.Keep(sizes)
}

// TakeShard copies a file to this node, where readers find it as they do any shard without a record. Errors: ErrChecksum if the file is
// damaged, ErrNoSpace, ErrDisk.
func (s *Store) TakeShard(ctx context.Context, shard disk.ForeignShard) error {
	if err := s.disks.Take(shard); err != nil {
		return fmt.Errorf("copy %s: %w", shard.Path, err)
	}
	return s.sweeps.Note(ctx, shard.ID)
}

// AdoptDisks puts the disks into service that belong to former members, with their shards. It must come before Run. Error: ErrDisk.
func (s *Store) AdoptDisks(isFormerMember func(nodeID string) bool) (err error) {
	s.adopted, err = s.disks.Adopt(s.cluster.Self(), isFormerMember)
	return err
}

// claimShards has shards put on record as sound and on this node, as far as its disks have them: those of a former member, or its own
// that count as missing. The leader would plan that only where they fit a second time, and after its pauses. What fails here is left to it.
func (s *Store) claimShards(ctx context.Context, holder string) {
	for after := []byte(nil); ctx.Err() == nil; {
		extents, err := s.catalog.ExtentsOn(holder, after, upkeep.MaxRepairTasks)
		if err != nil || len(extents) == 0 {
			return
		}
		var tasks []*proto.RepairTask
		for _, extent := range extents {
			after = extent.GetId()
			number := uint32(slices.Index(extent.GetHolders(), holder))
			isWanted := !slices.Contains(extent.GetHolders(), s.cluster.Self())
			if holder == s.cluster.Self() {
				isWanted = slices.Contains(extent.GetDamagedShards(), number)
			}
			if isWanted && s.disks.Has(after, number) {
				tasks = append(tasks, &proto.RepairTask{Extent: extent, ShardNumber: number})
			}
		}
		_, _ = s.Repair(ctx, tasks)
	}
}
