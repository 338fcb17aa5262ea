// Package tally runs slow counts in the background, and shares their results among all who ask.
package tally

import (
	"context"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
)

// Tally shares a count that takes longer the more there is to count, such as that of blobs while a node is away. One is under way at a
// time, for all who ask, and its result is good for ten times as long as it took.
type Tally[T any] struct {
	mu sync.Mutex
	// wanted takes counts to run; nil while it does not run, and each caller then counts for itself.
	wanted chan request[T]
	// ended is closed when the next count ends.
	ended chan struct{}
	last  Result[T]
}

// request asks for a count, unless the last one is good by then.
type request[T any] struct {
	isGood func(Result[T]) bool
	count  func(context.Context) (T, error)
}

// Result is the outcome of a count.
type Result[T any] struct {
	Value T
	Err   error
	// At is when the count ended; zero for none yet. Took is how long it took.
	At   time.Time
	Took time.Duration
}

// share bounds the share of a processor that a count takes while somebody keeps asking: a tenth.
const share = 10

// IsGood reports whether nobody has to count again.
func (c Result[T]) IsGood() bool {
	return c.Err == nil && !c.At.IsZero() && time.Since(c.At) < share*c.Took
}

// Run counts until ctx ends.
func (t *Tally[T]) Run(ctx context.Context) {
	t.mu.Lock()
	wanted := make(chan request[T], 1)
	t.wanted, t.ended = wanted, make(chan struct{})
	t.mu.Unlock()
	for {
		select {
		case <-ctx.Done():
			return
		case asked := <-wanted:
			t.mu.Lock()
			last := t.last
			t.mu.Unlock()
			if !asked.isGood(last) {
				last = countOnce(ctx, asked.count)
			}
			t.mu.Lock()
			t.last = last
			close(t.ended)
			t.ended = make(chan struct{})
			t.mu.Unlock()
		}
	}
}

func countOnce[T any](ctx context.Context, count func(context.Context) (T, error)) Result[T] {
	began := time.Now()
	value, err := count(ctx)
	return Result[T]{value, err, time.Now(), time.Since(began)}
}

// Get returns a good result, or after some patience the last one.
func (t *Tally[T]) Get(ctx context.Context, patience time.Duration, count func(context.Context) (T, error)) Result[T] {
	return t.GetUnless(ctx, patience, Result[T].IsGood, count)
}

// GetUnless is Get for a caller who decides whether the last result is good.
func (t *Tally[T]) GetUnless(
	ctx context.Context, patience time.Duration, isGood func(Result[T]) bool, count func(context.Context) (T, error),
) Result[T] {
	t.mu.Lock()
	last, wanted, ended := t.last, t.wanted, t.ended
	t.mu.Unlock()
	if isGood(last) {
		return last
	}
	if wanted == nil {
		return countOnce(ctx, count)
	}
	select {
	case wanted <- request[T]{isGood, count}:
	default: // One is under way, and another wanted.
	}
	await.Signal(ctx, ended, patience)
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last
}
