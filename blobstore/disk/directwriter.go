package disk

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/consensus/util/linux"
)

const (
	// directBlockBytes is the most that is written at once. With a quarter of it, direct writes cost almost as much as the page cache.
	directBlockBytes = 1 << 20
	// crowdWriters is how many shards a node may be writing for any to be written directly. Each of those holds up to two blocks, and
	// a crowd needs that memory for its stripes.
	crowdWriters = 16
	// A shard that has waited for its blocks during more than one in waitShare of its time is limited by the disk.
	waitShare = 4
	// runBytes are allocated at once. Direct writes get their blocks one by one, so shards that grow together would be interleaved.
	runBytes = 8 << 20
)

var directBlocks = sync.Pool{New: func() any { return new(alignedBytes(directBlockBytes)) }}

// directWriter appends to a file past the page cache (O_DIRECT), which saves the processor from providing and tracking a page for every
// 4 KiB. It fills one block while the one before is written. It is for one goroutine, and nothing else may write or close the file until
// end or stop has returned.
type directWriter struct {
	disk *Disk
	file *os.File
	// block has the bytes that follow offset, as many as filled.
	block  *[]byte
	offset int64
	filled int
	// allocated is the end of the last run. Only the write that is under way uses it.
	allocated int64
	// running gets the result of the write that is under way; nil if there is none.
	running chan error
	// waited is how long it has waited for such writes.
	waited time.Duration
	// refused is set once the file system has refused a direct write.
	refused atomic.Bool
}

// newDirectWriter continues a file at its end, which must be aligned. It returns nil in a crowd, or if the file system has no direct
// writes.
func newDirectWriter(d *Disk, file *os.File, end int64) *directWriter {
	if d.isCrowded() || beginDirect(file) != nil {
		return nil
	}
	return &directWriter{disk: d, file: file, offset: end, block: directBlocks.Get().(*[]byte)}
}

func (d *Disk) isCrowded() bool { return d.nodeWriters.Load() > crowdWriters }

// write takes over bytes. Its error may be that of earlier ones.
func (w *directWriter) write(pieces [][]byte) error {
	for _, piece := range pieces {
		for len(piece) > 0 {
			n := copy((*w.block)[w.filled:w.disk.directBlock], piece)
			w.filled += n
			piece = piece[n:]
			if w.filled < w.disk.directBlock {
				continue
			}
			if err := w.await(); err != nil {
				return err
			}
			w.startBlock()
		}
	}
	return nil
}

// startBlock begins to write the full block, and takes another.
func (w *directWriter) startBlock() {
	block, size, offset, done := w.block, w.filled, w.offset, make(chan error, 1)
	w.block = directBlocks.Get().(*[]byte)
	w.offset += int64(size)
	w.filled = 0
	w.running = done
	go func() { // ends when the disk answers
		err := w.writeBlock((*block)[:size], offset)
		directBlocks.Put(block)
		done <- err
	}()
}

func (w *directWriter) writeBlock(block []byte, offset int64) error {
	defer w.disk.load.begin(int64(len(block))).end()
	w.allocateRun(offset)
	err := w.disk.Calls.Write(w.file, [][]byte{block})
	if !errors.Is(err, syscall.EINVAL) {
		return err
	}
	// Some file systems refuse only now, and any refuses the unaligned rest of a write that came out short.
	w.refused.Store(true)
	if err := endDirect(w.file); err != nil {
		return err
	}
	if _, err := w.file.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	return w.disk.Calls.Write(w.file, [][]byte{block})
}

// allocateRun allocates the next run once a write has reached its offset, unless space is short.
func (w *directWriter) allocateRun(offset int64) {
	if offset < w.allocated {
		return
	}
	w.allocated = offset + runBytes
	if free, _, err := w.disk.room(); err == nil && free > crowdWriters*runBytes {
		_ = linux.Allocate(w.file, offset, runBytes) // The write does not depend on it.
	}
}

// await waits for the write that is under way, if there is one.
func (w *directWriter) await() error {
	if w.running == nil {
		return nil
	}
	began := time.Now()
	err := <-w.running
	w.running = nil
	w.waited += time.Since(began)
	return err
}

// paysOff reports whether to go on with a shard of that age. If the disk is the limit, the page cache is better: it writes long runs,
// where a spinning disk would seek between the blocks of different shards.
func (w *directWriter) paysOff(age time.Duration) bool {
	return !w.refused.Load() && !w.disk.isCrowded() && w.waited <= age/waitShare
}

// end writes what is left through the page cache, and leaves the file to do so from then on.
func (w *directWriter) end() error {
	defer w.stop()
	if err := w.await(); err != nil {
		return err
	}
	if err := endDirect(w.file); err != nil || w.filled == 0 {
		return err
	}
	return w.disk.Calls.Write(w.file, [][]byte{(*w.block)[:w.filled]})
}

// stop drops what is left. Call either it or end, once.
func (w *directWriter) stop() {
	if err := w.await(); err != nil {
		_ = w.disk.fault(err) // The file is given up, but the disk has to rest.
	}
	directBlocks.Put(w.block)
}
