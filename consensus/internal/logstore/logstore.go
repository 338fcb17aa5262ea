// Package logstore keeps Raft's log, term, vote and snapshot record on disk. DESIGN.md has its invariants.
package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/util/flow"
)

// deleteChunk is how many entries are deleted in one transaction. Tens of thousands would block appends for a third of a
// second.
const deleteChunk = 1024

// checksumBytes is the length of the CRC32C after each stored value.
const checksumBytes = 4

// Disk is raft-boltdb behind its journal.
type Disk interface {
	raft.LogStore
	raft.StableStore
	Close() error
}

// disk runs all writes with a deadline, and ends the replica if one fails.
type disk struct {
	Disk
	timeout time.Duration
	life    *life.Life
	// syncs are the times of its latest syncs.
	syncs *SyncTimes
}

// write runs a write. It does not return after an error or past the deadline: a page that the kernel failed to write is lost, even
// if the next fsync succeeds (Rebello et al., "Can Applications Recover from fsync Failures?", 2020).
func (d *disk) write(what string, f func() error) {
	watchdog := flow.NewWatchdog(nil, func() {
		d.life.Fail(fmt.Errorf("%s: %w: no answer in %s", what, ErrLogWriteTimeout, d.timeout))
	})
	watchdog.Arm(d.timeout)
	err := f()
	watchdog.Disarm()
	if failure := d.life.Failure(); errors.Is(failure, ErrLogWriteTimeout) { // A write that ends after all is not acknowledged.
		d.life.Fail(failure)
	}
	if err != nil {
		d.life.Fail(fmt.Errorf("%s: %w", what, err))
	}
}

// Store adds a checksum to every entry of the log. Neither raft-boltdb nor bbolt has one for data, and a flipped bit would be
// replicated.
type Store struct {
	// Cache is this log with its newest entries in memory. Raft uses it, so every deletion must pass through it.
	Cache  *raft.LogCache
	Stable *StableStore
	Syncs  *SyncTimes
	// HasState is set if the node had been part of a cluster before Open.
	HasState bool
	// Held counts the snapshots being sent to other nodes, and the nodes that catch up after one.
	// Meanwhile the log is not truncated: a node that has just installed a
	// snapshot needs the entries after it.
	Held atomic.Int32
	// Stored, if not nil, is called when entries were appended.
	Stored func()

	dir    string
	disk   *disk
	record atomic.Pointer[Record]
}

// Close closes the log's files.
func (s *Store) Close() error { return s.disk.Close() }

// LastStored returns the log index of the last entry. Unlike LastIndex, it returns 0 if the log is empty.
func (s *Store) LastStored() (uint64, error) { return s.disk.LastIndex() }

// StoredBytes returns the size of an entry's data on disk, without checking the entry.
func (s *Store) StoredBytes(logIndex uint64) (int, error) {
	var entry raft.Log
	err := s.disk.GetLog(logIndex, &entry)
	return len(entry.Data), err
}

// bounds returns the log indexes of the first and the last entry, 0 if the log is empty.
func (s *Store) bounds() (first, last uint64, err error) {
	if first, err = s.disk.FirstIndex(); err == nil {
		last, err = s.disk.LastIndex()
	}
	return first, last, err
}

// IsMonotonic tells Raft that this log can't have gaps, so that it deletes the old log after it has installed a snapshot.
func (s *Store) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) { return s.disk.FirstIndex() }

// LastIndex implements raft.LogStore. An empty log ends where the snapshot does: the library subtracts the two to get the number
// of new entries.
func (s *Store) LastIndex() (uint64, error) {
	last, err := s.disk.LastIndex()
	if r := s.record.Load(); err == nil && last == 0 && r != nil {
		return r.Index, nil
	}
	return last, err
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries in one transaction, durably. It returns nil or not at all.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	sealed := make([]*raft.Log, len(logs))
	for i, log := range logs {
		entry := *log // Raft keeps using the original
		entry.Data = Seal(entryHeader(log), log.Data)
		sealed[i] = &entry
	}
	s.disk.write("append to the Raft log", func() error { return s.disk.StoreLogs(sealed) })
	if s.Stored != nil {
		s.Stored()
	}
	return nil
}

// GetLog reads one entry. It returns raft.ErrLogNotFound for one outside of the log, and does not return if the entry can't be
// read.
//
// For the entry of the snapshot record it makes up one without data if the log no longer has it. A follower needs its term to find
// where its log and the leader's diverge. Otherwise it would refuse all of the leader's entries and be sent a snapshot older than its
// own. A leader never sends the made-up entry: for that it also needs the one before, which is not there.
func (s *Store) GetLog(logIndex uint64, log *raft.Log) error {
	err := s.disk.GetLog(logIndex, log)
	if errors.Is(err, raft.ErrLogNotFound) {
		if s.isHole(logIndex) {
			s.disk.life.Fail(fmt.Errorf("read entry at log index %d: %w: it is missing, but later entries are there", logIndex, ErrChecksum))
		}
		if r := s.record.Load(); r != nil && r.Index == logIndex && logIndex > 1 {
			*log = raft.Log{Index: r.Index, Term: r.Term, Type: raft.LogNoop}
			return nil
		}
		return raft.ErrLogNotFound
	}
	if err == nil && log.Index != logIndex {
		err = fmt.Errorf("%w: the entry stored there is numbered %d", ErrChecksum, log.Index)
	}
	if err == nil {
		log.Data, err = Unseal(entryHeader(log), log.Data)
	}
	if err != nil {
		s.disk.life.Fail(fmt.Errorf("read entry at log index %d: %w", logIndex, err))
	}
	return nil
}

// isHole reports whether a missing entry lies within the log. The log may be truncated at either end meanwhile, so
// it looks again.
func (s *Store) isHole(logIndex uint64) bool {
	inside := func() bool {
		first, last, err := s.bounds()
		return err == nil && first <= logIndex && logIndex <= last
	}
	return inside() && errors.Is(s.disk.GetLog(logIndex, new(raft.Log)), raft.ErrLogNotFound) && inside()
}

// DeleteRange deletes entries, both ends included, in chunks: from the front if the log keeps its end, and otherwise from the
// end, so that a crash never leaves a gap.
func (s *Store) DeleteRange(from, to uint64) error {
	for {
		first, last, err := s.bounds()
		if err != nil {
			return fmt.Errorf("delete from the Raft log: %w", err)
		}
		chunk, ok := nextDelete(first, last, from, to)
		if !ok || (chunk.front && s.Held.Load() > 0) {
			return nil
		}
		s.disk.write("delete from the Raft log", func() error { return s.disk.DeleteRange(chunk.from, chunk.to) })
	}
}

// deletion is a chunk of a longer deletion.
type deletion struct {
	from, to uint64
	front    bool // the log keeps its end
}

// nextDelete returns the next chunk to delete of [from, to] in a log [first, last].
func nextDelete(first, last, from, to uint64) (deletion, bool) {
	from, to = max(from, first), min(to, last)
	if last == 0 || from > to {
		return deletion{}, false
	}
	if to < last {
		return deletion{from: from, to: min(to, from+deleteChunk-1), front: from == first}, true
	}
	if to-from >= deleteChunk {
		from = to - deleteChunk + 1
	}
	return deletion{from: from, to: to}, true
}

// entryHeader is what an entry's checksum covers besides its data. It leaves out the time of appending, which only feeds a
// metric.
func entryHeader(log *raft.Log) []byte {
	header := make([]byte, 0, 17+len(log.Extensions))
	header = binary.BigEndian.AppendUint64(header, log.Index)
	header = binary.BigEndian.AppendUint64(header, log.Term)
	header = append(header, byte(log.Type))
	return append(header, log.Extensions...)
}

// Seal returns data followed by the checksum of context and data.
func Seal(context, data []byte) []byte {
	sealed := make([]byte, 0, len(data)+checksumBytes)
	return binary.BigEndian.AppendUint32(append(sealed, data...), checksum(context, data))
}

// Unseal is the reverse of Seal. Error: ErrChecksum.
func Unseal(context, sealed []byte) ([]byte, error) {
	if len(sealed) < checksumBytes {
		return nil, fmt.Errorf("%w: %d bytes are too few to hold a checksum", ErrChecksum, len(sealed))
	}
	data, sum := sealed[:len(sealed)-checksumBytes], sealed[len(sealed)-checksumBytes:]
	if binary.BigEndian.Uint32(sum) != checksum(context, data) {
		return nil, ErrChecksum
	}
	return data[:len(data):len(data)], nil
}

// checksum is the CRC32C of the length of context, context, and data.
func checksum(context, data []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli) // the library keeps it
	sum := crc32.Update(0, table, binary.BigEndian.AppendUint32(nil, uint32(len(context))))
	return crc32.Update(crc32.Update(sum, table, context), table, data)
}
