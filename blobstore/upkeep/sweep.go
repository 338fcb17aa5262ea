package upkeep

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/eras"
)

// Failed writes, deleted blobs and moved shards leave files that no record places on this node, and the sweep deletes
// them. The difficulty is that a shard is durable before its record is, so a file without a record may still get one.
// No timeout settles that, since a writer can be paused for any time, and its clock with it.
//
// So that time is counted in eras (package eras). The era is a number in the replicated state, which the leader raises
// when it has lasted half the sweep's grace, which is an hour by default. A writer notes the era before its shards get
// their names, and the state machine accepts no extent or move once two more have begun. The invariant is that the
// sweep deletes no file that a record needs or can come to need: if a file was there in era E, a record of it is either
// ordered before an answer from era E+2, and shows in that answer, or it is refused.
//
// Each disk has its own sweep, whose round takes these steps for every folder:
//
//  1. findGarbage asks by a linearizable read which of the files are on record here, and gets the era of the answer. A
//     second copy of a shard that is read from another disk of this node is garbage too.
//  2. findOld picks the garbage that an earlier round has noted as a suspect, two eras and the grace ago or more. The
//     grace is for those who still read the shard. It is measured by the monotonic clock, which does not jump.
//  3. findSpare keeps a file back until the holders of the shards that have taken its place confirm them (spare.go).
//     One without such successors stays if it may belong to a lost blob (lookalikes.go).
//  4. deleteSpare deletes a file only if it is still the one that was noted, and notes the other garbage as suspects. A
//     shard that repair has written again or reused is a new file, with a grace and eras of its own.
//
// Suspects are kept only in memory, so after a crash both waits begin again. Without a leader there is no answer, and
// nothing is deleted; a new leader goes on from the era in the state. Nor is there an answer while a member has writes
// that the cluster has lost (metadata/cluster_lost_writes.go), since their shards have no record either.
//
// Two short cuts delete sooner: Sweeps.Dropped for shards that nobody reads, and replaced.go for those that repair has
// replaced. What they miss is left to the sweep.

// maxSuspects bounds the shards that the sweep remembers between rounds, and thus its memory (about 25 MiB per disk).
// More garbage than that takes more rounds.
const maxSuspects = 1 << 18

// While a disk has no suspects, its sweep skips one round for every shardsPerSkip shards, and maxSkips at most.
const shardsPerSkip, maxSkips = 10_000, 35

// sweep deletes the shards on one of this node's disks that should not be there.
type sweep struct {
	sweeps *Sweeps
	disk   *disk.Disk
	// all are the node's disks, including this one.
	all *disk.Disks
	// node is this node's id.
	node     string
	catalog  Catalog
	interval time.Duration
	grace    time.Duration
	logger   zerolog.Logger
	// now is the monotonic clock.
	now func() time.Time
	// wake asks for a round now.
	wake chan struct{}
	// waiting and waitingBytes count the suspects, for other goroutines.
	waiting, waitingBytes atomic.Int64

	mu sync.Mutex // guards what follows
	// suspects are the shards without a record, by folder, and count is their total number.
	suspects [disk.ShardFolders]map[layout.ShardID]suspect
	count    int
}

// suspect is a shard's file that was found without a record, with the time and era of that.
type suspect struct {
	file  disk.FileIdentity
	since time.Time
	era   uint64
	// dropped says that its extent has been deleted, so it is none of a lost blob.
	dropped bool
	// extentBytes is 0 until somebody has asked for it.
	extentBytes uint64
}

// unrecorded is a shard that had no record in an era.
type unrecorded struct {
	layout.ShardID
	era uint64
}

// swept is the result of a round.
type swept struct {
	shards, suspects, removed int
}

func newSweep(node string, d *disk.Disk, all *disk.Disks, catalog Catalog, interval, grace time.Duration, log zerolog.Logger) *sweep {
	return &sweep{disk: d, all: all, node: node, catalog: catalog, interval: interval, grace: grace, logger: log, now: time.Now, wake: make(chan struct{}, 1)}
}

// run sweeps once every interval, or less often, until ctx ends, unless the disk is out of service. It logs failed rounds.
func (s *sweep) run(ctx context.Context) {
	skips := 0
	ticker := time.NewTicker(s.interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
			skips = 0
		case <-ticker.C:
		}
		if s.disk.Retired() != nil {
			continue
		}
		if skips > 0 && s.waiting.Load() == 0 {
			skips--
			continue
		}
		done, err := s.round(ctx)
		skips = min(done.shards/shardsPerSkip, maxSkips)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			skips = 0
			s.logger.Warn().Err(err).Int("removed", done.removed).Msg("sweep incomplete, will try again")
		case done.removed > 0:
			s.logger.Info().Int("shards", done.shards).Int("removed", done.removed).Int("suspects", done.suspects).Msg("swept shards without a record")
		}
	}
}

// round checks all shards once. If a folder can't be listed, or a file in it can't be deleted, it goes on with the
// others and reports that at the end. After an error it keeps the suspects found so far.
func (s *sweep) round(ctx context.Context) (swept, error) {
	var done swept
	var first error
	failed := 0
	for folder := range disk.ShardFolders {
		err := s.folder(ctx, folder, &done)
		if err == nil {
			continue
		}
		if !errors.Is(err, disk.ErrDisk) && !errors.Is(err, disk.ErrBusy) { // The catalog does not answer, or ctx has ended.
			return done, fmt.Errorf("sweep: %w", err)
		}
		if failed++; first == nil {
			first = err
		}
	}
	done.suspects = int(s.waiting.Load())
	if failed > 0 {
		return done, fmt.Errorf("sweep: %d folders were not completely swept, first: %w", failed, first)
	}
	return done, nil
}

// folder is round for one folder. It fails with ErrDisk or ErrBusy, or if the catalog does not answer.
func (s *sweep) folder(ctx context.Context, folder int, done *swept) error {
	var garbage []unrecorded
	err := s.disk.List(byte(folder), func(ids []layout.ShardID) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		done.shards += len(ids)
		dead, err := s.findGarbage(ctx, ids)
		garbage = append(garbage, dead...)
		return err
	})
	if err != nil {
		return err
	}
	spare, err := s.findSpare(ctx, s.findOld(folder, garbage))
	if err != nil {
		return err
	}
	removed, err := s.deleteSpare(folder, garbage, spare)
	done.removed += removed
	return err
}

// findGarbage returns the shards that are not on record here, and copies of shards that are read from another disk.
func (s *sweep) findGarbage(ctx context.Context, ids []layout.ShardID) ([]unrecorded, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	shards := make([]*proto.ShardRef, len(ids))
	for i := range ids {
		shards[i] = &proto.ShardRef{ExtentId: ids[i].Extent[:], ShardNumber: ids[i].Number, NodeId: s.node}
	}
	live, era, err := s.catalog.LiveShards(ctx, shards)
	if err != nil {
		return nil, fmt.Errorf("ask which shards the metadata lists: %w", err)
	}
	if len(live) != len(ids) {
		return nil, fmt.Errorf("ask which shards the metadata lists: %d answers to %d questions: %w", len(live), len(ids), layout.ErrInvalid)
	}
	var garbage []unrecorded
	for i, id := range ids {
		if !live[i] || s.all.HasBefore(s.disk, id) {
			garbage = append(garbage, unrecorded{id, era})
		}
	}
	return garbage, nil
}

// findOld returns the garbage of a folder that has been suspect for the grace and long enough in eras.
func (s *sweep) findOld(folder int, garbage []unrecorded) map[layout.ShardID]suspect {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := make(map[layout.ShardID]suspect)
	for _, shard := range garbage {
		found, known := s.suspects[folder][shard.ShardID]
		if known && s.now().Sub(found.since) >= s.grace && eras.IsOver(found.era, shard.era) {
			old[shard.ShardID] = found
		}
	}
	return old
}

// findSpare returns those of the files that no blob may need.
func (s *sweep) findSpare(ctx context.Context, files map[layout.ShardID]suspect) (map[layout.ShardID]suspect, error) {
	ids := slices.Collect(maps.Keys(files))
	verdicts, err := s.sweeps.judge(ctx, ids)
	for i, verdict := range verdicts {
		if verdict == unconfirmed || verdict == noSuccessor && !files[ids[i]].dropped && s.sweeps.mayBeLost(s.disk, ids[i]) {
			delete(files, ids[i])
		}
	}
	return files, err
}

// deleteSpare deletes the spare files of a folder. The rest of its garbage becomes its new suspects: old ones that are not among the
// garbage are on record now, or gone.
func (s *sweep) deleteSpare(folder int, garbage []unrecorded, spare map[layout.ShardID]suspect) (removed int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var faults []error
	now := s.now()
	before, after := s.suspects[folder], make(map[layout.ShardID]suspect)
	for _, known := range before {
		s.countSuspects(-1, -known.file.Bytes)
	}
	waits := int64(0)
	for _, shard := range garbage {
		id := shard.ShardID
		found, known := before[id]
		if judged, isSpare := spare[id]; isSpare {
			err := s.disk.RemoveFile(id, judged.file)
			if err == nil {
				removed++
				continue
			}
			if !errors.Is(err, disk.ErrShardUnknown) {
				faults = append(faults, err)
				continue
			}
			known = false // The name belongs to another file now, or to none.
		}
		if !known {
			file, err := s.disk.Identify(id)
			if err != nil {
				continue // gone meanwhile
			}
			found = suspect{file: file, since: now, era: shard.era}
		}
		if s.count+len(after) < maxSuspects {
			after[id] = found
			waits += found.file.Bytes
		}
	}
	s.suspects[folder] = after
	s.countSuspects(len(after), waits)
	return removed, errors.Join(faults...)
}
