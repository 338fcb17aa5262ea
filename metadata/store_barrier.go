package metadata

import (
	"context"
	"sync/atomic"
	"time"
)

// barrier lets the reads of one request share a read index.
//
// A read must show everything that was acknowledged before its request began. The read index gives more:
// everything that was acknowledged before the read itself began. So after the first read's round to the leader,
// the local state is new enough for all later reads of the request. Each read still returns a state from between
// the request's beginning and its end, never older than the read before, which is what linearizable means (Herlihy
// and Wing 1990, section 2.3).
//
// So a barrier must not outlive its request, a request that waits for changes by others must not have one,
// and it means nothing to another node. It ends with the answer to a command of the request: that may come from a
// state which this node has not reached yet.
type barrier struct {
	// passed is the store that has had a read index; nil before.
	passed atomic.Pointer[storeCore]
	// begun is when the first read began to wait; nil before. All reads share one time-out: otherwise,
	// without a quorum, a request with two reads would take twice as long.
	begun atomic.Pointer[time.Time]
	// ended is set once a command has been answered.
	ended atomic.Bool
}

// WithBarrier returns a context in which the first linearizable read also covers all later ones, until a command
// is answered. Use it for a single request.
func WithBarrier(ctx context.Context) context.Context {
	request := requestOf(ctx)
	request.barrier = &barrier{}
	return context.WithValue(ctx, requestKey{}, request)
}

// barrierOf returns the barrier that is in force in ctx.
func barrierOf(ctx context.Context) (b *barrier, has bool) {
	b = requestOf(ctx).barrier
	return b, b != nil && !b.ended.Load()
}

// endBarrier makes each further read in ctx ask for a read index of its own.
func endBarrier(ctx context.Context) {
	if b, has := barrierOf(ctx); has {
		b.ended.Store(true)
	}
}

// boundedWait is context.WithTimeout, counted from the first wait under the barrier if ctx has one.
func boundedWait(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	b, has := barrierOf(ctx)
	if !has {
		return context.WithTimeout(ctx, timeout)
	}
	if b.begun.Load() == nil {
		now := time.Now()
		b.begun.CompareAndSwap(nil, &now)
	}
	return context.WithDeadline(ctx, b.begun.Load().Add(timeout))
}

// readIndex returns once the local state has everything that was acknowledged before the call, or before the
// request whose barrier is in ctx began.
func (s *Store) readIndex(ctx context.Context) error {
	b, has := barrierOf(ctx)
	if has && b.passed.Load() == s.storeCore {
		return nil
	}
	if err := s.log.ReadIndex(ctx); err != nil {
		return err
	}
	if has {
		b.passed.Store(s.storeCore)
	}
	return nil
}

// CatchUp returns once this node has everything that any node acknowledged before the call, or before the request
// whose barrier is in ctx began. Error: ErrUnavailable.
func (s *Store) CatchUp(ctx context.Context) error {
	return s.read(ctx, func(view) error { return nil })
}

// CatchUpForContent is CatchUp for a request that reads content by digest. Without a quorum it goes on with this
// node's state after a while, which Stale reports. Error: ErrUnavailable, if ctx ends.
func (s *Store) CatchUpForContent(ctx context.Context) error {
	return s.readContent(ctx, func(view) error { return ctx.Err() })
}

// CatchUpForNames is CatchUp for a request that reads tags or lists. With StoreConfig.AvailableReads it is
// CatchUpForContent. Error: ErrUnavailable.
func (s *Store) CatchUpForNames(ctx context.Context) error {
	return s.readNamed(ctx, func(view) error { return ctx.Err() })
}
