package state

import (
	"fmt"
	"time"

	bolt "go.etcd.io/bbolt"
)

// A commit of bbolt takes two syncs, which is too slow for each batch of commands. It is not needed either: a command
// is durable in Raft's log before it gets here. So its records stay pending in memory, and many commands share a
// commit.
//
// The invariant is that the file always has the whole state of one log index, together with that index, and that the
// log is not cut beyond it. Readers see the file and the pending records as one state. When a node commits makes no
// difference to its records or their hash.
//
//  1. Writer.Update runs commands on a new version of the pending records, adds their position, and rolls bbolt's
//     transaction back. setPending publishes that version, and starts a timer if nothing was pending before.
//  2. A reader loads one version and then begins its transaction (viewCurrent). If the file has taken those records in
//     between, it may have newer ones too, so the reader ignores its version (pending.over).
//  3. After syncAfter the timer calls Sync. Consensus does too, before it records a snapshot and cuts the log.
//     commitPending then writes all pending records in one synced transaction, and drops them from memory, as it does
//     for Close. Commands wait meanwhile, and reads go on.
//  4. Some transactions don't wait for the timer: Tx.WriteThrough moves the pending records into bbolt's transaction,
//     which Update then commits. That happens beyond maxPendingWork, when a level begins, and for commands that may
//     delete many records.
//
// A crash loses the pending records, and one during a commit leaves the file of that commit or of the one before. Raft
// then applies the rest again, so nothing that was acknowledged is lost, but what a command causes outside the state
// may happen twice. Open syncs the file first, since a killed process may have left its last commit in the page cache.
// A change of the leader plays no part, because only committed entries get here.
//
// A failed commit is final (Fail): the kernel reports a page that it could not write only once, so a second attempt
// could succeed without it.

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
