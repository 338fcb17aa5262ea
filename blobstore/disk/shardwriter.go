package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// writeBehindBytes is how much of a shard is written before the kernel is told to start writing it to the disk. A writer waits for the run
// before the last one, so that at most two runs are left for the final fsync, however long the shard and however slow the disk.
const writeBehindBytes = 8 << 20

// cachedHeadBytes is how much of the start of a shard stays in the page cache, since most layers are small and many are pulled soon. The
// rest bypasses it or is dropped: it would evict what is read again and again, and new pages can be the dearest part of a push.
const cachedHeadBytes = 4 << 20

// pageBytes is the unit in which the kernel writes to disk, or a divisor of it.
const pageBytes = 4 << 10

// ShardWriter writes one shard to a temporary file, which gets the shard's name when all of it is durable. It is not safe for
// concurrent use. After an error only Abort may be called.
type ShardWriter struct {
	disk   *Disk
	header layout.ShardHeader
	// file is nil once the writer is closed.
	file *os.File
	// sums are the checksums of the finished cells; sum is that of the first inCell bytes of the current one.
	sums   []uint32
	sum    uint32
	inCell int
	// offset is the length of the file. The kernel has been told to write the part before started to the disk, and has written that before
	// settled.
	offset, started, settled int64
	// direct takes the bytes while it is not nil. A shard has one at most, and pastHead says that it had its chance.
	direct   *directWriter
	pastHead bool
	created  time.Time
	failed   bool
	// promised is what is left of its promise.
	promised int64
	// named is called when the shard is durable under its name; it may be nil.
	named func()
}

// Create begins a new shard. The caller must end it with Commit or Abort. Errors: ErrNoSpace if only the reserve is left, ErrBusy if too many
// shards are being written, ErrDisk if the disk fails or failed a moment ago, ErrInvalid, ErrClosed.
func (d *Disk) Create(header *proto.ShardHeader) (*ShardWriter, error) {
	h, err := layout.NewShardHeader(header)
	if err != nil {
		return nil, fmt.Errorf("create shard: %w", err)
	}
	if d.closed.Load() {
		return nil, fmt.Errorf("create shard %s: %w", h.ID, ErrClosed)
	}
	if err := d.restError(); err != nil {
		return nil, fmt.Errorf("create shard %s: %w", h.ID, err)
	}
	select {
	case d.writers <- struct{}{}:
	default:
		return nil, fmt.Errorf("create shard %s: %d shards are being written: %w", h.ID, cap(d.writers), ErrBusy)
	}
	d.nodeWriters.Add(1)
	w := &ShardWriter{disk: d, header: h, sum: h.CellSeed(0), created: time.Now()}
	if err := w.begin(); err != nil {
		w.Abort()
		return nil, fmt.Errorf("create shard %s: %w", h.ID, err)
	}
	return w, nil
}

// Disk returns the disk that takes the shard.
func (w *ShardWriter) Disk() *Disk { return w.disk }

// begin creates the temporary file.
func (w *ShardWriter) begin() error {
	if err := w.disk.RequireSpace(layout.FooterBytes); err != nil {
		return err
	}
	err := w.disk.inFolders(func() (err error) {
		w.file, err = w.disk.Calls.Create(filepath.Join(w.disk.dir, unfinishedFolder), w.header.ID.String()+".*")
		return err
	})
	if err != nil {
		return w.disk.fault(err)
	}
	return nil
}

// Write appends bytes to the shard's cells. Pieces need not end where cells end, and may be reused when Write returns. Errors:
// ErrNoSpace, ErrDisk, ErrInvalid.
func (w *ShardWriter) Write(pieces ...[]byte) error {
	return w.append(pieces, func() {
		for _, piece := range pieces {
			w.checksum(piece)
		}
	})
}

// WriteCells is Write for whole cells with known checksums, which it does not compute again. Only the last cell of the shard may be
// short.
func (w *ShardWriter) WriteCells(cells [][]byte, checksums []uint32) error {
	fits := len(cells) == len(checksums) && w.offset%int64(w.header.CellBytes) == 0
	for i, cell := range cells {
		fits = fits && (len(cell) == int(w.header.CellBytes) || i == len(cells)-1 && len(cell) < int(w.header.CellBytes))
	}
	if !fits {
		w.failed = true
		return fmt.Errorf("write shard %s: cells are incomplete: %w", w.header.ID, layout.ErrInvalid)
	}
	return w.append(cells, func() {
		w.sums = append(w.sums, checksums...)
		w.sum = w.header.CellSeed(uint32(len(w.sums)))
	})
}

// append writes pieces; checksum adds them to the checksums.
func (w *ShardWriter) append(pieces [][]byte, checksum func()) error {
	if err := w.appendPieces(pieces, checksum); err != nil {
		w.failed = true
		return fmt.Errorf("write shard %s: %w", w.header.ID, err)
	}
	return nil
}

func (w *ShardWriter) appendPieces(pieces [][]byte, checksum func()) error {
	if w.file == nil || w.failed {
		return fmt.Errorf("the writer is closed or has failed: %w", layout.ErrInvalid)
	}
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	if w.offset+int64(size) > layout.MaxShardCells*int64(w.header.CellBytes) {
		return fmt.Errorf("more than %d cells: %w", layout.MaxShardCells, layout.ErrInvalid)
	}
	if err := w.choosePath(); err != nil {
		return err
	}
	if err := w.disk.RequireSpace(size + w.unwritten()); err != nil {
		return err
	}
	checksum()
	if err := w.write(pieces...); err != nil || w.direct != nil {
		return err
	}
	return w.writeBehind()
}

// choosePath bypasses the page cache from the end of the shard's head, for as long as that pays off.
func (w *ShardWriter) choosePath() error {
	if w.direct != nil && !w.direct.paysOff(time.Since(w.created)) {
		return w.endDirect()
	}
	if w.pastHead || w.offset < w.disk.cachedHead || w.offset%directAlign != 0 {
		return nil
	}
	w.pastHead = true
	// The head gets its place on the disk first, so that the shard lies there in order.
	if err := w.disk.Calls.Writeback(w.file, 0, w.offset, false); err != nil {
		return w.disk.fault(err)
	}
	w.direct = newDirectWriter(w.disk, w.file, w.offset)
	return nil
}

// endDirect returns to the page cache.
func (w *ShardWriter) endDirect() error {
	direct := w.direct
	if direct == nil {
		return nil
	}
	w.direct = nil
	w.started, w.settled = direct.offset, direct.offset
	if err := direct.end(); err != nil {
		return w.disk.fault(err)
	}
	return nil
}

// unwritten returns the most bytes that the writer has taken, and that the file system may not count yet.
func (w *ShardWriter) unwritten() int {
	if w.direct == nil {
		return 0
	}
	return w.direct.filled + w.disk.directBlock
}

// checksum adds bytes to the checksums of their cells.
func (w *ShardWriter) checksum(piece []byte) {
	for len(piece) > 0 {
		n := min(len(piece), int(w.header.CellBytes)-w.inCell)
		w.sum = layout.AddToChecksum(w.sum, piece[:n])
		w.inCell += n
		piece = piece[n:]
		if w.inCell == int(w.header.CellBytes) {
			w.endCell()
		}
	}
}

func (w *ShardWriter) endCell() {
	w.sums = append(w.sums, w.sum)
	w.sum, w.inCell = w.header.CellSeed(uint32(len(w.sums))), 0
}

func (w *ShardWriter) write(pieces ...[]byte) (err error) {
	if w.direct != nil {
		err = w.direct.write(pieces)
	} else {
		err = w.disk.Calls.Write(w.file, pieces)
	}
	if err != nil {
		return w.disk.fault(err)
	}
	for _, piece := range pieces {
		w.offset += int64(len(piece))
		w.redeem(int64(len(piece)))
		w.disk.writing.Add(int64(len(piece)))
	}
	return nil
}

// writeBehind has the kernel write to the disk while the shard comes in. An error is final, like that of an fsync: see
// startWriteback.
func (w *ShardWriter) writeBehind() error {
	end := w.offset - w.offset%pageBytes // The next write changes the last page again.
	if end-w.started < w.disk.writeBehind {
		return nil
	}
	defer w.disk.load.begin(end - w.settled).end()
	if err := w.disk.Calls.Writeback(w.file, w.started, end-w.started, false); err != nil {
		return w.disk.fault(err)
	}
	if w.settled < w.started {
		if err := w.disk.Calls.Writeback(w.file, w.settled, w.started-w.settled, true); err != nil {
			return w.disk.fault(err)
		}
	}
	w.dropPages(w.settled, w.started)
	w.settled, w.started = w.started, end
	return nil
}

// dropPages takes bytes that are on the disk out of the page cache, except for the shard's head.
func (w *ShardWriter) dropPages(from, to int64) {
	if from = max(from, w.disk.cachedHead); from < to {
		dropFromCache(w.file, from, to-from)
	}
}

// Commit makes the shard durable under its name, replaces an older file of it, and returns the size of the new one. Errors: ErrChecksum if the
// bytes written don't match the trailer, ErrDisk, ErrNoSpace, ErrInvalid. A shard whose Commit failed does not count, even if its file
// exists: no record names it, and the sweep will delete it.
func (w *ShardWriter) Commit(trailer *proto.ShardTrailer) (fileBytes uint64, err error) {
	defer w.Abort()
	if err := w.commit(trailer); err != nil {
		return 0, fmt.Errorf("commit shard %s: %w", w.header.ID, err)
	}
	return uint64(w.offset), nil
}

// commit makes the content durable, then the name, then the folder. Tests simulate a power failure after each step (DESIGN.md, crash
// points).
func (w *ShardWriter) commit(trailer *proto.ShardTrailer) error {
	if w.file == nil || w.failed {
		return fmt.Errorf("the writer is closed or has failed: %w", layout.ErrInvalid)
	}
	if err := w.verify(trailer); err != nil {
		return err
	}
	if err := w.endDirect(); err != nil {
		return err
	}
	defer w.disk.load.begin(w.offset - w.settled).end()
	if err := w.write(layout.EncodeTrailer(w.header, trailer.GetExtentSize(), w.sums)); err != nil {
		return err
	}
	if w.pastHead {
		if err := w.file.Truncate(w.offset); err != nil { // That frees the blocks which were allocated ahead.
			return w.disk.fault(err)
		}
	}
	if err := w.disk.Calls.Sync(w.file); err != nil {
		return w.disk.fault(err)
	}
	w.dropPages(w.settled, w.offset-w.offset%pageBytes)
	unfinished := w.file.Name()
	err := w.file.Close()
	w.file = nil
	if err == nil {
		err = w.disk.name(unfinished, w.header.ID)
	}
	if err != nil {
		_ = w.disk.Calls.Remove(unfinished) // otherwise the next start deletes it
		return w.disk.fault(err)
	}
	w.disk.open.forget(w.header.ID)
	if err := w.disk.Calls.SyncDir(filepath.Dir(w.disk.path(w.header.ID))); err != nil {
		return w.disk.fault(err)
	}
	if err := w.disk.Retired(); err != nil {
		return err // repair takes the disk's shards for lost
	}
	if w.named != nil {
		w.named()
	}
	return nil
}

// verify compares what was written with the sender's trailer.
func (w *ShardWriter) verify(trailer *proto.ShardTrailer) error {
	if w.inCell > 0 {
		w.endCell()
	}
	l, err := w.header.Layout(trailer.GetExtentSize())
	if err != nil {
		return err
	}
	if w.offset != l.ShardBytes() {
		return fmt.Errorf("%d bytes instead of %d: %w", w.offset, l.ShardBytes(), layout.ErrChecksum)
	}
	if !slices.Equal(w.sums, trailer.GetCellChecksums()) {
		return fmt.Errorf("cells are not what the sender sent: %w", layout.ErrChecksum)
	}
	return nil
}

// Abort deletes the unfinished shard. It does nothing after Commit.
func (w *ShardWriter) Abort() {
	if w.disk == nil {
		return
	}
	if w.direct != nil {
		w.direct.stop()
		w.direct = nil
	}
	if w.file != nil {
		name := w.file.Name()
		_ = w.file.Close() // it is deleted
		_ = w.disk.Calls.Remove(name)
		w.file = nil
	}
	w.redeem(w.promised)
	w.disk.writing.Add(-w.offset)
	w.disk.nodeWriters.Add(-1)
	<-w.disk.writers
	w.disk = nil
}
