package state

import (
	"errors"

	bolt "go.etcd.io/bbolt"
)

// Writer is the database while nobody else can write, commit or replace it. Its holder must not call the methods of DB.
type Writer struct {
	db *DB
	// pendingBefore and atBefore are what TakeBack returns to.
	pendingBefore *pending
	atBefore      Position
}

// UndoneError is the failure of a transaction that has left no trace, and that a bug may have caused.
type UndoneError struct{ Cause error }

func (e UndoneError) Error() string { return e.Cause.Error() }

// IsUndone reports whether err is an UndoneError.
func IsUndone(err error) bool { return errors.As(err, new(UndoneError)) }

// Write calls work with the only Writer. Every error of work but an UndoneError is final.
func (d *DB) Write(work func(Writer) error) error {
	d.lock.RLock()
	defer d.lock.RUnlock()
	d.writing.Lock()
	defer d.writing.Unlock()
	if err := d.usable(); err != nil {
		return err
	}
	err := work(d.writer())
	if IsUndone(err) {
		d.backlogs.fail(ErrWritesUndone)
	} else if err != nil {
		d.Fail(err) // before the lock is released, so that no commit follows a failed one
	}
	return err
}

func (d *DB) writer() Writer { return Writer{db: d, pendingBefore: d.pending.Load(), atBefore: d.at} }

// errAllPending ends a transaction of bbolt without a commit.
var errAllPending = errors.New("all records are pending")

// Update runs a transaction, and shows its records to readers. After an error of write, nothing has changed.
func (w Writer) Update(write func(*Tx) error) error {
	d := w.db
	t := &Tx{At: d.at, db: d, backlogs: d.backlogs.ifAny()}
	err := d.update(func(tx *bolt.Tx) error {
		t.reader = View{tx: tx, pending: d.pending.Load().next(), finders: map[Bucket]*bolt.Cursor{}}
		if err := write(t); err != nil {
			return err
		}
		err := t.PutLocal(keyPosition, t.At.encode())
		if err == nil && t.reader.pending != nil {
			return errAllPending
		}
		return err
	})
	if err != nil && !errors.Is(err, errAllPending) {
		return err
	}
	d.at = t.At
	d.setPending(t.reader.pending)
	return nil
}

func (d *DB) update(write func(*bolt.Tx) error) error {
	return Guard(func() error { return d.file.Update(write) })
}

// TakeBack undoes the writer's one Update, and reports false if that is committed already.
func (w Writer) TakeBack() bool {
	if w.db.pending.Load() == nil {
		return false
	}
	w.db.backlogs.fail(ErrWritesUndone) // A walk may have seen the records, and must not see them go.
	w.db.at = w.atBefore
	w.db.setPending(w.pendingBefore)
	return true
}

// View reads the current state.
func (w Writer) View(read func(View) error) error { return w.db.viewCurrent(read) }
