package metadata

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/anchor"
)

// A batch of commands is durable in Raft's log before it gets here, so the database does not sync each of its
// transactions. It is synced now and then, and a crash takes it back to the last sync (package anchor): Raft applies the rest
// again.

// syncAfter is how soon what was applied is synced.
const syncAfter = time.Second

// The anchor moves early when the database has grown by anchorGrowth since the last time, and before anything else is applied when it
// has grown by anchorGrowthMost: pages at the end of the file are not reused before it has moved.
const (
	anchorGrowth     = 4 << 20
	anchorGrowthMost = 64 << 20
)

// openAnchor opens the anchor of the database in dir, and takes the database back to it. Errors: ErrLocked, ErrCorrupt.
func openAnchor(dir string) (*anchor.Anchor, error) {
	a, err := anchor.Open(filepath.Join(dir, stateFile), lockTimeout)
	switch {
	case errors.Is(err, anchor.ErrLocked):
		return nil, fmt.Errorf("%w: %w", ErrLocked, err)
	case errors.Is(err, anchor.ErrCorrupt):
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	case err != nil:
		return nil, err
	}
	a.Limit = mapBytes - anchor.Margin
	return a, nil
}

// Sync makes durable what Applied covered when it was called. An error is final.
func (m *Machine) Sync() error { return m.sync(func() {}) }

// sync is Sync; begun is called before anything that is not covered can be applied.
func (m *Machine) sync(begun func()) error {
	m.lock.RLock()
	defer m.lock.RUnlock()
	if err := m.moveAnchor(begun); err != nil {
		return fmt.Errorf("sync state: %w", err)
	}
	return nil
}

// moveAnchor syncs the database and anchors it there. An error is final. m.lock is held.
func (m *Machine) moveAnchor(begun func()) error {
	m.syncing.Lock()
	defer m.syncing.Unlock()
	if err := m.usable(); err != nil {
		return err
	}
	begun()
	if err := m.pauseApply(m.commitPending); err != nil {
		return err
	}
	err := guard(func() error { return m.anchor.Move(m.db, m.pauseApply) })
	if err == nil {
		err = viewDatabase(m.db, func(v view) error {
			m.resident.limit(v)
			return nil
		})
	}
	if err != nil {
		m.fail(err)
	}
	return err
}

// dropAnchor leaves a database that has everything, on the disk and without an anchor. m.lock is held for writing.
func (m *Machine) dropAnchor() error {
	if err := m.commitPending(); err != nil {
		return err
	}
	return m.anchor.Drop(m.db)
}

// pauseApply runs f while nothing is applied. An error of f is final, and known before anything else is applied. Without
// one, pauseApply returns the machine's earlier failure, if any.
func (m *Machine) pauseApply(f func() error) error {
	m.applying.Lock()
	defer m.applying.Unlock()
	if err := f(); err != nil {
		m.fail(err)
		return err
	}
	return m.usable()
}

// beginWithFreeList opens a read transaction on a state with its free list, for a copy that another process is going to
// open. An error is final.
func (m *Machine) beginWithFreeList() (tx *bolt.Tx, err error) {
	err = m.pauseApply(func() error {
		if err = m.commitPending(); err == nil {
			tx, err = m.anchor.BeginWithFreeList(m.db)
		}
		return err
	})
	if err != nil && tx != nil {
		err = errors.Join(err, tx.Rollback())
	}
	return tx, err
}

// scheduleSync schedules the sync of what has been applied: after syncAfter, or at once if the database has grown by
// anchorGrowth. If syncing can't keep up, it waits for it. Only Apply calls it.
func (m *Machine) scheduleSync() error {
	m.applying.Lock()
	grown, large := int64(0), m.bytes > m.anchor.Limit
	if anchored, ok := m.anchor.Size(); ok {
		grown = m.bytes - anchored
	}
	m.applying.Unlock()
	if grown > anchorGrowthMost || grown > 0 && large {
		return m.moveAnchor(func() {})
	}
	if m.syncScheduled.CompareAndSwap(false, true) {
		m.syncTimer, m.syncHurried = time.AfterFunc(m.syncAfter, m.runScheduledSync), false
	}
	if grown > m.anchorGrowth && !m.syncHurried {
		m.syncHurried = true
		m.syncTimer.Reset(0)
	}
	return nil
}

// runScheduledSync is the scheduled sync.
func (m *Machine) runScheduledSync() {
	err := m.sync(func() { m.syncScheduled.Store(false) })
	if err != nil && !errors.Is(err, ErrClosed) && m.cfg.Fatal != nil {
		m.fatalOnce.Do(func() { m.cfg.Fatal(err) })
	}
}
