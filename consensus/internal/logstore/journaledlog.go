package logstore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// journalEntries bounds the entries of a turn, and so those of one transaction of raft-boltdb.
const journalEntries = 1024

// saltKey is the key in raft-boltdb of its journal's salt.
const saltKey = "JournalSalt"

// journaledLog is raft-boltdb behind a journal. An append is one write to the journal. raft-boltdb, which needs two
// writes, one after the other, and some new pages for each transaction, gets the entries later, hundreds at a time.
//
// Invariants:
//   - Every entry that was appended and not deleted is durable in raft-boltdb or in the journal. Those only in the journal are
//     in memory as well: turn and before.
//   - The journal's entries have no gap and end where the log does. Entries are never deleted from the journal: it is moved to
//     raft-boltdb and emptied first.
//   - An area begins a new turn only when raft-boltdb has all entries of its last one.
type journaledLog struct {
	*raftboltdb.BoltStore // also the stable store, which has no journal
	journal               *journal

	// writing is held while entries are appended or deleted.
	writing sync.Mutex
	// moved is closed when raft-boltdb has the entries of before, or has failed with moveErr.
	moved   chan struct{}
	moveErr error
	// failed is set after a failed write, and forbids all others.
	failed bool

	mu sync.RWMutex // guards what follows, for readers; written with writing held, or before moved is closed
	// turn has the entries of the journal's current turn, before those of the last one until raft-boltdb has them.
	turn, before []*raft.Log
}

// openJournaledLog opens raft-boltdb and its journal in dir, or creates them, and moves the journal's entries to raft-boltdb.
// Errors: ErrLogLost, ErrChecksum.
func openJournaledLog(dir string) (*journaledLog, error) {
	db, err := openLog(dir)
	if err != nil {
		return nil, err
	}
	j, err := journalOf(dir, db)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open journal of the Raft log: %w", err), db.Close())
	}
	moved := make(chan struct{})
	close(moved)
	l := &journaledLog{BoltStore: db, journal: j, moved: moved}
	if err := l.recover(); err != nil {
		return nil, errors.Join(fmt.Errorf("recover journal %s: %w", j.file.Name(), err), j.file.Close(), db.Close())
	}
	return l, nil
}

// journalOf opens db's journal, or creates one.
func journalOf(dir string, db *raftboltdb.BoltStore) (*journal, error) {
	salt, err := journalSalt(dir, db)
	if err != nil {
		return nil, err
	}
	j, err := openJournal(dir, salt)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: its journal is missing: %w", ErrLogLost, err)
	}
	return j, err
}

// journalSalt returns the salt of db's journal. If db has none, it creates a journal.
func journalSalt(dir string, db *raftboltdb.BoltStore) ([]byte, error) {
	sealed, err := db.Get([]byte(saltKey))
	if err == nil {
		return Unseal([]byte(saltKey), sealed)
	}
	if err.Error() != notFound {
		return nil, err
	}
	if err := checkUnused(dir); err != nil {
		return nil, err
	}
	salt := make([]byte, journalSaltBytes)
	_, _ = rand.Read(salt) // It does not fail.
	if err := createJournal(dir, salt); err != nil {
		return nil, err
	}
	return salt, db.Set([]byte(saltKey), Seal([]byte(saltKey), salt))
}

// checkUnused refuses a journal whose log is gone. One that was never used is left from a process that ended just after
// creating it.
func checkUnused(dir string) error {
	j, err := openJournal(dir, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = j.read()
	if err == nil && j.epoch > 0 {
		err = fmt.Errorf("%w: only its journal is left", ErrLogLost)
	}
	return errors.Join(err, j.file.Close())
}

// recover moves the journal's entries to raft-boltdb, which may have some of them already.
func (l *journaledLog) recover() error {
	entries, err := l.journal.read()
	if err != nil {
		return err
	}
	last, err := l.BoltStore.LastIndex()
	if err != nil {
		return err
	}
	if last < l.journal.base {
		return fmt.Errorf("%w: it ends at log index %d, and had reached %d according to its journal", ErrLogLost, last, l.journal.base)
	}
	for _, entry := range entries {
		if err := l.checkRecovered(entry, last); err != nil {
			return err
		}
		last = max(last, entry.Index)
	}
	for chunk := range slices.Chunk(entries, journalEntries) {
		if err := l.BoltStore.StoreLogs(chunk); err != nil {
			return err
		}
	}
	return l.journal.reset(last)
}

// checkRecovered makes sure that an entry of the journal fits a log that ends at log index last.
func (l *journaledLog) checkRecovered(entry *raft.Log, last uint64) error {
	// An empty log may begin anywhere, after a snapshot.
	if last > 0 && entry.Index > last+1 {
		return fmt.Errorf("%w: entries are missing between log index %d, where the log ends, and %d, where the journal goes on", ErrChecksum, last, entry.Index)
	}
	var known raft.Log
	err := l.BoltStore.GetLog(entry.Index, &known)
	if errors.Is(err, raft.ErrLogNotFound) {
		return nil
	}
	if err == nil && known.Term != entry.Term {
		err = fmt.Errorf("%w: at log index %d the journal has an entry of term %d, and the log one of term %d", ErrLogLost, entry.Index, entry.Term, known.Term)
	}
	return err
}

// StoreLog implements raft.LogStore.
func (l *journaledLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends one or more entries durably: all of them or, after a crash or an error, maybe none. The caller must not change them afterwards.
func (l *journaledLog) StoreLogs(entries []*raft.Log) error {
	return l.write(func() error { return l.store(entries) })
}

// write runs f unless an earlier write failed.
func (l *journaledLog) write(f func() error) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	select {
	case <-l.moved:
		l.failed = l.failed || l.moveErr != nil
	default: // await returns moveErr later
	}
	if l.failed {
		return errors.Join(errors.New("an earlier write failed"), l.moveErr)
	}
	err := f()
	l.failed = err != nil
	return err
}

func (l *journaledLog) store(entries []*raft.Log) error {
	l.journal.align()
	switch {
	case !follows(l.turn, entries):
		return fmt.Errorf("append at log index %d after %d", entries[0].Index, l.turn[len(l.turn)-1].Index)
	case recordBytes(entries) > journalAreaBytes-journalBlockBytes: // a turn may begin with an empty record
		if err := l.empty(nil); err != nil {
			return err
		}
		return l.BoltStore.StoreLogs(entries)
	case len(l.turn) > 0 && (len(l.turn)+len(entries) > journalEntries || !l.journal.fits(entries)):
		if err := l.begin(); err != nil {
			return err
		}
	}
	if err := l.journal.append(entries); err != nil {
		return err
	}
	l.mu.Lock()
	l.turn = append(l.turn, entries...)
	l.mu.Unlock()
	return nil
}

// follows reports whether entries continue those before them, if any, without a gap.
func follows(before, entries []*raft.Log) bool {
	next := entries[0].Index
	if n := len(before); n > 0 {
		next = before[n-1].Index + 1
	}
	for i, entry := range entries {
		if entry.Index != next+uint64(i) {
			return false
		}
	}
	return true
}

// begin begins the journal's next turn once raft-boltdb has the entries of the area to be overwritten, and starts to move those of the
// current turn.
func (l *journaledLog) begin() error {
	if err := l.await(); err != nil {
		return err
	}
	base, err := l.BoltStore.LastIndex()
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.before, l.turn = l.turn, nil
	l.mu.Unlock()
	l.journal.next(base)
	l.moved = make(chan struct{})
	go l.move(l.before, l.moved) // ends with the write; await waits for it
	return nil
}

// move writes a turn's entries to raft-boltdb.
func (l *journaledLog) move(entries []*raft.Log, moved chan struct{}) {
	defer close(moved)
	if l.moveErr = l.BoltStore.StoreLogs(entries); l.moveErr != nil {
		return
	}
	l.mu.Lock()
	l.before = nil
	l.mu.Unlock()
}

// await waits for move. l.writing is held.
func (l *journaledLog) await() error {
	<-l.moved
	if l.moveErr != nil {
		return fmt.Errorf("move journal to the log: %w", l.moveErr)
	}
	return nil
}

// empty moves all of the journal's entries to raft-boltdb. The caller will delete those after log index keep, or none if keep is
// nil. l.writing is held.
func (l *journaledLog) empty(keep *uint64) error {
	if err := l.await(); err != nil {
		return err
	}
	// No turn begins here, so that reset overwrites the older area first. A torn write over the newest turn would look like damage.
	if len(l.turn) > 0 {
		if err := l.BoltStore.StoreLogs(l.turn); err != nil {
			return fmt.Errorf("move journal to the log: %w", err)
		}
		l.mu.Lock()
		l.turn = nil
		l.mu.Unlock()
	}
	base, err := l.BoltStore.LastIndex()
	if err != nil {
		return err
	}
	if keep != nil {
		base = min(base, *keep)
	}
	return l.journal.reset(base)
}

// DeleteRange implements raft.LogStore.
func (l *journaledLog) DeleteRange(from, to uint64) error {
	return l.write(func() error {
		keep, err := l.endWithout(from, to)
		if err != nil {
			return err
		}
		stored, err := l.BoltStore.LastIndex()
		// The journal records where raft-boltdb ends, so it is reset if that changes.
		if err == nil && (keep != nil || l.journal.holds(to) || to >= stored) {
			err = l.empty(keep)
		}
		if err != nil {
			return err
		}
		return l.BoltStore.DeleteRange(from, to)
	})
}

// endWithout returns the last log index after the range is deleted, 0 if nothing is left, or nil if the log's end stays where
// it is.
func (l *journaledLog) endWithout(from, to uint64) (*uint64, error) {
	last, err := l.LastIndex()
	if err != nil || last == 0 || to < last {
		return nil, err
	}
	first, err := l.FirstIndex()
	keep := uint64(0)
	if from > first {
		keep = from - 1
	}
	return &keep, err
}

// GetLog implements raft.LogStore.
func (l *journaledLog) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	for _, entries := range [][]*raft.Log{l.turn, l.before} {
		if n := len(entries); n > 0 && entries[0].Index <= index && index <= entries[n-1].Index {
			*entry = *entries[index-entries[0].Index]
			l.mu.RUnlock()
			return nil
		}
	}
	l.mu.RUnlock()
	return l.BoltStore.GetLog(index, entry)
}

// FirstIndex implements raft.LogStore.
func (l *journaledLog) FirstIndex() (uint64, error) {
	// Entries that are not in raft-boltdb yet come after those that are.
	l.mu.RLock()
	defer l.mu.RUnlock()
	first, err := l.BoltStore.FirstIndex()
	if err != nil || first > 0 {
		return first, err
	}
	for _, entries := range [][]*raft.Log{l.before, l.turn} {
		if len(entries) > 0 {
			return entries[0].Index, nil
		}
	}
	return 0, nil
}

// LastIndex implements raft.LogStore.
func (l *journaledLog) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, entries := range [][]*raft.Log{l.turn, l.before} {
		if n := len(entries); n > 0 {
			return entries[n-1].Index, nil
		}
	}
	return l.BoltStore.LastIndex()
}

// Close moves the journal's entries to raft-boltdb, unless a write has failed, and closes both.
func (l *journaledLog) Close() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	var err error
	if !l.failed {
		err = l.empty(nil)
	}
	<-l.moved
	return errors.Join(err, l.journal.file.Close(), l.BoltStore.Close())
}
