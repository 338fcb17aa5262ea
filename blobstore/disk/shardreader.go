package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// ReadCells reads whole cells of a shard into buf. It returns the part of buf that they fill, and their stored checksums, which the caller must
// not change. The caller has to compare these with layout.CellChecksum: only the file's trailer is verified here.
// Errors: ErrShardUnknown, ErrChecksum (the file is damaged), ErrDisk, ErrBusy (too many open files), ErrClosed, and ErrInvalid (there are no
// such cells, buf is too small, or the file's format is unknown).
func (d *Disk) ReadCells(request *proto.ReadShardRequest, buf []byte) (checksums []uint32, data []byte, err error) {
	id, err := layout.NewShardID(request.GetExtentId(), request.GetShardNumber())
	if err != nil {
		return nil, nil, fmt.Errorf("read shard: %w", err)
	}
	shard, err := d.acquire(id)
	if err != nil {
		return nil, nil, fmt.Errorf("read shard %s: %w", id, err)
	}
	defer shard.Release()
	return shard.readCells(request, intoBuffer(buf))
}

// intoBuffer makes readCells read into buf.
func intoBuffer(buf []byte) func(size int) ([]byte, error) {
	return func(size int) ([]byte, error) {
		if size > len(buf) {
			return nil, fmt.Errorf("%d bytes don't fit into a buffer of %d: %w", size, len(buf), layout.ErrInvalid)
		}
		return buf[:size], nil
	}
}

// readCells reads cells into memory that room returns for their size.
func (s *OpenShard) readCells(request *proto.ReadShardRequest, room func(size int) ([]byte, error)) (checksums []uint32, data []byte, err error) {
	id := s.id
	first, cells := uint64(request.GetFirstCell()), uint64(request.GetCells())
	if cells == 0 || first+cells > uint64(len(s.checksums)) {
		return nil, nil, fmt.Errorf("read shard %s: cells %d to %d are not among its %d: %w", id, first, first+cells, len(s.checksums), layout.ErrInvalid)
	}
	data, err = room(s.Layout.CellsBytes(int(first), int(cells)))
	if err != nil {
		return nil, nil, fmt.Errorf("read shard %s: %w", id, err)
	}
	ahead := min(uint64(request.GetCellsAhead()), uint64(len(s.checksums))-first-cells)
	s.readAhead(int(first), int(cells), int(ahead))
	if err := s.Disk.read(s.file, data, s.Layout.CellOffset(int(first))); err != nil {
		s.Forget()
		return nil, nil, fmt.Errorf("read shard %s: %w", id, err)
	}
	return s.checksums[first : first+cells], data, nil
}

// acquire returns a shard's open file, which the caller must release.
func (d *Disk) acquire(id layout.ShardID) (*OpenShard, error) {
	if d.closed.Load() {
		return nil, ErrClosed
	}
	shard, generation := d.open.lookup(id)
	if shard != nil {
		return shard, nil
	}
	d.beforeLookup()
	shard, err := openShardFile(d.path(id), id)
	if err != nil {
		return nil, err
	}
	shard.Disk = d
	if d.failureError() != nil { // An open file would keep the disk from being unmounted.
		shard.users = 1
		return shard, nil
	}
	return d.open.keep(shard, generation), nil
}

// OpenShard is a shard's open file with the content of its trailer.
type OpenShard struct {
	Disk      *Disk
	id        layout.ShardID
	file      *os.File
	Layout    layout.Layout
	checksums []uint32
	// announcing has a token while a read-ahead waits for its turn.
	announcing chan struct{}
	// cold is set once announced cells were not in memory, since each such question costs a seek. That token guards it.
	cold bool
	// users counts the reads in progress, and one more while openShards keeps the shard. At 0 the file is closed. It is guarded by
	// openShards.mu.
	users int
}

// Release must be called after the last read.
func (s *OpenShard) Release() { s.Disk.open.release(s) }

// Forget closes the shard's file after the reads in progress, and makes the next read open the current one.
func (s *OpenShard) Forget() { s.Disk.open.forget(s.id) }

// close is called when nobody reads any more.
func (s *OpenShard) close() {
	_ = s.file.Close() // only read
}

// openShardFile opens a shard and checks its trailer and length.
func openShardFile(path string, id layout.ShardID) (*OpenShard, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, openFault(err)
	}
	shard := &OpenShard{id: id, file: file, announcing: make(chan struct{}, 1)}
	if shard.Layout, shard.checksums, err = readShardMeta(file, file, id); err != nil {
		_ = file.Close() // only read
		return nil, err
	}
	return shard, nil
}

// openFault classifies the error of opening a shard's file.
func openFault(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return ErrShardUnknown
	}
	return readFault(err)
}

// readShardMeta reads and checks a file's trailer, through content.
func readShardMeta(file *os.File, content io.ReaderAt, id layout.ShardID) (layout.Layout, []uint32, error) {
	info, err := file.Stat()
	if err != nil {
		return layout.Layout{}, nil, fmt.Errorf("%w: %w", ErrDisk, err)
	}
	return layout.ReadTrailer(id, info.Size(), func(b []byte, offset int64) error { return readFull(content, b, offset) })
}

// readFull fills buf. It fails with ErrChecksum if the file ends before.
func readFull(file io.ReaderAt, buf []byte, offset int64) error {
	n, err := file.ReadAt(buf, offset)
	switch {
	case n == len(buf):
		return nil
	case errors.Is(err, io.EOF):
		return fmt.Errorf("the file ends at byte %d: %w", offset+int64(n), layout.ErrChecksum)
	}
	return fmt.Errorf("%w: %w", ErrDisk, err)
}

// openShards keeps the files open that were read last: a transfer reads a shard in many small runs, and opening one costs two reads. Safe for
// concurrent use.
type openShards struct {
	limit int

	mu   sync.Mutex
	kept *simplelru.LRU[layout.ShardID, *OpenShard] // calls leave for each shard that it removes
	// generation counts the calls of forget. A file opened before such a call is not kept: the shard may have been replaced since.
	generation uint64
	// unused are closed by unlock.
	unused []*OpenShard
}

func newOpenShards(limit int) *openShards {
	// keep enforces the limit, since it may be 0, which NewLRU refuses.
	kept, err := simplelru.NewLRU(math.MaxInt, func(_ layout.ShardID, shard *OpenShard) { shard.leave() })
	if err != nil {
		panic(err) // Unreachable: the size is positive.
	}
	return &openShards{limit: limit, kept: kept}
}

// lookup returns the open shard, which the caller must release, or nil and the generation to pass to keep.
func (o *openShards) lookup(id layout.ShardID) (*OpenShard, uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	shard, ok := o.kept.Get(id)
	if !ok {
		return nil, o.generation
	}
	shard.users++
	return shard, o.generation
}

// keep adds a shard that was just opened. It returns the one to use and release, which is another one if another read was faster.
func (o *openShards) keep(shard *OpenShard, generation uint64) *OpenShard {
	o.mu.Lock()
	defer o.unlock()
	if earlier, ok := o.kept.Peek(shard.id); ok {
		o.unused = append(o.unused, shard)
		earlier.users++
		return earlier
	}
	shard.users = 1
	if generation != o.generation {
		return shard
	}
	shard.users++
	o.kept.Add(shard.id, shard)
	if o.kept.Len() > o.limit {
		o.kept.RemoveOldest()
	}
	return shard
}

// has reports whether the shard is open, which means that it was read lately.
func (o *openShards) has(id layout.ShardID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.kept.Contains(id)
}

// release ends a use of the shard.
func (o *openShards) release(shard *OpenShard) {
	o.mu.Lock()
	defer o.unlock()
	shard.leave()
}

// forget closes a shard's file after the reads in progress.
func (o *openShards) forget(id layout.ShardID) {
	o.mu.Lock()
	defer o.unlock()
	o.generation++
	o.kept.Remove(id)
}

// forgetAll closes the files of all shards after the reads in progress.
func (o *openShards) forgetAll() {
	o.mu.Lock()
	defer o.unlock()
	o.generation++
	o.kept.Purge()
}

// leave counts one user less. openShards.mu is held.
func (s *OpenShard) leave() {
	if s.users--; s.users == 0 {
		s.Disk.open.unused = append(s.Disk.open.unused, s)
	}
}

// unlock closes the unused files after it has released the lock, since that can hang, and readers of other disks take the lock too.
func (o *openShards) unlock() {
	unused := o.unused
	o.unused = nil
	o.mu.Unlock()
	for _, shard := range unused {
		shard.close()
	}
}
