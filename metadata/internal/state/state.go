// Package state stores the replicated state on one node's disk: sorted records in buckets, with a checksum each and a hash of all. It
// knows neither commands nor what a record means, and it alone knows bbolt. DESIGN.md has its invariants and crash points.
package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"
)

// Errors after which the state can't be used. Package metadata describes them.
var (
	ErrCorrupt      = errors.New("state is corrupt")
	ErrLocked       = errors.New("state is in use by another process")
	ErrClosed       = errors.New("state machine is closed")
	ErrLevelUnknown = errors.New("state is of a newer release")
	// ErrDamaged is an ErrCorrupt that needs no further proof.
	ErrDamaged = fmt.Errorf("%w", ErrCorrupt)
)

// Config configures a DB.
type Config struct {
	// Dir is the folder of the database. It is created if missing.
	Dir    string
	Schema Schema
	// Fatal is called once if a read or a sync finds that the state is damaged. It may close the database, and it may be nil.
	Fatal func(error)
}

// DB is the state in a folder. Reads may run concurrently with everything.
type DB struct {
	// SyncAfter and SliceRecords are constants, except in tests.
	SyncAfter    time.Duration
	SliceRecords int

	cfg Config
	// lock is held for reading while a transaction is open, and for writing while the file is replaced or closed.
	lock sync.RWMutex
	file *bolt.DB // nil once closed
	// pending is what was written since the file's last commit.
	pending atomic.Pointer[pending]

	// writing is held while there is a Writer, or pending records are committed.
	writing sync.Mutex
	at      Position
	// syncTimer runs while records are pending.
	syncTimer *time.Timer

	backlogs backlogs
	// liveSize is the result of the last whole check; nil before the first.
	liveSize atomic.Pointer[liveSize]

	// failure is the first error after which the state may not be used. bbolt itself would carry on after a failed
	// fdatasync, with pages that the kernel has dropped.
	failure   atomic.Pointer[error]
	fatalOnce sync.Once
}

// Open opens the state in cfg.Dir, or creates an empty one. Errors: ErrLocked, ErrCorrupt, ErrLevelUnknown.
func Open(cfg Config) (*DB, error) {
	d := &DB{cfg: cfg, SyncAfter: syncAfter, SliceRecords: sliceRecords}
	d.backlogs.running = map[*backlog]struct{}{}
	if err := removeIncoming(cfg.Dir); err != nil {
		return nil, err
	}
	if err := removeAnchor(d.path()); err != nil {
		return nil, err
	}
	_, err := os.Stat(d.path())
	if errors.Is(err, fs.ErrNotExist) {
		err = createDatabase(cfg.Dir, cfg.Schema)
	}
	if err != nil {
		return nil, err
	}
	if d.file, err = openDatabase(d.path(), cfg.Schema); err != nil {
		return nil, err
	}
	err = d.file.Sync() // A process that was killed in a commit may have left it in the page cache.
	if err == nil {
		err = d.viewCurrent(func(v View) (err error) {
			d.at, err = v.Position()
			return err
		})
	}
	if err != nil {
		return nil, errors.Join(err, d.file.Close())
	}
	return d, nil
}

func (d *DB) path() string { return filepath.Join(d.cfg.Dir, stateFile) }

// IsSuspect reports whether err claims corruption without proof. A wrong checksum proves damage. A panic, or records that contradict
// each other, may just as well come from a bug, which all nodes share. Only a check of the whole state tells which it is.
func IsSuspect(err error) bool {
	return errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrClosed)
}

// View reads the current state. ErrDamaged is final, and is reported to Config.Fatal.
func (d *DB) View(read func(View) error) error {
	return d.runRead(ErrDamaged, func() error { return d.viewCurrent(read) })
}

// viewCurrent reads the file and the pending records. d.lock is held.
func (d *DB) viewCurrent(read func(View) error) error {
	return viewDatabase(d.file, &d.cfg.Schema, d.pending.Load(), read)
}

// runRead runs read while the file can't be replaced. An error of the kind final ends the database.
func (d *DB) runRead(final error, read func() error) (err error) {
	defer func() { // after the lock is released
		if errors.Is(err, final) {
			d.reportFatal(err)
		}
	}()
	d.lock.RLock()
	defer d.lock.RUnlock()
	if err := d.usable(); err != nil {
		return err
	}
	err = read()
	if errors.Is(err, final) {
		d.Fail(err)
	}
	return err
}

// Err returns an ErrClosed if the database is closed or has failed.
func (d *DB) Err() error {
	d.lock.RLock()
	defer d.lock.RUnlock()
	return d.usable()
}

// usable is Err while d.lock is held.
func (d *DB) usable() error {
	if failure := d.failure.Load(); failure != nil {
		return fmt.Errorf("%w: %w", ErrClosed, *failure)
	}
	if d.file == nil {
		return ErrClosed
	}
	return nil
}

// Fail ends all use of the database.
func (d *DB) Fail(err error) { d.failure.CompareAndSwap(nil, &err) }

// reportFatal stops the node after a final error whose caller would not. No lock is held.
func (d *DB) reportFatal(err error) {
	if err != nil && !errors.Is(err, ErrClosed) && d.cfg.Fatal != nil {
		d.fatalOnce.Do(func() { d.cfg.Fatal(err) })
	}
}

// Close waits for running reads, commits the pending records and closes the database. Closing again does nothing.
func (d *DB) Close() error {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.file == nil {
		return nil
	}
	var err error
	if d.failure.Load() == nil {
		err = d.commitPending()
	}
	d.setPending(nil)
	err = errors.Join(err, d.file.Close())
	d.file = nil
	if err != nil {
		return fmt.Errorf("close state: %w", err)
	}
	return nil
}
