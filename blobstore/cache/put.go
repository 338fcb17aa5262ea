package cache

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
)

// This file is for an owner that fetches blobs by itself, as an edge does: it puts pieces in, and reads only what is here.

// PieceBytes is the size of all pieces but a blob's last.
const PieceBytes = pieceBytes

var (
	// ErrHeld means that a piece is in the cache already, or is being written.
	ErrHeld = errors.New("the cache has the piece already")
	// ErrNoRoom means that the cache can't take a piece now.
	ErrNoRoom = errors.New("the cache is full of blobs that are kept warm, or its disk is full or failing")
)

// Put adds a blob's piece at an offset, and has write supply all its bytes. They can be read while they are
// written. Put evicts the least recently used pieces that are not pinned.
func (c *Cache) Put(digest string, size, offset uint64, write func(io.Writer) error) error {
	f, err := c.beginPut(digest, size, offset)
	if err != nil {
		return err
	}
	if err = f.disk(f.create); err == nil {
		if err = write(publisher{f}); err == nil && f.written < f.piece.size {
			err = errSize
		}
		if err == nil {
			err = f.disk(f.finish)
		}
		err = errors.Join(err, f.disk(f.file.Close))
	}
	f.end(err)
	return err
}

func (c *Cache) beginPut(digest string, size, offset uint64) (*fill, error) {
	if !isDigest(digest) || offset >= size || offset%c.pieceBytes != 0 {
		return nil, fmt.Errorf("%q of %d bytes has no piece at %d", digest, size, offset)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.blobs[digest]; b != nil && b.size != size {
		c.dropAll(b)
		return nil, errSize
	} else if b != nil && b.pieces[offset] != nil {
		return nil, ErrHeld
	}
	if c.paused || !c.evictUnpinned(min(c.pieceBytes, size-offset)) {
		return nil, ErrNoRoom
	}
	c.serial++
	c.fills++
	p := c.add(c.blobOf(digest, size), offset, c.serial)
	p.fill = &fill{cache: c, piece: p, done: make(chan struct{}), sums: newChecksums(p)}
	return p.fill, nil
}

// evictUnpinned makes room for so many bytes, and reports whether it could. The caller holds the lock.
func (c *Cache) evictUnpinned(size uint64) bool {
	for c.status.Bytes+size > c.status.LimitBytes {
		p := c.oldestUnpinned()
		if p == nil {
			return false
		}
		c.evict(p)
	}
	return true
}

// oldestUnpinned returns the least recently used piece that may be evicted, or nil. The caller holds the lock.
func (c *Cache) oldestUnpinned() *piece {
	for range c.idle.Len() {
		p := oldest(&c.idle)
		if !c.pinned[p.blob.digest] {
			return p
		}
		c.idle.MoveToBack(p.inCache)
	}
	return nil
}

// publisher writes a piece, and lets CopyHeld read its finished blocks.
type publisher struct{ *fill }

// Write implements io.Writer.
func (w publisher) Write(p []byte) (int, error) {
	n, err := w.fill.Write(p)
	if err != nil {
		return n, err
	}
	w.cache.mu.Lock()
	defer w.cache.mu.Unlock()
	if w.written < w.piece.size { // Whoever has read the last byte can rely on the piece being complete.
		w.readable = w.written - w.written%blockBytes
	}
	return n, nil
}

// held returns the piece with a blob's byte at an offset, and how many bytes can be read from there on. The caller
// holds the lock.
func (c *Cache) held(digest string, offset uint64) (*piece, uint64) {
	b, within := c.blobs[digest], offset%c.pieceBytes
	if b == nil || b.pieces[offset-within] == nil {
		return nil, 0
	}
	p := b.pieces[offset-within]
	end := p.size
	if p.fill != nil {
		end = p.fill.readable
	}
	return p, end - min(end, within)
}

// Holds reports whether a blob's byte at an offset can be read.
func (c *Cache) Holds(digest string, offset uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, bytes := c.held(digest, offset)
	return bytes > 0
}

// Hangs reports whether the piece with a blob's byte at an offset is being written to a disk that does not answer. If
// so, the cache takes no new pieces for a while.
func (c *Cache) Hangs(digest string, offset uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, _ := c.held(digest, offset)
	hangs := p != nil && p.fill != nil && p.fill.patience() <= 0
	c.paused = c.paused || hangs
	return hangs
}

// CopyHeld writes a blob's bytes from an offset on, at most so many and from one piece. It stops without an error where
// they are missing or damaged.
func (c *Cache) CopyHeld(w io.Writer, digest string, offset, most uint64) (copied uint64, err error) {
	c.mu.Lock()
	p, bytes := c.held(digest, offset)
	if bytes == 0 {
		c.mu.Unlock()
		return 0, nil
	}
	c.use(p)
	running := p.fill
	c.mu.Unlock()
	f, damage := c.openHeld(p, running)
	if damage == nil {
		defer f.file.Close()
	}
	from, length := offset-p.offset, min(bytes, most)
	for copied < length && damage == nil && err == nil {
		var n int64
		n, damage, err = f.copySome(w, from+copied, from+length)
		copied += uint64(n)
	}
	if isShortage(damage) {
		err = damage
	} else if damage != nil {
		c.dropDamaged(p, damage)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.release(p)
	return copied, err
}

// openHeld opens a piece's file. While that is being written, its checksums are only in memory.
func (c *Cache) openHeld(p *piece, running *fill) (*pieceFile, error) {
	if running == nil {
		return c.openFile(p)
	}
	file, err := os.Open(c.path(p))
	return &pieceFile{cache: c, piece: p, file: file, sums: running.sums}, err
}

// Held returns the size of a blob's complete pieces, and that of the blob. Both are 0 if nothing of it is here.
func (c *Cache) Held(digest string) (bytes, size uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.blobs[digest]; b != nil {
		return b.complete, b.size
	}
	return 0, 0
}

// FirstGap returns the offset of a blob's first piece that is not complete, or the blob's size if there is none.
func (c *Cache) FirstGap(digest string) (offset uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for b := c.blobs[digest]; b != nil && b.pieces[offset] != nil && b.pieces[offset].fill == nil; {
		offset += b.pieces[offset].size
	}
	return offset
}

// Check drops those of a blob's idle pieces whose files are missing or have another size. It reads no content.
func (c *Cache) Check(digest string) {
	var pieces []*piece
	c.mu.Lock()
	if b := c.blobs[digest]; b != nil {
		pieces = slices.DeleteFunc(slices.Collect(maps.Values(b.pieces)), func(p *piece) bool { return p.users > 0 })
	}
	c.mu.Unlock()
	for _, p := range pieces {
		if info, err := os.Stat(c.path(p)); err != nil || uint64(info.Size()) != fileBytes(p.size) {
			c.dropDamaged(p, cmp.Or(err, errSize))
		}
	}
}

// Digests returns the blobs of which anything is here.
func (c *Cache) Digests() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.blobs))
}

// Pin replaces the set of blobs that are not evicted for others. When the disk fills up, they give way last.
func (c *Cache) Pin(digests []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pinned = make(map[string]bool, len(digests))
	for _, digest := range digests {
		c.pinned[digest] = true
	}
}

// Unpinned returns how much of the cache's limit the pinned blobs leave.
func (c *Cache) Unpinned() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	room := c.status.LimitBytes
	for digest := range c.pinned {
		if b := c.blobs[digest]; b != nil {
			room -= min(room, b.bytes)
		}
	}
	return room
}

// Drop deletes a blob. Run deletes the files that are still being read.
func (c *Cache) Drop(digest string) {
	c.mu.Lock()
	if b := c.blobs[digest]; b != nil {
		c.dropAll(b)
	}
	c.mu.Unlock()
	c.emptyTrash()
}
