package state

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// A slice ends at the first of these bounds. The time counts where the disk is slow.
const (
	sliceRecords = 1024
	sliceBytes   = 256 << 10
	sliceTime    = 20 * time.Millisecond
)

// walk reads the whole state while it changes, in slices of one short transaction each. Checks, transfers, backups and compactions
// are walks.
//
// Each slice has the next records in order, and what was written meanwhile to the keys that the walk has passed. So after each
// slice, the slices together have exactly those records up to the walk's place that the state has in this transaction. At the end
// that is the state of one log index, and must have its hash.
type walk struct {
	db      *DB
	backlog *backlog
	// checksOnly leaves the next records out of the slices.
	checksOnly bool
	// restFactor is how many times as long as it has worked the walk rests; 0 for full speed.
	restFactor int

	// bucket and key are those of the last record that was read. Once the walk is complete, it has passed all keys.
	bucket   Bucket
	key      []byte
	complete bool
	// hash is that of the records up to there.
	hash Hash
	size liveSize
}

// BackgroundRest is the restFactor of a walk that leaves most of a processor, and of the disk, to clients.
const BackgroundRest = 2

// beginWalk returns a walk, which the caller must end.
func (d *DB) beginWalk() *walk {
	d.writing.Lock() // Each transaction is either visible by now, or will get into the backlog.
	defer d.writing.Unlock()
	return &walk{db: d, backlog: d.backlogs.open()}
}

func (w *walk) end() { w.db.backlogs.close(w.backlog) }

// run passes slices to take until the walk is complete. No transaction is open while take runs.
func (w *walk) run(ctx context.Context, take func(*proto.StateSlice) error) error {
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reading.Go(func() { readAhead(ctx, w.db.path(), w.restFactor) })
	pacer := loop.NewPacer(w.restFactor)
	for !w.complete {
		if err := pacer.Rest(ctx); err != nil {
			return err
		}
		if err := w.step(take); err != nil {
			return err
		}
	}
	return nil
}

// step passes one slice to take.
func (w *walk) step(take func(*proto.StateSlice) error) error {
	slice := &proto.StateSlice{}
	if err := w.db.runRead(ErrCorrupt, func() error { return w.read(slice) }); err != nil {
		return err
	}
	return take(slice)
}

// read fills a slice in one transaction. The database's lock is held. Error: ErrCorrupt.
func (w *walk) read(slice *proto.StateSlice) error {
	return w.db.viewCurrent(func(v View) error { return w.fill(v, slice) })
}

func (w *walk) fill(v View, slice *proto.StateSlice) error {
	at, err := v.Position()
	if err != nil {
		return err
	}
	if slice.Level, err = v.Level(); err != nil {
		return err
	}
	if err := w.readChanged(at.LogIndex, slice); err != nil {
		return err
	}
	if err := w.readNext(v, slice); err != nil || !w.complete {
		return err
	}
	slice.Position = at.sealed()
	outages, found, err := v.Value(LocalBucket, []byte(KeyOutages))
	if found {
		slice.NotedOutages = Seal(LocalBucket, []byte(KeyOutages), outages)
	}
	return errors.Join(err, at.checkHash(w.hash))
}

// readChanged adds what was written behind the walk, up to a log index.
func (w *walk) readChanged(logIndex uint64, slice *proto.StateSlice) error {
	writes, err := w.db.backlogs.take(w.backlog, logIndex)
	for _, write := range writes {
		if w.hasPassed(Bucket(write.record.GetBucket()), write.record.GetKey()) {
			w.hash.merge(write.difference)
			slice.Changed = append(slice.Changed, write.record)
		}
	}
	return err
}

func (w *walk) hasPassed(b Bucket, key []byte) bool {
	return w.complete || b < w.bucket || b == w.bucket && bytes.Compare(key, w.key) <= 0
}

// readNext adds the next records, and moves the walk behind them.
func (w *walk) readNext(v View, slice *proto.StateSlice) error {
	began, records, size := time.Now(), 0, 0
	full := false
	v.size = &w.size
	for _, b := range w.db.cfg.Schema.Buckets(slice.GetLevel()) {
		if w.complete || b < w.bucket {
			continue
		}
		if b > w.bucket {
			w.bucket, w.key = b, nil
		}
		err := v.Scan(b, Span{After: w.key}, func(key, value []byte) error {
			w.key = bytes.Clone(key)
			w.hash.add(b, key, value)
			if !w.checksOnly {
				slice.Next = append(slice.Next, &proto.StateRecord{Bucket: string(b), Key: w.key, Sealed: Seal(b, key, value)})
			}
			records++
			size += len(key) + len(value)
			full = records >= w.db.SliceRecords || size >= sliceBytes || time.Since(began) >= sliceTime
			if full {
				return ErrStop
			}
			return nil
		})
		if err != nil || full {
			return err
		}
	}
	w.complete = true
	return nil
}

// readAhead reads a file from its beginning to its end, so that the page cache has it. bbolt tells the kernel to read each
// page by itself, which is many times slower. Errors are left to those who need the pages.
func readAhead(ctx context.Context, path string, restFactor int) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close()
	buffer := make([]byte, copyBufferBytes)
	pacer := loop.NewPacer(restFactor)
	for err == nil && pacer.Rest(ctx) == nil {
		_, err = io.ReadFull(file, buffer)
	}
}

// Verify checks every record and the state hash. It rests restFactor times as long as it works. Error: ErrCorrupt.
func (d *DB) Verify(ctx context.Context, restFactor int) error {
	w := d.beginWalk()
	defer w.end()
	w.checksOnly, w.restFactor = true, restFactor
	before, fileBytes := d.liveSize.Load(), d.fileBytes()
	err := w.run(ctx, func(*proto.StateSlice) error { return nil })
	if errors.Is(err, errStateReplaced) {
		return nil // The new one was checked when it arrived.
	}
	if err != nil {
		return fmt.Errorf("verify state: %w", err)
	}
	w.size.fileBytes = fileBytes
	d.liveSize.CompareAndSwap(before, &w.size) // A compaction meanwhile knows better.
	return nil
}

// Verified reports whether the whole state has passed a check since it was opened.
func (d *DB) Verified() bool { return d.liveSize.Load() != nil }
