package cache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"
)

const (
	// maxFills bounds the running fills, including those that hang in a disk. From maxFillsAhead on, fills begin only
	// for pieces that a reader needs now.
	maxFills, maxFillsAhead = 64, 8
	// diskPatience is how long one disk operation of a fill may take before readers go on without it, since the disk may
	// hang. For the source they wait as long as it takes: reading it themselves would not be faster.
	diskPatience = 10 * time.Second
)

var errSize = errors.New("the blob's size differs from its record")

// fill writes one piece to its file. It belongs to no reader, so it runs at the pace of the source, and to its end
// whoever hangs up.
type fill struct {
	cache *Cache
	piece *piece
	// done is closed when the fill has ended. Then err is its error.
	done chan struct{}
	err  error
	// diskSince is when the current disk operation began; nil if there is none.
	diskSince atomic.Pointer[time.Time]
	// readable is how much CopyHeld may read already, with its checksums. The cache's lock guards it.
	readable uint64

	// Only the fill's goroutine uses these.
	file    *os.File
	sums    checksums
	written uint64
}

// beginFill adds a blob's piece at an offset, and begins to fetch it. The caller holds the lock.
func (c *Cache) beginFill(b *blob, offset uint64, source Source) *piece {
	c.serial++
	c.fills++
	p := c.add(b, offset, c.serial)
	f := &fill{cache: c, piece: p, done: make(chan struct{})}
	p.fill = f
	c.work.Go(func() { f.end(f.run(source)) })
	return p
}

// run writes the file. It is not synced: whatever a crash leaves of it fails its checksums.
func (f *fill) run(source Source) error {
	f.sums = newChecksums(f.piece)
	if err := f.disk(f.create); err != nil {
		return err
	}
	err := f.fetch(source)
	if err == nil {
		err = f.disk(f.finish)
	}
	return errors.Join(err, f.disk(f.file.Close))
}

func (f *fill) create() (err error) {
	f.cache.emptyTrash()
	if err := f.cache.cfg.RequireSpace(int(fileBytes(f.piece.size))); err != nil {
		return err
	}
	f.file, err = os.OpenFile(f.cache.path(f.piece), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	return err
}

func (f *fill) fetch(source Source) error {
	from, err := source(f.cache.ctx, f.piece.offset, f.piece.size)
	if err != nil {
		return err
	}
	defer from.Close()
	if _, err = io.Copy(f, from); err == nil && f.written < f.piece.size {
		err = fmt.Errorf("%d bytes of %d: %w", f.written, f.piece.size, errSize)
	}
	return err
}

// Write appends bytes of the piece.
func (f *fill) Write(p []byte) (n int, err error) {
	if f.written+uint64(len(p)) > f.piece.size {
		return 0, errSize
	}
	f.sums.add(f.written, p)
	f.written += uint64(len(p))
	err = f.disk(func() (err error) {
		n, err = f.file.Write(p)
		return err
	})
	return n, err
}

func (f *fill) finish() error {
	if _, err := f.file.Write(f.sums.raw); err != nil {
		return err
	}
	info, err := f.file.Stat()
	if err == nil {
		f.cache.markIntact(f.piece, info.ModTime(), f.cache.now())
	}
	return err
}

// disk runs an operation that a disk may refuse or hang in.
func (f *fill) disk(do func() error) error {
	f.diskSince.Store(new(time.Now()))
	defer f.diskSince.Store(nil)
	err := do()
	if err == nil {
		return nil
	}
	f.cache.pause()
	if f.cache.cfg.NoteFault != nil {
		f.cache.cfg.NoteFault(err)
	}
	return err
}

// end makes the piece complete or drops it, and wakes its readers.
func (f *fill) end(err error) {
	c, p := f.cache, f.piece
	stopped := err != nil && c.ctx.Err() != nil
	if err != nil && !stopped {
		c.cfg.Logger.Warn().Err(err).Str("blob", p.blob.digest).Uint64("offset", p.offset).Msg("cannot cache a piece")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case stopped, p.dropped:
		c.status.Abandoned++
		c.drop(p)
	case err != nil:
		c.status.Failed++
		c.drop(p)
	default:
		c.status.Fills++
		p.fill = nil
		p.blob.complete += p.size
	}
	c.release(p)
	c.fills--
	f.err = err
	close(f.done)
}

// patience returns how much longer the disk may take.
func (f *fill) patience() time.Duration {
	if since := f.diskSince.Load(); since != nil {
		return diskPatience - time.Since(*since)
	}
	return diskPatience
}

// await reports whether the file has become complete. It gives up when ctx ends or the disk hangs.
func (f *fill) await(ctx context.Context) bool {
	for {
		patience := f.patience()
		if patience <= 0 {
			f.cache.pause()
			return false
		}
		select {
		case <-f.done:
			return f.err == nil
		case <-ctx.Done():
			return false
		case <-time.After(patience):
		}
	}
}
