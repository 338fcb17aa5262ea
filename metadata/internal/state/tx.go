package state

import (
	"bytes"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Tx is a write transaction. It maintains the checksums, the state hash, and what it takes to undo a refused command.
type Tx struct {
	// At is stored with the transaction. The caller sets its log index before it writes for an entry.
	At Position
	// Work grows by one for each write of a record, and by one for each KiB of it. It is the same on all nodes.
	Work int
	// Changed is called for each record that changes, if it is not nil.
	Changed func(b Bucket, key []byte, removed bool)

	db     *DB
	reader View
	// backlogs get each write. They are nil while no walk runs.
	backlogs *backlogs
	undo     []overwritten
}

// Reader returns a view that shows the transaction's writes, also the later ones.
func (t *Tx) Reader() View { return t.reader }

type overwritten struct {
	bucket Bucket
	key    []byte
	value  []byte
	found  bool
}

// PutValue adds or replaces a record.
func (t *Tx) PutValue(b Bucket, key, value []byte) error {
	old, found, err := t.reader.Value(b, key)
	if err != nil {
		return err
	}
	if found && bytes.Equal(old, value) {
		return nil
	}
	t.undo = append(t.undo, overwritten{b, key, old, found})
	t.Work += 1 + (len(old)+len(value))>>10
	var difference Hash
	if found {
		difference.remove(b, key, old)
	}
	difference.add(b, key, value)
	return t.change(b, key, Seal(b, key, value), difference)
}

// Remove deletes a record, if there is one.
func (t *Tx) Remove(b Bucket, key []byte) error {
	old, found, err := t.reader.Value(b, key)
	if err != nil || !found {
		return err
	}
	t.undo = append(t.undo, overwritten{b, key, old, true})
	t.Work += 1 + len(old)>>10
	var difference Hash
	difference.remove(b, key, old)
	return t.change(b, key, nil, difference)
}

// Savepoint sets the point to which RollBack returns.
func (t *Tx) Savepoint() { t.undo = t.undo[:0] }

// RollBack undoes what PutValue and Remove have written since the savepoint.
func (t *Tx) RollBack() error {
	steps := slices.Clone(t.undo) // The writes below add to t.undo.
	for _, step := range slices.Backward(steps) {
		var err error
		if step.found {
			err = t.PutValue(step.bucket, step.key, step.value)
		} else {
			err = t.Remove(step.bucket, step.key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// PutLocal adds or replaces a record in LocalBucket.
func (t *Tx) PutLocal(key string, value []byte) error {
	return t.write(LocalBucket, []byte(key), Seal(LocalBucket, []byte(key), value))
}

// RemoveLocal deletes a record in LocalBucket.
func (t *Tx) RemoveLocal(key string) error { return t.write(LocalBucket, []byte(key), nil) }

// BeginLevel creates the buckets of a level, and sets its format.
func (t *Tx) BeginLevel(level uint32) error {
	if err := t.WriteThrough(); err != nil { // New buckets can't be pending.
		return err
	}
	return t.db.cfg.Schema.beginLevel(t.reader.tx, level)
}

// change writes a record of the state, or deletes it if sealed is nil. It maintains the state hash and the backlogs.
func (t *Tx) change(b Bucket, key, sealed []byte, difference Hash) error {
	t.At.Hash.merge(difference)
	if t.Changed != nil {
		t.Changed(b, key, sealed == nil)
	}
	if t.backlogs != nil {
		record := &proto.StateRecord{Bucket: string(b), Key: bytes.Clone(key), Sealed: sealed}
		t.backlogs.add(recordWrite{t.At.LogIndex, record, difference})
	}
	return t.write(b, key, sealed)
}

// write keeps a record pending in memory, or puts it into the database after WriteThrough. Too many pending records
// cause a WriteThrough, except during a scan, whose cursor would not survive it.
func (t *Tx) write(b Bucket, key, sealed []byte) error {
	if t.reader.pending == nil {
		return t.db.cfg.Schema.writeRecord(t.reader.tx, b, key, sealed)
	}
	t.reader.pending.set(b, key, sealed)
	if t.reader.pending.work > maxPendingWork && t.reader.pending.scans == 0 {
		return t.WriteThrough()
	}
	return nil
}

// WriteThrough moves the pending records into the transaction, which then has to be committed. Later ones go there at once.
func (t *Tx) WriteThrough() error {
	if t.reader.pending == nil {
		return nil
	}
	err := t.reader.pending.writeTo(t.reader.tx, t.db.cfg.Schema)
	clear(t.reader.pending.buckets) // Copies of the view still point at these.
	t.reader.pending = nil
	return err
}
