package upkeep

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/eras"
)

// When repair moves a shard or stores an extent again, the old files take space until they are deleted. The sweep would
// wait for its grace and two eras, while further repair may need that space. So these files go within seconds.
//
// They need no eras, because such a shard was on record. If its extent was stored again, no record can name it any
// more. If it was moved, only a move that this node itself proposes can bring it back. The invariant is that a file
// goes only if the shards that have replaced it are confirmed, and no move of this process can put it on record again.
//
//  1. The state machine calls Replaced when it applies the change, or installs a snapshot that lacks the shards.
//  2. findReplaced notes the identity of each file. Its bytes count as Returning until the first attempt to delete it.
//  3. deleteAfter waits for replacedGrace. A reader that misses shards later looks up its blob again.
//  4. deleteReplaced leaves out the shards that repair has announced with Expect, then asks by a linearizable read
//     which are on record here, and then has judge ask the holders of their successors to confirm those.
//  5. removeEarly deletes the file if it still has the same identity.
//
// This order covers every move back to this node. One that is under way, or whose outcome is unknown, is expected. One
// that has succeeded is on record. One that begins after the look at the expected shards writes or renews the file,
// which changes its identity, or finds it gone and rebuilds it.
//
// Files whose successors are not confirmed are tried again. Whatever else is left goes to the sweep, as when the
// records can't be read for lack of a leader, or when this node crashes, since all of this is in memory. One gap
// remains: a new process does not know the moves that its predecessor has proposed. If such a move is committed after
// step 4, its shard is missing until a reader or the scrub reports that.

// replacedGrace lets most readers finish. The others look up the record again.
const replacedGrace = 5 * time.Second

// The files whose successors are not confirmed are tried again replacedRetries times, after these pauses, and then left to the sweep.
var replacedPauses = loop.Backoff{First: replacedGrace, Max: time.Minute}

const replacedRetries = 10

// replacedShards are the shards that wait for their grace.
type replacedShards struct {
	// wake says that told may have shards, and bytes is the size of the files that were found for them.
	wake  chan struct{}
	bytes atomic.Int64

	mu   sync.Mutex // guards what follows
	told []layout.ShardID
	// expected has the shards whose move to this node may yet be recorded.
	expected map[layout.ShardID]*expectation
}

// expectation counts the unsettled batches that have a shard. era is that in which the last one began.
type expectation struct {
	batches int
	era     uint64
}

// replacedFile is the file that a replaced shard had when the node was told.
type replacedFile struct {
	id    layout.ShardID
	sweep *sweep
	file  disk.FileIdentity
}

// Replaced tells the sweeps of shards that repair has taken off the records. Those on this node are deleted within seconds, once
// their successors are confirmed. Replaced does not block, and the sweeps find the shards of missed calls by themselves.
func (s *Sweeps) Replaced(shards []*proto.ShardRef) {
	r := &s.replaced
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, shard := range shards {
		id, err := layout.NewShardID(shard.GetExtentId(), shard.GetShardNumber())
		if err != nil || shard.GetNodeId() != s.node || len(r.told) >= maxDropped {
			continue
		}
		r.told = append(r.told, id)
		loop.Nudge(r.wake)
	}
}

// Returning returns the bytes of the replaced shards that are about to be deleted.
func (s *Sweeps) Returning() uint64 { return uint64(s.replaced.bytes.Load()) }

// Expect says that this node is about to have the shards of these tasks recorded here. It must come before their files are
// touched. The caller calls settled once no move can be recorded any more; otherwise the shards are expected until the era is over.
func (s *Sweeps) Expect(tasks []*proto.RepairTask) (settled func()) {
	r, era := &s.replaced, s.catalog.Era()
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, expected := range r.expected {
		if eras.IsOver(expected.era+1, era) { // Its task may have begun in the era after that of its batch.
			delete(r.expected, id)
		}
	}
	added := make(map[layout.ShardID]*expectation)
	for _, task := range tasks {
		id, err := layout.NewShardID(task.GetExtent().GetId(), task.GetShardNumber())
		if err != nil || task.GetReencode() {
			continue
		}
		added[id] = cmp.Or(r.expected[id], &expectation{})
	}
	for id, expected := range added {
		expected.batches++
		expected.era = era
		r.expected[id] = expected
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for id, expected := range added {
			if expected.batches--; expected.batches == 0 && r.expected[id] == expected {
				delete(r.expected, id)
			}
		}
	}
}

// handleReplaced deletes the shards from Replaced after their grace, until ctx ends.
func (s *Sweeps) handleReplaced(ctx context.Context) {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.replaced.wake:
		}
		files, bytes := s.findReplaced()
		s.replaced.bytes.Add(bytes)
		waiting.Go(func() {
			left := s.deleteAfter(ctx, replacedGrace, files)
			s.replaced.bytes.Add(-bytes)
			for retry := 1; retry <= replacedRetries && len(left) > 0; retry++ {
				left = s.deleteAfter(ctx, replacedPauses.After(retry), left)
			}
		})
		_ = loop.Sleep(ctx, replacedGrace/50) // More shards gather meanwhile, and the loop notices the end of ctx.
	}
}

// deleteAfter deletes replaced files after a pause, and returns those that are worth another try.
func (s *Sweeps) deleteAfter(ctx context.Context, pause time.Duration, files []replacedFile) (left []replacedFile) {
	if loop.Sleep(ctx, pause) != nil {
		return nil
	}
	for some := range slices.Chunk(files, droppedAtOnce) {
		doubtful, err := s.deleteReplaced(ctx, some)
		if err != nil {
			s.log.Debug().Err(err).Msg("cannot delete replaced shards now; the sweep will")
		}
		left = append(left, doubtful...)
	}
	return left
}

// findReplaced returns the files of the shards that the node was told of, and their size.
func (s *Sweeps) findReplaced() (files []replacedFile, bytes int64) {
	s.replaced.mu.Lock()
	told := s.replaced.told
	s.replaced.told = nil
	s.replaced.mu.Unlock()
	for _, sweep := range s.all {
		if sweep.disk.Retired() != nil {
			continue
		}
		for _, id := range told {
			file, err := sweep.disk.Get(func() (disk.FileIdentity, error) { return sweep.disk.Identify(id) })
			if err == nil {
				files = append(files, replacedFile{id, sweep, file})
				bytes += file.Bytes
			}
		}
	}
	return files, bytes
}

// deleteReplaced deletes the files that no move brings back. One that has begun is expected, one that has ended is on record, and one
// that begins later makes its shard a new file. It returns the files whose successors are not confirmed.
func (s *Sweeps) deleteReplaced(ctx context.Context, files []replacedFile) (doubtful []replacedFile, err error) {
	s.replaced.mu.Lock()
	files = slices.DeleteFunc(slices.Clone(files), func(f replacedFile) bool {
		_, expected := s.replaced.expected[f.id]
		return expected
	})
	s.replaced.mu.Unlock()
	shards := make([]*proto.ShardRef, len(files))
	for i, f := range files {
		shards[i] = &proto.ShardRef{ExtentId: f.id.Extent[:], ShardNumber: f.id.Number, NodeId: s.node}
	}
	live, _, err := s.catalog.LiveShards(ctx, shards)
	if err != nil {
		return nil, err
	}
	var gone []replacedFile
	var ids []layout.ShardID
	for i, f := range files {
		if !live[i] {
			gone = append(gone, f)
			ids = append(ids, f.id)
		}
	}
	verdicts, err := s.judge(ctx, ids)
	faults := []error{err}
	for i, verdict := range verdicts {
		f := gone[i]
		switch {
		case verdict == unconfirmed:
			doubtful = append(doubtful, f)
		case verdict == confirmed:
			err := f.sweep.disk.Use(func() error { return f.sweep.removeEarly(f.id, f.file) })
			if !errors.Is(err, disk.ErrShardUnknown) {
				faults = append(faults, err)
			}
		}
	}
	return doubtful, errors.Join(faults...)
}

// removeEarly deletes a shard's file, which then is no suspect any more. Errors are those of Disk.RemoveFile.
func (s *sweep) removeEarly(id layout.ShardID, file disk.FileIdentity) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.disk.RemoveFile(id, file); err != nil {
		return err
	}
	if known, ok := s.suspects[id.Extent[0]][id]; ok {
		delete(s.suspects[id.Extent[0]], id)
		s.countSuspects(-1, -known.file.Bytes)
	}
	return nil
}
