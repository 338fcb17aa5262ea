package blobstore

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/layout"
)

// span is a part of an extent that is fetched at once: cells of one stripe, or a run of whole stripes. All its shards
// have the same run of cells.
type span struct {
	// first is the first stripe's number.
	first, stripes int
	// firstShard and lastShard are the first and last of the wanted data shards.
	firstShard, lastShard int
	// skip is how many bytes of the first cell are not wanted, and bytes how many are wanted after them.
	skip, bytes int
}

// cutSpan returns what to fetch first of a range of the extent, which must not be empty. It covers about maxBytes, but
// at least one cell.
func cutSpan(l layout.Layout, offset, length uint64, maxBytes int) span {
	first := int(offset / uint64(l.StripeBytes()))
	r, cell := l.StripeRange(first, offset, length), l.CellBytes(first)
	if r.From > 0 || r.To < l.DataBytes(first) || r.To > maxBytes {
		cells := max(1, maxBytes/cell)
		last := min(r.LastShard, r.FirstShard+cells-1)
		return span{
			first: first, stripes: 1, firstShard: r.FirstShard, lastShard: last,
			skip: r.From - r.FirstShard*cell, bytes: min(r.To, (last+1)*cell) - r.From,
		}
	}
	whole := span{first: first, stripes: 1, firstShard: 0, lastShard: r.LastShard, bytes: r.To}
	for next := first + 1; next < l.Stripes(); next++ {
		bytes := whole.bytes + l.DataBytes(next)
		if uint64(bytes) > length || bytes > maxBytes || l.CellsBytes(first, whole.stripes+1) > layout.MaxReadBytes {
			break
		}
		whole.stripes, whole.bytes, whole.lastShard = whole.stripes+1, bytes, l.Data-1
	}
	return whole
}

// run returns the span's cells in one shard.
func (g *group) run(number int) layout.ShardRun {
	return layout.ShardRun{ExtentID: g.source.id, Layout: g.source.layout, Number: number, First: g.first, Cells: g.stripes, Ahead: g.stripesAhead}
}

// group is a span that is fetched for a reader.
type group struct {
	span
	store  *Store
	source *extentSource
	// offset is that of the first byte in the extent.
	offset uint64
	// stripesAhead is how many stripes after the span its holders should read ahead.
	stripesAhead int
	// memory is for the wanted shards, from the fetch on; kept has the other memory that pieces refer to.
	memory *readMemory
	kept   []*readMemory
	// overdrawn is set if the budget had no memory for the group. Its bytes then wait in spilled, if the disk allows.
	overdrawn bool
	spilled   *spill

	// done is closed when the fetch has ended. Then err is its error, and pieces are the wanted bytes that have not
	// been consumed yet.
	done   chan struct{}
	err    error
	pieces [][]byte
}

// newGroup takes the next group from a part. Without memory for it, it returns nil, unless must is set: then the group
// is at most a stripe, outside of the budget.
func (s *Store) newGroup(p *part, must bool) *group {
	l := p.layout
	if p.source == nil {
		p.source = s.newExtentSource(p.extent, l)
	}
	sp := cutSpan(l, p.offset, p.length, s.groupBytes(l, p.source.roundTrip))
	memory := s.tryReadMemory(sp.memoryBytes(l))
	if memory == nil && !must {
		return nil
	}
	if memory == nil { // fetch will overdraw it.
		sp = cutSpan(l, p.offset, p.length, s.overdraftBytes(l))
	}
	g := &group{span: sp, store: s, source: p.source, offset: p.offset, memory: memory, overdrawn: memory == nil, done: make(chan struct{})}
	g.stripesAhead = p.announce(sp)
	p.offset += uint64(sp.bytes)
	p.length -= uint64(sp.bytes)
	return g
}

// announce returns how many stripes after the part's next span the holders should read ahead. That is 0 while an earlier announcement
// covers the span, and never more than the part has.
func (p *part) announce(sp span) (stripes int) {
	end := sp.first + sp.stripes
	if end <= p.announced || sp.firstShard > 0 { // A span within a stripe does not go to all holders.
		return 0
	}
	whole := int((p.offset + p.length) / uint64(p.layout.StripeBytes()))
	if p.offset+p.length == p.extent.GetSize() {
		whole = p.layout.Stripes()
	}
	p.announced = min(whole, sp.first+layout.ReadAheadBytes/p.layout.Cell)
	return max(0, p.announced-end)
}

func (sp span) memoryBytes(l layout.Layout) int {
	return (sp.lastShard - sp.firstShard + 1) * l.CellsBytes(sp.first, sp.stripes)
}

// room returns the place in the group's memory for the run of a wanted shard.
func (g *group) room(number int) []byte {
	size := g.run(number).Bytes()
	return g.memory.buf.Data[(number-g.firstShard)*size:][:size]
}

// readerBytes returns each reader's share of the budget.
func (s *Store) readerBytes() int64 {
	return s.cfg.BufferBytes / readersShare / max(1, s.readers.Load())
}

// groupBytes returns how much a reader should fetch at once so that there is memory for all readers. It is at least a stripe:
// with less, this node's parity is of no use, and a missing cell costs k others.
//
// Groups of several stripes take at most half of that memory, and come in few sizes: the pool keeps idle buffers of each
// size, and these add up while the number of readers changes.
func (s *Store) groupBytes(l layout.Layout, roundTrip time.Duration) int {
	each := s.readerBytes() / (1 + groupsAhead)
	if roundTrip < groupTime {
		each /= nearShare
	}
	half := 1 << bits.Len64(uint64(each/4)) // rounded down to a power of two
	return min(maxGroupBytes, max(half, l.StripeBytes()))
}

// arrange sets pieces to the wanted bytes in the runs of the wanted shards.
func (g *group) arrange(shards [][]byte) {
	skip, left := g.skip, g.bytes
	for i := range g.stripes {
		for number := g.firstShard; number <= g.lastShard && left > 0; number++ {
			piece := g.run(number).Cell(shards[number], i)[skip:]
			piece = piece[:min(left, len(piece))]
			g.pieces = append(g.pieces, piece)
			skip, left = 0, left-len(piece)
		}
	}
}

// consume drops the first n bytes, which must be in one piece.
func (g *group) consume(n int) {
	if n < len(g.pieces[0]) {
		g.pieces[0] = g.pieces[0][n:]
		return
	}
	g.pieces = g.pieces[1:]
}

// exhausted reports whether the group was fetched and consumed.
func (g *group) exhausted() bool {
	select {
	case <-g.done:
		return g.err == nil && len(g.pieces) == 0 && g.spilled.isEmpty()
	default:
		return false
	}
}

// release returns the group's memory once it is done.
func (g *group) release() {
	g.pieces = nil
	g.spilled.close()
	if g.memory != nil {
		g.memory.release()
		g.memory = nil
	}
	for _, memory := range g.kept {
		memory.release()
	}
	g.kept = nil
}

// readMemory is memory that reads fill for a group. Reads may finish late, so references are counted, and the memory is
// returned with the last one.
type readMemory struct {
	buf  *buffer.Buffer
	refs atomic.Int32
	// tainted is set if a disk that hangs may write to the memory at any later time.
	tainted atomic.Bool
	// counted is what to subtract from Store.reading then.
	counted int64
	store   *Store
}

// tryReadMemory returns memory from the readers' share of the budget, or nil.
func (s *Store) tryReadMemory(bytes int) *readMemory {
	counted := int64(bytes)
	if s.reading.Add(counted) > s.cfg.BufferBytes/readersShare {
		s.reading.Add(-counted)
		return nil
	}
	buf := s.buffers.TryAcquire(bytes)
	if buf == nil {
		s.reading.Add(-counted)
		return nil
	}
	return s.newReadMemory(buf, counted)
}

// overdrawReadMemory returns memory outside of the budget.
func (s *Store) overdrawReadMemory(bytes int) *readMemory {
	return s.newReadMemory(s.buffers.Overdraw(bytes), 0)
}

func (s *Store) newReadMemory(buf *buffer.Buffer, counted int64) *readMemory {
	m := &readMemory{buf: buf, counted: counted, store: s}
	m.refs.Store(1)
	return m
}

func (m *readMemory) retain() { m.refs.Add(1) }

func (m *readMemory) release() {
	if m.refs.Add(-1) > 0 {
		return
	}
	if m.tainted.Load() {
		m.buf.Forfeit()
	} else {
		m.buf.Release()
	}
	m.store.reading.Add(-m.counted)
}
