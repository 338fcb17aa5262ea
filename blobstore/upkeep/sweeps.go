package upkeep

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxDropped bounds the shards that Dropped queues, to 24 MiB: a collection without grace drops them faster than disks
	// delete them. The sweep finds all others by itself.
	maxDropped = 1 << 20
	// droppedAtOnce bounds the shards in one question to the records.
	droppedAtOnce = 1000
)

// droppedShard is a shard that was taken off the records.
type droppedShard struct {
	// duplicates is the digest of the blob whose bytes it has; empty if that is deleted.
	duplicates string
	id         layout.ShardID
	// unread means that it can be deleted at once.
	unread bool
}

// Sweeps are the sweeps of a node's disks. Safe for concurrent use.
type Sweeps struct {
	// Holders confirms the successors of files. If it is nil, their records count. All are set before Run.
	Holders Holders
	// Blob returns the extents of a blob. Without it, no duplicate goes at once.
	Blob func(ctx context.Context, digest string) ([]*proto.Extent, error)

	node    string
	catalog Catalog
	all     []*sweep
	log     zerolog.Logger
	// wake says that dropped may have shards.
	wake     chan struct{}
	replaced replacedShards
	// kept has the sizes from Keep.
	kept atomic.Pointer[map[uint64]bool]

	mu sync.Mutex // guards dropped
	// dropped has the shards from Dropped.
	dropped []droppedShard
}

// NewSweeps returns the sweeps of a node's disks. Each makes one round in every interval, and keeps suspects for the
// grace.
func NewSweeps(node string, disks *disk.Disks, catalog Catalog, interval, grace time.Duration, log zerolog.Logger) *Sweeps {
	s := &Sweeps{node: node, catalog: catalog, log: log, wake: make(chan struct{}, 1)}
	s.replaced.wake = make(chan struct{}, 1)
	s.replaced.expected = make(map[layout.ShardID]*expectation)
	for _, d := range disks.All {
		sweep := newSweep(node, d, disks, catalog, interval, grace, log)
		sweep.sweeps = s
		s.all = append(s.all, sweep)
	}
	return s
}

// Run sweeps until ctx ends.
func (s *Sweeps) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, sweep := range s.all {
		all.Go(func() { sweep.run(ctx) })
	}
	all.Go(func() { s.handleReplaced(ctx) })
	s.handleDropped(ctx)
}

// Round sweeps all disks once, and returns how many shards it has deleted.
func (s *Sweeps) Round(ctx context.Context) (removed int, err error) {
	var faults []error
	for _, sweep := range s.all {
		done, err := sweep.round(ctx)
		removed, faults = removed+done.removed, append(faults, err)
	}
	return removed, errors.Join(faults...)
}

// Dropped tells the sweeps that an extent is no longer on record. They will delete its shards on this node. With
// unread, they do that at once: nobody reads the shards, and no record can name them again. Dropped does not block, and
// nothing depends on it, since the sweeps find the shards of missed calls by themselves.
func (s *Sweeps) Dropped(extent *proto.Extent, unread bool) {
	s.addDropped(extent, droppedShard{unread: unread})
}

// DroppedDuplicate is Dropped for an extent that has the bytes of the blob with a digest.
func (s *Sweeps) DroppedDuplicate(extent *proto.Extent, digest string) {
	s.addDropped(extent, droppedShard{duplicates: digest})
}

func (s *Sweeps) addDropped(extent *proto.Extent, shard droppedShard) {
	for number, holder := range extent.GetHolders() {
		if holder != s.node && holder != "" { // A holder that was late is not on record, and may be this node.
			continue
		}
		id, err := layout.NewShardID(extent.GetId(), uint32(number))
		if err != nil {
			continue
		}
		s.mu.Lock()
		if len(s.dropped) < maxDropped {
			shard.id = id
			s.dropped = append(s.dropped, shard)
		}
		s.mu.Unlock()
		loop.Nudge(s.wake)
	}
}

// Unrecorded returns how many shards without a record the sweeps have found, and their bytes.
func (s *Sweeps) Unrecorded() (shards, bytes uint64) {
	for _, sweep := range s.all {
		if sweep.disk.Retired() != nil {
			continue
		}
		shards, bytes = shards+uint64(sweep.waiting.Load()), bytes+uint64(sweep.waitingBytes.Load())
	}
	return shards, bytes
}

// handleDropped handles the shards from Dropped until ctx ends.
func (s *Sweeps) handleDropped(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		s.mu.Lock()
		dropped := s.dropped
		s.dropped = nil
		s.mu.Unlock()
		for shards := range slices.Chunk(dropped, droppedAtOnce) {
			s.releaseDuplicates(ctx, shards)
			for _, sweep := range s.all {
				err := sweep.disk.Use(func() error { return sweep.handleDropped(ctx, shards) })
				if ctx.Err() != nil {
					return
				} else if err != nil {
					s.log.Debug().Err(err).Msg("cannot delete dropped shards now; the sweep will")
				}
			}
		}
	}
}

// handleDropped deletes those of the shards on this disk that can go at once, and makes the others suspects. Shards
// that are on record again are kept.
func (s *sweep) handleDropped(ctx context.Context, shards []droppedShard) error {
	if s.disk.Retired() != nil {
		return nil
	}
	files := make(map[layout.ShardID]disk.FileIdentity)
	told := make(map[layout.ShardID]droppedShard)
	var ids []layout.ShardID
	for _, shard := range shards {
		// This must come before the question to the records: a file that gets the name later may be about to be
		// recorded.
		if file, err := s.disk.Identify(shard.id); err == nil {
			files[shard.id], told[shard.id], ids = file, shard, append(ids, shard.id)
		}
	}
	garbage, err := s.findGarbage(ctx, ids)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var faults []error
	for _, shard := range garbage {
		if !told[shard.ShardID].unread {
			s.addSuspect(shard, files[shard.ShardID], told[shard.ShardID].duplicates == "")
		} else if err := s.disk.RemoveFile(shard.ShardID, files[shard.ShardID]); err != nil && !errors.Is(err, disk.ErrShardUnknown) {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// addSuspect makes a shard a suspect, unless it is one. mu is held.
func (s *sweep) addSuspect(shard unrecorded, file disk.FileIdentity, dropped bool) {
	folder := shard.Extent[0]
	if _, known := s.suspects[folder][shard.ShardID]; known || s.count >= maxSuspects {
		return
	}
	if s.suspects[folder] == nil {
		s.suspects[folder] = make(map[layout.ShardID]suspect)
	}
	s.suspects[folder][shard.ShardID] = suspect{file: file, since: s.now(), era: shard.era, dropped: dropped}
	s.countSuspects(1, file.Bytes)
}

// countSuspects adds to the counts of suspects. mu is held.
func (s *sweep) countSuspects(shards int, bytes int64) {
	s.count += shards
	s.waiting.Add(int64(shards))
	s.waitingBytes.Add(bytes)
}
