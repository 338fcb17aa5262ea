package state

import (
	"context"
	"errors"
	"os"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/durable"
	"github.com/atollregistry/atoll/proto"
)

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
