package state

import (
	"fmt"
	"time"

	bolt "go.etcd.io/bbolt"
)

// A batch of commands is durable in Raft's log before it gets here, so its records may stay pending for a while. A crash takes the
// state back to the last commit, and Raft applies the rest again (DESIGN.md, "Syncing").

// syncAfter is how soon pending records are committed.
const syncAfter = time.Second

// Sync makes durable what was written before the call. An error is final.
func (d *DB) Sync() error {
	d.lock.RLock()
	defer d.lock.RUnlock()
	if err := d.commitPending(); err != nil {
		return fmt.Errorf("sync state: %w", err)
	}
	return nil
}

// commitPending moves the pending records into the database, durably. An error is final. d.lock is held.
func (d *DB) commitPending() error {
	d.writing.Lock()
	defer d.writing.Unlock()
	p := d.pending.Load()
	if err := d.usable(); err != nil || p == nil {
		return err
	}
	if err := d.update(func(tx *bolt.Tx) error { return p.writeTo(tx, d.cfg.Schema) }); err != nil {
		d.Fail(err)
		return err
	}
	d.setPending(nil)
	return nil
}

// setPending publishes the pending records, and schedules their commit if they are the first since the last one. d.writing is held, or
// d.lock for writing.
func (d *DB) setPending(p *pending) {
	before := d.pending.Swap(p)
	switch {
	case p != nil && before == nil:
		d.syncTimer = time.AfterFunc(d.SyncAfter, func() { d.reportFatal(d.Sync()) })
	case p == nil && d.syncTimer != nil:
		d.syncTimer.Stop()
		d.syncTimer = nil
	}
}
