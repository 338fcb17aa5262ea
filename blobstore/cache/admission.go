package cache

import "time"

const (
	// A piece that is requested twice within askWindow is kept. maxAsks bounds the pieces whose last request is
	// remembered; so many whole pieces are 128 GiB.
	askWindow = 10 * time.Minute
	maxAsks   = 1 << 15
	// openRangePieces is how many pieces are kept from the start of a range that runs from within a blob to its end.
	// containerd asks for each chunk in this way and hangs up when it has it. What was sent in vain is the next chunk.
	openRangePieces = 16
)

// pieceID names a piece, whether or not the cache has it.
type pieceID struct {
	digest string
	offset uint64
}

// acquire returns the piece at an offset with the reader as a new user, and its fill if that is still running. It
// returns nil if the reader has to ask the source. It also has the reader's next piece fetched meanwhile.
func (c *Cache) acquire(r *reader, offset uint64) (*piece, *fill) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.reached = r.position
	p := c.admit(r, offset, maxFills)
	if p == nil || p.fill != nil {
		c.countMiss(r)
	}
	if p == nil {
		c.status.Passed++
		c.asks.Add(pieceID{r.blob.digest, offset}, c.now())
		return nil, nil
	}
	c.use(p)
	if next := offset + c.pieceBytes; next < r.end {
		c.admit(r, next, maxFillsAhead)
	}
	return p, p.fill
}

// admit returns the piece at an offset. If there is none, it begins to fill one, provided that the piece is worth
// keeping, has room, and fewer than so many fills are running. The caller holds the lock.
func (c *Cache) admit(r *reader, offset uint64, fills int) *piece {
	if c.isBypassed() {
		return nil
	}
	b := r.blob
	if p := b.pieces[offset]; p != nil || c.paused || c.fills >= fills || c.ctx.Err() != nil {
		return p
	}
	size, id := min(c.pieceBytes, b.size-offset), pieceID{b.digest, offset}
	shared := b.isWanted(offset, offset+size, r)
	last, asked := c.asks.Peek(id)
	again := asked && c.now().Sub(last) < askWindow
	chunk := r.request.Offset > 0 && r.end == b.size && offset < r.request.Offset+openRangePieces*c.pieceBytes
	if !(r.request.Worthy || shared || again || chunk) || !c.makeRoom(b, size, shared) {
		return nil
	}
	c.countMiss(r)
	c.asks.Add(id, c.now())
	if r.request.FillSource != nil {
		return c.beginFill(b, offset, r.request.FillSource)
	}
	return c.beginFill(b, offset, r.request.Source)
}

// isWanted reports whether a reader besides one has yet to read bytes between two offsets. The caller holds the lock.
func (b *blob) isWanted(from, to uint64, besides *reader) bool {
	for r := range b.readers {
		if r != besides && r.reached < to && from < r.end {
			return true
		}
	}
	return false
}

// countMiss counts a request that needs the source, unless it was counted before. The caller holds the lock.
func (c *Cache) countMiss(r *reader) {
	switch {
	case r.counted:
	case r.joins:
		c.status.Joins++
	default:
		c.status.Misses++
	}
	r.counted = true
}

// leave forgets a reader. If it never needed the source, it was a hit.
func (c *Cache) leave(r *reader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !r.counted {
		c.status.Hits++
	}
	delete(r.blob.readers, r)
	c.forgetIfEmpty(r.blob)
}
