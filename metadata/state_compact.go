package metadata

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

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

// StateSize describes the state's file on one node.
type StateSize struct {
	FileBytes uint64
	// LiveBytes is about the size of a compacted copy, as of the last check. It is 0 before the first.
	LiveBytes uint64
	// CompactionDue says that the last check found more than half of the file unused, or much that is not packed yet.
	CompactionDue bool
}

// Size returns the size of this node's state, without reading it.
func (m *Machine) Size() StateSize {
	size := StateSize{FileBytes: m.fileBytes()}
	live := m.liveSize.Load()
	if live == nil {
		return size
	}
	size.LiveBytes = live.bytes * compactedPercent / 100
	isSparse := live.fileBytes > 2*size.LiveBytes+minCompactionGain
	canBePacked := m.Level() >= packedLevel && live.unpackedBytes > minCompactionGain
	size.CompactionDue = isSparse || canBePacked
	return size
}

// fileBytes returns the size of the state's file, or 0 if the disk does not tell it.
func (m *Machine) fileBytes() uint64 {
	info, err := os.Stat(filepath.Join(m.cfg.Dir, stateFile))
	if err != nil {
		return 0
	}
	return uint64(info.Size())
}

// Compact replaces the state's file by a copy that has only live records, while the state is in use. Reads and writes wait only for
// the last commit and the rename. It calls checkRoom before it writes each few MiB, and gives up with its error.
func (m *Machine) Compact(ctx context.Context, checkRoom func() error) error {
	if err := m.compact(ctx, checkRoom); err != nil {
		return fmt.Errorf("compact state: %w", err)
	}
	return nil
}

func (m *Machine) compact(ctx context.Context, checkRoom func() error) error {
	compacted, err := newStateCopy(m.cfg.Dir)
	if err != nil {
		return err
	}
	defer compacted.Discard()
	compacted.checkRoom = checkRoom
	w := m.beginWalk()
	defer w.end()
	w.restFactor = backgroundRest
	if err := w.run(ctx, compacted.add); err != nil {
		return err
	}
	compacted.checkRoom = nil // It must not run under the lock.
	return m.replaceDatabase(func() error {
		last := &proto.StateSlice{}
		if err := w.read(last); err != nil {
			return err
		}
		if err := compacted.add(last); err != nil {
			return err
		}
		return m.adopt(compacted)
	})
}

// replaceDatabase calls replace while nothing is read or applied. If that has adopted another database, it closes the old one
// afterwards, since freeing a large file takes long.
func (m *Machine) replaceDatabase(replace func() error) error {
	m.lock.Lock()
	old := m.db
	err := m.usable()
	if err == nil {
		err = replace()
	}
	replaced := m.db != old
	if replaced && err != nil {
		m.fail(err)
	}
	m.lock.Unlock()
	if !replaced {
		return err
	}
	m.reportFailedSync(err)
	return errors.Join(err, old.Close())
}

// adopt makes a complete copy the state. A crash leaves either of them. m.lock is held for writing.
func (m *Machine) adopt(c *stateCopy) error {
	if err := os.Rename(c.path, filepath.Join(m.cfg.Dir, stateFile)); err != nil {
		return err
	}
	m.db, c.db = c.db, nil // bbolt uses its file descriptor, so the rename does not matter to it.
	m.setPending(nil)
	m.liveSize.Store(&c.size)
	return durable.SyncFolder(m.cfg.Dir)
}
