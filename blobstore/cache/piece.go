package cache

import (
	"container/list"
	"errors"
	"time"
)

// piece is a run of a blob's bytes in a file of its own.
type piece struct {
	blob *blob
	// offset and size say which bytes it has. serial makes its file's name unique, so that deleting a file late can't
	// delete a newer one.
	offset, size, serial uint64

	// The cache's lock guards what follows.

	// fill is nil once the file is complete.
	fill *fill
	// users counts its readers and its fill. Without any, it is in the idle lists of the cache and of its blob, since
	// the time used.
	users           int
	inCache, inBlob *list.Element
	used            time.Time
	demand          demand
	// checked is when the whole file was last known to be intact, and modified its time of modification then.
	checked, modified time.Time
	dropped           bool
}

// add adds a blob's piece at an offset, with the caller as its user. The caller holds the lock.
func (c *Cache) add(b *blob, offset, serial uint64) *piece {
	p := &piece{blob: b, offset: offset, size: min(c.pieceBytes, b.size-offset), serial: serial, users: 1}
	if len(b.pieces) == 0 {
		c.status.Blobs++
	}
	id := pieceID{b.digest, offset}
	p.demand, _ = c.absent.Peek(id)
	c.absent.Remove(id)
	c.pieces++
	b.pieces[offset] = p
	b.bytes += p.size
	c.status.Bytes += p.size
	return p
}

// use adds a user to a piece, which keeps it from being evicted. The caller holds the lock.
func (c *Cache) use(p *piece) {
	if p.users++; p.users == 1 {
		c.idle.Remove(p.inCache)
		p.blob.idle.Remove(p.inBlob)
		c.idleBytes -= p.size
	}
}

// release removes a user from a piece. A dropped piece takes space until its last user is done. The caller holds the
// lock.
func (c *Cache) release(p *piece) {
	switch p.users--; {
	case p.users > 0:
	case p.dropped:
		c.status.Bytes -= p.size
		c.trash = append(c.trash, p)
	default:
		p.inCache, p.inBlob, p.used = c.idle.PushBack(p), p.blob.idle.PushBack(p), c.now()
		c.idleBytes += p.size
	}
}

// drop takes a piece out of the index, so that it gets no new users. The caller holds the lock.
func (c *Cache) drop(p *piece) {
	if p.dropped {
		return
	}
	c.use(p)
	p.dropped = true
	c.release(p)
	b := p.blob
	if p.demand.requests > 0 {
		c.absent.Add(pieceID{b.digest, p.offset}, p.demand)
	}
	c.pieces--
	delete(b.pieces, p.offset)
	b.bytes -= p.size
	if p.fill == nil {
		b.complete -= p.size
	}
	if len(b.pieces) == 0 {
		c.status.Blobs--
	}
	c.forgetIfEmpty(b)
}

// dropAll drops all pieces of a blob. The caller holds the lock.
func (c *Cache) dropAll(b *blob) {
	for _, p := range b.pieces {
		c.drop(p)
	}
}

// dropDamaged drops a piece whose file can't be read or is corrupt. A file that hangs may be intact, and stays.
func (c *Cache) dropDamaged(p *piece, why error) {
	if errors.Is(why, errHangs) {
		return
	}
	c.mu.Lock()
	first := !p.dropped
	if first {
		c.drop(p)
		c.status.Rotten++
	}
	c.mu.Unlock()
	if first {
		c.cfg.Logger.Warn().Err(why).Str("blob", p.blob.digest).Uint64("offset", p.offset).Msg("dropped a damaged piece from the cache")
		c.awaitDisk(func() { c.unlink(c.path(p)) }, nil) // Otherwise the file goes with the trash.
	}
}

// markIntact records that a piece's file, last modified at a time, was found intact by a check that began at another.
func (c *Cache) markIntact(p *piece, modified, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.checked, p.modified = began, modified
}

// isTrusted reports whether the kernel may send a piece's file, last modified at a time, without another check.
func (c *Cache) isTrusted(p *piece, modified time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return modified.Equal(p.modified) && c.now().Sub(p.checked) < pieceTrust
}
