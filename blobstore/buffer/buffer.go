// Package buffer provides memory for data in transit between clients, disks and nodes: for stripes within one budget,
// and for reading connections ahead.
package buffer

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/atollregistry/atoll/consensus/util/share"
)

const (
	// minBufferBytes is the size of the smallest buffer.
	minBufferBytes = 4 << 10
	// bufferStepBytes is what sizes of larger buffers are rounded up to. With the default cell size, stripes are
	// multiples of it, so nothing is wasted.
	bufferStepBytes = 64 << 10
)

// Pool provides memory for stripes within one budget for the whole store, and reuses what is released. The garbage
// collector may take idle memory. Safe for concurrent use.
type Pool struct {
	budget      *share.Pool
	budgetBytes int64
	idle        sync.Map // Size in bytes -> *sync.Pool of *[]byte.
	// Used is the number of bytes in use, including those outside of the budget.
	Used atomic.Int64
}

// NewPool returns a pool with a budget of budgetBytes.
func NewPool(budgetBytes int64) *Pool {
	return &Pool{budget: share.NewPool("bytes of buffers", budgetBytes), budgetBytes: budgetBytes}
}

// Acquire returns a buffer of so many bytes, which are not zeroed. It waits for the budget and fails only when ctx
// ends. A buffer larger than the whole budget is charged as the whole budget, so that it can be had at all.
func (b *Pool) Acquire(ctx context.Context, bytes int) (*Buffer, error) {
	charge := b.charge(bytes)
	grant, err := b.budget.Acquire(ctx, charge)
	if err != nil {
		return nil, fmt.Errorf("wait for buffer of %d bytes: %w", bytes, err)
	}
	return b.newBuffer(bytes, charge, grant), nil
}

// TryAcquire is TryAcquireFor the node itself.
func (b *Pool) TryAcquire(bytes int) *Buffer { return b.TryAcquireFor(context.Background(), bytes) }

// TryAcquireFor is Acquire without waiting. It returns nil if the party of ctx has used up its share of the budget.
func (b *Pool) TryAcquireFor(ctx context.Context, bytes int) *Buffer {
	charge := b.charge(bytes)
	grant, ok := b.budget.TryAcquire(ctx, charge)
	if !ok {
		return nil
	}
	return b.newBuffer(bytes, charge, grant)
}

// Overdraw returns a buffer outside of the budget. Each reader may hold one stripe this way, so that all readers make
// progress however many there are.
func (b *Pool) Overdraw(bytes int) *Buffer { return b.newBuffer(bytes, 0, share.Grant{}) }

// Awaited reports whether anybody waits for the budget.
func (b *Pool) Awaited() bool {
	_, waiting := b.budget.Load()
	return waiting > 0
}

func (b *Pool) charge(bytes int) int64 {
	return min(int64(roundBuffer(bytes)), b.budgetBytes)
}

func (b *Pool) newBuffer(bytes int, charge int64, grant share.Grant) *Buffer {
	size := roundBuffer(bytes)
	memory := b.pool(size).Get().(*[]byte)
	b.Used.Add(int64(size))
	*memory = (*memory)[:bytes]
	return &Buffer{Data: *memory, memory: memory, owner: b, Charge: charge, grant: grant, size: size}
}

func (b *Pool) pool(size int) *sync.Pool {
	if pool, ok := b.idle.Load(size); ok {
		return pool.(*sync.Pool)
	}
	pool, _ := b.idle.LoadOrStore(size, &sync.Pool{New: func() any {
		memory := make([]byte, size)
		return &memory
	}})
	return pool.(*sync.Pool)
}

// roundBuffer returns the size of the memory behind a buffer. Small sizes are powers of two, so that there are few
// pools.
func roundBuffer(bytes int) int {
	if bytes >= bufferStepBytes {
		return (bytes + bufferStepBytes - 1) / bufferStepBytes * bufferStepBytes
	}
	size := minBufferBytes
	for size < bytes {
		size *= 2
	}
	return size
}

// Buffer is memory from a Pool. Its holder may write to it, and must release it once.
type Buffer struct {
	Data   []byte
	memory *[]byte
	owner  *Pool
	Charge int64
	grant  share.Grant
	size   int
}

// Release returns the memory to the pool.
func (b *Buffer) Release() {
	b.Data = nil
	*b.memory = (*b.memory)[:b.size]
	b.owner.pool(b.size).Put(b.memory)
	b.settle()
}

// Forfeit is Release for memory that a hanging call may still read. The budget gets its share back, and the memory is
// left to the garbage collector.
func (b *Buffer) Forfeit() {
	b.Data = nil
	b.settle()
}

func (b *Buffer) settle() {
	b.owner.Used.Add(-int64(b.size))
	b.grant.Release()
}
