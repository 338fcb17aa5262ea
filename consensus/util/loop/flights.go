package loop

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/share"
)

// Background runs work that outlives the requests that start it. It is safe for concurrent use.
type Background struct {
	ctx     context.Context
	cancel  context.CancelFunc
	mu      sync.Mutex // keeps work from starting once Close waits
	running sync.WaitGroup
}

// NewBackground returns a Background, which must be closed. With report, its work is optional, but does not begin again after a panic.
func NewBackground(report func(*Panic)) *Background {
	ctx, cancel := context.WithCancel(context.Background())
	if report != nil {
		ctx = Optional(ctx, report)
	}
	return &Background{ctx: ctx, cancel: cancel}
}

// Go starts work. After Close it starts nothing, and returns context.Canceled.
func (b *Background) Go(work func(context.Context)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() == nil {
		b.running.Go(func() { _ = runOnce(b.ctx, work) }) // It has been reported.
	}
	return b.ctx.Err()
}

// Close cancels all work, and waits until it has returned.
func (b *Background) Close() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.running.Wait()
}

// Flights runs work once for all who ask for the same key meanwhile. Unlike singleflight, it bounds the number of keys, and its work
// ends with Background or after Timeout, whatever the callers do. It is safe for concurrent use.
type Flights[K comparable, V any] struct {
	Background *Background
	Timeout    time.Duration
	// Max bounds the flights under way, unless it is 0: it is the size of a share.Pool with this Name. Busy returns the error for
	// each further one.
	Name string
	Max  int
	Busy func() error

	mu      sync.Mutex
	running map[K]*Flight[V]
	places  *share.Pool
}

// Flight is one run of the work for a key.
type Flight[V any] struct {
	done  chan struct{} // nil if the work was refused
	value V
	err   error
}

// Join is JoinFor the node itself.
func (f *Flights[K, V]) Join(key K, work func(context.Context) (V, error)) *Flight[V] {
	return f.JoinFor(share.Party{}, key, work)
}

// JoinFor returns the flight of a key. If there is none, it starts work, which counts for a party. It never blocks.
func (f *Flights[K, V]) JoinFor(party share.Party, key K, work func(context.Context) (V, error)) *Flight[V] {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.running == nil {
		f.running = map[K]*Flight[V]{}
		f.places = share.NewPool(f.Name, int64(cmp.Or(f.Max, math.MaxInt32)))
	}
	if flight := f.running[key]; flight != nil {
		return flight
	}
	place, err := f.places.AcquireWithin(share.WithParty(context.Background(), party), 1, 0)
	if err != nil {
		return &Flight[V]{err: f.Busy()}
	}
	flight := &Flight[V]{done: make(chan struct{})}
	err = f.Background.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(share.WithParty(ctx, party), f.Timeout)
		defer cancel()
		defer f.land(key, flight, place.Release)
		flight.err = errPanicked
		flight.value, flight.err = work(ctx)
	})
	if err != nil {
		place.Release()
		return &Flight[V]{err: err}
	}
	f.running[key] = flight
	return flight
}

var errPanicked = errors.New("the work was ended by a fault in atoll, which the node's log has")

// land ends a flight, also after a panic.
func (f *Flights[K, V]) land(key K, flight *Flight[V], release func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.running, key)
	release()
	close(flight.done)
}

// Wait returns the work's result, or why it was refused. If ctx ends first, Wait returns its cause, and the work goes on.
func (f *Flight[V]) Wait(ctx context.Context) (zero V, _ error) {
	if f.done == nil {
		return zero, f.err
	}
	select {
	case <-f.done:
		return f.value, f.err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
