package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/util/durable"
)

// logFile holds the log, the term and the vote. logTemp is its name while it is created.
const (
	logFile = "raft.db"
	logTemp = "raft.db.new"
)

const (
	// logLockTimeout is how long to wait for another process to close the log.
	logLockTimeout = time.Second
	// logMmapBytes is mapped from the start, so that a new log does not have to wait for readers each time it doubles. It
	// only costs address space.
	logMmapBytes = 64 << 20
	// logCacheEntries are kept in memory, for the state machine and for followers that keep up.
	logCacheEntries = 256
)

// Package consensus exports these errors, and says what they mean.
var (
	ErrLogLost         = errors.New("the Raft log is lost")
	ErrStateBehind     = errors.New("the state is behind the Raft log")
	ErrChecksum        = errors.New("checksum mismatch")
	ErrLogWriteTimeout = errors.New("write to the Raft log timed out")
)

// Config has the settings of consensus.Config that concern the log.
type Config struct {
	Dir          string
	WriteTimeout time.Duration
	WholeBlocks  func() bool
	// Leftovers are the caller's temporary files in Dir, which Open deletes with its own.
	Leftovers []string
	// Wrap, if not nil, lets tests put a failing disk below the log.
	Wrap func(Disk) Disk
}

// Open opens the log, and brings it in line with the snapshot record and with a state that has reached the log index applied.
func Open(cfg Config, applied uint64, life *life.Life) (s *Store, err error) {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create folder of the Raft log: %w", err)
	}
	if err := durable.SyncFolder(filepath.Dir(cfg.Dir)); err != nil {
		return nil, fmt.Errorf("create folder of the Raft log: %w", err)
	}
	for _, leftover := range append([]string{recordTemp, logTemp, journalTemp, installingFile + durable.NewSuffix}, cfg.Leftovers...) {
		if err := os.Remove(filepath.Join(cfg.Dir, leftover)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("delete a leftover of the last run: %w", err)
		}
	}
	db, err := openJournaledLog(cfg.Dir)
	if err != nil {
		return nil, err
	}
	db.journal.wholeBlocks = cfg.WholeBlocks
	defer func() {
		if err != nil {
			err = errors.Join(err, db.Close())
		}
	}()
	d := &disk{Disk: db, timeout: cfg.WriteTimeout, life: life, syncs: &db.journal.syncs}
	if cfg.Wrap != nil {
		d.Disk = cfg.Wrap(db)
	}
	s = &Store{dir: cfg.Dir, disk: d, Stable: &StableStore{disk: d}, Syncs: d.syncs}
	if s.Cache, err = raft.NewLogCache(logCacheEntries, s); err != nil {
		return nil, fmt.Errorf("make log cache: %w", err)
	}
	r, err := loadRecord(cfg.Dir)
	if err != nil {
		return nil, err
	}
	s.record.Store(r)
	// Reading damaged data ends the goroutine (life.Fail), so this runs on one of its own.
	if err := life.Try(func() error { return s.check(applied) }); err != nil {
		return nil, err
	}
	if err := life.Try(func() error { return s.checkEnd(applied) }); err != nil {
		return nil, err
	}
	return s, nil
}

// openLog opens the log's file. A new one is created under another name first: bbolt does not survive a power failure while it
// writes the first pages.
func openLog(dir string) (*raftboltdb.BoltStore, error) {
	path, temp := filepath.Join(dir, logFile), filepath.Join(dir, logTemp)
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		db, err := openBolt(temp)
		if err != nil {
			return nil, err
		}
		if err := errors.Join(db.Sync(), db.Close()); err != nil {
			return nil, fmt.Errorf("create Raft log %s: %w", temp, err)
		}
		if err := os.Rename(temp, path); err != nil {
			return nil, fmt.Errorf("create Raft log: %w", err)
		}
		if err := durable.SyncFolder(dir); err != nil {
			return nil, fmt.Errorf("create Raft log: %w", err)
		}
	} else if err != nil {
		return nil, fmt.Errorf("open Raft log: %w", err)
	} else if info.Size() == 0 {
		return nil, fmt.Errorf("%w: %s is empty", ErrLogLost, path)
	} else if err := checkLog(path); err != nil {
		return nil, err
	}
	return openBolt(path)
}

// checkLog checks the length and the pages of the log's file. bbolt maps the file, and on damaged pages the process would die on
// a goroutine of bbolt's own.
func checkLog(path string) (err error) {
	defer damaged(path, &err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: logLockTimeout, ReadOnly: true})
	if err != nil {
		return logError(path, err)
	}
	info, err := os.Stat(path)
	if err == nil {
		err = db.View(func(tx *bbolt.Tx) error {
			if info.Size() < tx.Size() {
				return fmt.Errorf("file is damaged: it has %d bytes, not the %d that its root page says", info.Size(), tx.Size())
			}
			return checkPages(path, db, tx)
		})
	}
	if err := errors.Join(err, db.Close()); err != nil {
		return logError(path, err)
	}
	return nil
}

// damaged turns a panic into an error: bbolt panics on some damaged files.
func damaged(path string, err *error) {
	if p := recover(); p != nil {
		*err = logError(path, fmt.Errorf("file is damaged: %v", p))
	}
}

func logError(path string, err error) error {
	if errors.Is(err, berrors.ErrTimeout) {
		return fmt.Errorf("open Raft log %s: another process has it open", path)
	}
	if _, ofSystem := errors.AsType[syscall.Errno](err); !ofSystem {
		err = fmt.Errorf("%w: %w", err, ErrLogLost)
	}
	return fmt.Errorf("open Raft log %s: %w", path, err)
}

func openBolt(path string) (db *raftboltdb.BoltStore, err error) {
	defer damaged(path, &err)
	db, err = raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout: logLockTimeout,
			// The list of free pages is rebuilt at every start. Writing it with every append would take four times as long as
			// the append itself once the log has been truncated. This is as safe, unlike NoSync.
			NoFreelistSync:  true,
			FreelistType:    bbolt.FreelistMapType,
			InitialMmapSize: logMmapBytes,
		},
	})
	if err != nil {
		return nil, logError(path, err)
	}
	return db, nil
}

// check compares log, snapshot record and state, and refuses combinations that no crash can leave behind.
func (s *Store) check(applied uint64) error {
	first, last, err := s.bounds()
	if err != nil {
		return fmt.Errorf("read Raft log: %w", err)
	}
	term, err := s.Stable.Term()
	if err != nil {
		return err
	}
	s.HasState = last > 0 || term > 0
	switch r := s.record.Load(); {
	case !s.HasState && r != nil:
		return fmt.Errorf("%w: it had reached log index %d according to the snapshot record", ErrLogLost, r.Index)
	case !s.HasState && applied > 0:
		return fmt.Errorf("%w: the state had reached log index %d", ErrLogLost, applied)
	case r == nil && first > 1:
		return fmt.Errorf("%w: it begins at log index %d, and there is no snapshot record for what came before", ErrLogLost, first)
	case r == nil:
		return nil
	case applied < r.Index:
		return fmt.Errorf("%w: it is at log index %d, and the log no longer has the entries up to %d", ErrStateBehind, applied, r.Index)
	case first > r.Index+1:
		return fmt.Errorf("%w: it begins at log index %d, and the snapshot record ends at %d", ErrLogLost, first, r.Index)
	case last < r.Index && r.Installed:
		return s.Cache.DeleteRange(first, last) // The process ended before it had deleted the log that the snapshot replaced.
	case last < r.Index:
		return fmt.Errorf("%w: it ends at log index %d, before its own snapshot at %d", ErrLogLost, last, r.Index)
	case first > r.Index:
		return nil
	default:
		return s.checkRecordTerm(r, first, last)
	}
}

// checkEnd refuses a log that ends before the state. If the newest root page is damaged, bbolt uses the one before, which undoes one
// write: entries that this node has acknowledged, or a vote.
func (s *Store) checkEnd(applied uint64) error {
	last, err := s.LastIndex() // After check, the log is empty or reaches the record.
	if err != nil {
		return fmt.Errorf("read Raft log: %w", err)
	}
	if applied <= last {
		return EndInstall(s.dir)
	}
	_, err = os.Stat(filepath.Join(s.dir, installingFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: it ends at log index %d, before the state at %d", ErrLogLost, last, applied)
	}
	return err
}

// checkRecordTerm compares the record with its entry in the log. A log with another term there is deleted if an installed snapshot
// has replaced it, and refused otherwise.
func (s *Store) checkRecordTerm(r *Record, first, last uint64) error {
	var entry raft.Log
	if err := s.GetLog(r.Index, &entry); err != nil {
		return fmt.Errorf("read entry of the snapshot record: %w", err)
	}
	if entry.Term != r.Term && r.Installed {
		return s.Cache.DeleteRange(first, last)
	}
	if entry.Term != r.Term {
		return fmt.Errorf("%w: its entry at log index %d has term %d, and its own snapshot says %d",
			ErrLogLost, entry.Index, entry.Term, r.Term)
	}
	return nil
}
