package cache

// openRangePieces is how many pieces are kept from the start of a range that runs from within a blob to its end.
// containerd asks for each chunk in this way and hangs up when it has it. What was sent in vain is the next chunk.
const openRangePieces = 16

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
	if !r.request.Background {
		c.countRequest(pieceID{r.blob.digest, offset}, p)
	}
	if p == nil {
		return nil, nil
	}
	c.use(p)
	if next := offset + c.pieceBytes; next < r.end {
		c.admit(r, next, maxFillsAhead)
	}
	return p, p.fill
}

// countRequest raises the demand for a piece. p is nil if it passes the cache. The caller holds the lock.
func (c *Cache) countRequest(id pieceID, p *piece) {
	if p != nil {
		p.demand = p.demand.raised(c.now())
		return
	}
	c.status.Passed++
	earlier, _ := c.absent.Peek(id)
	c.absent.Add(id, earlier.raised(c.now()))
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
	earlier, _ := c.absent.Peek(id)
	awaiting := b.awaiting(offset, offset+size, r)
	claim := earlier.at(c.now()) + awaiting
	if r.expectsRequest(offset) {
		claim++
	}
	isWorthKeeping := r.request.Worthy || claim > 0 && !r.request.Background
	if !isWorthKeeping || !c.wear.permits(size, r.request.Background) || !c.makeRoom(b, size, claim, awaiting > 0) {
		return nil
	}
	c.countMiss(r)
	source := r.request.FillSource
	if source == nil {
		source = r.request.Source
	}
	p := c.beginFill(b, offset, source)
	c.wear.written += size
	return p
}

// expectsRequest reports whether the kind of this request foretells another one for the piece at an offset.
func (r *reader) expectsRequest(offset uint64) bool {
	if r.request.Background {
		return r.request.Worthy
	}
	isOpenRange := r.request.Offset > 0 && r.end == r.blob.size
	return isOpenRange && offset < r.request.Offset+openRangePieces*r.cache.pieceBytes
}

// awaiting counts the clients besides a reader that have yet to read bytes between two offsets, up to maxRequests. The
// caller holds the lock.
func (b *blob) awaiting(from, to uint64, besides *reader) (clients int) {
	for r := range b.readers {
		if r != besides && !r.request.Background && r.reached < to && from < r.end {
			clients++
		}
		if clients == maxRequests {
			break
		}
	}
	return clients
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
	c.readers--
	c.forgetIfEmpty(r.blob)
}
