package blobstore

import (
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/layout"
)

// stripe is the memory of one stripe on its way from the client to the holders.
//
// The bytes are copied once, from the client's connection into buf. The hash, the erasure code, the disk and the links
// then all use them in place. So references are counted: everybody who still needs the stripe holds one, and the last
// to release it returns the memory.
type stripe struct {
	buf *buffer.Buffer
	// filled is how many bytes of data are in buf, from its start.
	filled int
	// acquired is when the memory was acquired.
	acquired time.Time
	// room is the semaphore that bounds the transfer's stripes in flight. The last release frees this stripe's slot.
	room chan struct{}
	refs atomic.Int32
	// tainted is set if a hanging call may go on reading the memory forever.
	tainted atomic.Bool
}

// newStripe returns a stripe with one reference, which the caller holds.
func newStripe(buf *buffer.Buffer, room chan struct{}) *stripe {
	st := &stripe{buf: buf, acquired: time.Now(), room: room}
	st.refs.Store(1)
	return st
}

// stripeMemory returns how many bytes a stripe of a layout needs. In a mirrored layout, all shards share the bytes of a
// single cell.
func stripeMemory(l layout.Layout) int {
	if l.Mirrored() {
		return l.Cell
	}
	return l.Shards() * l.Cell
}

// encode cuts the filled stripe into a cell for each shard number and computes the parity. A stripe that is not full
// has shorter cells, as in the last stripe of an extent (see layout). Padding and parity follow the data.
func (st *stripe) encode(l layout.Layout, code *layout.Erasure) ([][]byte, error) {
	size := (st.filled + l.Data - 1) / l.Data
	memory := st.buf.Data
	clear(memory[st.filled : l.Data*size])
	cells := make([][]byte, l.Shards())
	for number := range cells {
		switch {
		case number < l.Data:
			cells[number] = memory[number*size:][:size]
		case l.Mirrored():
			cells[number] = cells[0]
		default:
			cells[number] = memory[number*l.Cell:][:size]
		}
	}
	return cells, code.Encode(l, cells)
}

// retain adds a reference.
func (st *stripe) retain() { st.refs.Add(1) }

// release drops a reference.
func (st *stripe) release() {
	if st.refs.Add(-1) > 0 {
		return
	}
	if st.tainted.Load() {
		st.buf.Forfeit()
	} else {
		st.buf.Release()
	}
	<-st.room
}

// cell is a stripe's cell on its way to a holder. It holds a reference to the stripe until the first call of release or
// abandon.
type cell struct {
	stripe *stripe
	data   []byte
	// checksum is the cell's, which covers its place in the shard.
	checksum uint32
	done     atomic.Bool
}

// newCell returns a cell for part of the stripe's bytes.
func (st *stripe) newCell(data []byte) *cell {
	st.retain()
	return &cell{stripe: st, data: data}
}

// release drops the cell's reference. Later calls do nothing.
func (c *cell) release() {
	if c.done.CompareAndSwap(false, true) {
		c.stripe.release()
	}
}

// abandon is release for a cell whose bytes a hanging disk or connection may still be reading.
func (c *cell) abandon() {
	if !c.done.Load() {
		c.stripe.tainted.Store(true)
	}
	c.release()
}
