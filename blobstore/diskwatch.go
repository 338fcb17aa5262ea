package blobstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// This file has the records follow the disks: shards count as missing while their disk is out of service, and count again when it is back.

const (
	// lostDiskInterval is how often records are compared with files while a disk is out of service.
	lostDiskInterval = time.Hour
	// sharedFaultWait is how long repair waits for a fault that all nodes have, as when their storage array stalls.
	sharedFaultWait = time.Hour
	// A disk whose shards had to be rebuilt must work for a trial period before it returns from its next fault. That period doubles up to
	// maxTrial, and is forgotten after soundFor in service.
	maxTrial, soundFor = 30 * time.Minute, 6 * time.Hour
)

// watch follows a disk out of service and back, until ctx ends.
func (s *Store) watch(ctx context.Context, d *disk.Disk) {
	var claiming sync.WaitGroup
	defer claiming.Wait()
	for trial := time.Duration(0); ctx.Err() == nil; {
		inService := time.Now()
		graceEnds := inService.Add(s.cfg.DiskGrace) // for a disk that is missing at the start
		if d.Retired() == nil && !d.Watch(ctx) {
			return
		}
		if time.Since(inService) > soundFor {
			trial = 0
		}
		absent, returned := context.WithCancel(ctx)
		wasWrittenOff := make(chan bool)
		go func() { wasWrittenOff <- s.writeOff(absent, d, graceEnds) }()
		s.disks.AwaitReturn(ctx, d, trial)
		s.unclaimed.Add(1)
		returned()
		if <-wasWrittenOff {
			trial = min(max(2*trial, s.cfg.DiskGrace/2), maxTrial)
		}
		claiming.Go(func() {
			defer s.unclaimed.Add(-1)
			s.claimShards(ctx, s.cluster.Self())
			s.CompareShards() // The disk may have lost some, or be a new one.
		})
	}
}

// writeOff has the shards of a disk reported as missing, unless ctx ends before that is due. It repeats that until ctx ends, to catch
// records that were under way.
func (s *Store) writeOff(ctx context.Context, d *disk.Disk, due time.Time) (done bool) {
	for latest := time.Now().Add(sharedFaultWait); time.Now().Before(latest); {
		if s.AllHaveDisksInDoubt() {
			due = time.Now().Add(s.cfg.DiskGrace) // The disks don't all return in the same second.
		}
		if !time.Now().Before(due) {
			break
		}
		if loop.Sleep(ctx, s.cfg.DiskProbeInterval) != nil {
			return false
		}
	}
	s.unreported.Add(1)
	d.WriteOff()
	for s.scrub.Compare(ctx) != nil && loop.Sleep(ctx, s.cfg.DiskProbeInterval) == nil {
	}
	s.unreported.Add(-1)
	for range loop.Ticks(ctx, lostDiskInterval) {
		s.CompareShards()
	}
	return true
}

// AllHaveDisksInDoubt reports whether several nodes are up, and a disk fails on each of them, as when their storage array stalls.
func (s *Store) AllHaveDisksInDoubt() bool {
	up := slices.DeleteFunc(s.cluster.Nodes(), func(n layout.NodeInfo) bool { return n.Down })
	return len(up) > 1 && !slices.ContainsFunc(up, func(n layout.NodeInfo) bool { return !n.DiskInDoubt })
}

// HidesShards reports whether the records count shards on this node that can't be read there now.
func (s *Store) HidesShards() bool { return s.disks.HideShards() || s.unreported.Load() > 0 }

// IsClaimingShards reports whether a disk has returned, and some of its shards may still be on record as missing.
func (s *Store) IsClaimingShards() bool { return s.unclaimed.Load() > 0 }
