package state

import (
	"context"
	"errors"
	"os"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/proto"
)

// bbolt reuses free pages, but never shrinks its file, and what was deleted stays in those pages until they are
// overwritten. A compaction replaces the file by a copy that has only live records, packed as the level allows. It does
// so while the node serves, without stopping writes for the length of the copy and without a long transaction, which
// would keep bbolt from reusing pages and from growing its map.
//
// The invariant is that the copy takes the file's place only when it is durable, has the state of the very log index
// that the node has applied, and has that state's hash. So no reader or command can tell the two apart.
//
//  1. Size says that a compaction is due if the last check found more than half of the file unused, or much unpacked.
//     The caller decides when it runs.
//  2. Compact creates the copy beside the state (newCopy) and begins a walk. From then on, each write also goes into
//     the walk's backlog.
//  3. walk.run passes slices to Copy.add, and rests in between. A slice has the next records, and the writes to keys
//     that the walk has passed. The copy reads each record back for its hash, and asks checkRoom before each commit.
//  4. When the walk has passed all keys, the state has moved on. So replaceDatabase stops reads and writes, and one
//     last slice brings the rest of the backlog, which covers the pending records too. Copy.complete compares the
//     hashes and commits.
//  5. adopt renames the copy over the file, drops the pending records and syncs the folder. replaceDatabase lets reads
//     and writes go on, and only then closes the old file. Other walks continue, since their place is a key.
//
// An error before the rename discards the copy, and the old file stays in use. That happens if room runs out, if the
// backlog exceeds maxBacklogBytes, if a transaction is undone, or if a state from the leader replaces this one. An
// error after the rename is final. A crash leaves the old file or the new one, each whole, and Raft goes on from its
// log index; Open removes an unfinished copy. Each node compacts for itself, outside the log, so it does not matter who
// leads.

const (
	// recordOverheadBytes is about what bbolt needs for a record besides its key and value.
	recordOverheadBytes = 16
	// compactedPercent is about how large a compacted file is, compared with its records.
	compactedPercent = 120
	// minCompactionGain is the least for which a compaction is due. It is more than a step in which the file grows.
	minCompactionGain = 32 << 20
)

// liveSize counts the bytes that records take in a database.
type liveSize struct {
	bytes uint64
	// unpackedBytes is the part in buckets that are not packed.
	unpackedBytes uint64
	// fileBytes is the size that the file had when a check began. It is 0 for a file that is new.
	fileBytes uint64
}

// count adds a record as its bucket stores it. Nil counts nothing.
func (s *liveSize) count(in *bolt.Bucket, key, value []byte) {
	if s == nil {
		return
	}
	size := uint64(recordOverheadBytes + len(key) + len(value))
	s.bytes += size
	if !isPacked(in) {
		s.unpackedBytes += size
	}
}

// Size is metadata.StateSize.
type Size struct {
	FileBytes, LiveBytes uint64
	CompactionDue        bool
}

// Size returns the size of this node's state, without reading it.
func (d *DB) Size(level uint32) Size {
	size := Size{FileBytes: d.fileBytes()}
	live := d.liveSize.Load()
	if live == nil {
		return size
	}
	size.LiveBytes = live.bytes * compactedPercent / 100
	isSparse := live.fileBytes > 2*size.LiveBytes+minCompactionGain
	canBePacked := level >= packedLevel && live.unpackedBytes > minCompactionGain
	size.CompactionDue = isSparse || canBePacked
	return size
}

// fileBytes returns the size of the state's file, or 0 if the disk does not tell it.
func (d *DB) fileBytes() uint64 {
	info, err := os.Stat(d.path())
	if err != nil {
		return 0
	}
	return uint64(info.Size())
}

// Compact replaces the file by a copy that has only live records, while the state is in use.
func (d *DB) Compact(ctx context.Context, checkRoom func() error) error {
	compacted, err := d.newCopy(CopyOptions{CheckRoom: checkRoom})
	if err != nil {
		return err
	}
	defer compacted.Discard()
	w := d.beginWalk()
	defer w.end()
	w.restFactor = BackgroundRest
	if err := w.run(ctx, compacted.add); err != nil {
		return err
	}
	compacted.options.CheckRoom = nil // It must not run under the lock.
	return d.replaceDatabase(func() error {
		last := &proto.StateSlice{}
		if err := w.read(last); err != nil {
			return err
		}
		if err := compacted.add(last); err != nil {
			return err
		}
		return d.adopt(compacted)
	})
}

// replaceDatabase calls replace while nothing is read or applied. If that has adopted another database, it closes the old one
// afterwards, since freeing a large file takes long.
func (d *DB) replaceDatabase(replace func() error) error {
	d.lock.Lock()
	old := d.file
	err := d.usable()
	if err == nil {
		err = replace()
	}
	replaced := d.file != old
	if replaced && err != nil {
		d.Fail(err)
	}
	d.lock.Unlock()
	if !replaced {
		return err
	}
	d.reportFatal(err)
	return errors.Join(err, old.Close())
}

// adopt makes a complete copy the state. A crash leaves either of them. d.lock is held for writing.
func (d *DB) adopt(c *Copy) error {
	if err := os.Rename(c.path, d.path()); err != nil {
		return err
	}
	d.file = c.db // bbolt uses its file descriptor, so the rename does not matter to it.
	c.db = nil
	d.at = c.at
	d.setPending(nil)
	d.liveSize.Store(&c.size)
	return durable.SyncFolder(d.cfg.Dir)
}
