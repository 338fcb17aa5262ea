package transfer

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// maxTries is how often an end is asked for one thing while it is unavailable. The pauses outlast an election.
	maxTries = 5
	// maxUnanswered is for how many things in a row an end may be unavailable before the copy ends.
	maxUnanswered = 16
)

// patience repeats requests to one end, and ends the copy when that end is gone.
type patience struct {
	pause      time.Duration
	stop       context.CancelCauseFunc
	unanswered atomic.Int32
}

func (p *patience) do(ctx context.Context, request func() error) error {
	retries := loop.Backoff{First: cmp.Or(p.pause, time.Second), Max: math.MaxInt64} // maxTries bounds the growth.
	for try := 1; ctx.Err() == nil; try++ {
		err := request()
		switch {
		case errors.Is(err, ErrBroken):
			p.stop(err)
			return err
		case !errors.Is(err, ErrUnavailable):
			p.unanswered.Store(0)
			return err
		case try == maxTries:
			if p.unanswered.Add(1) >= maxUnanswered {
				p.stop(err)
			}
			return err
		}
		_ = loop.Sleep(ctx, retries.After(try)) // The loop notices if ctx has ended.
	}
	return ctx.Err()
}

// ask is do for a question about a tag or digest.
func (p *patience) ask[T any](ctx context.Context, question func(context.Context, string, string) (T, error), repository, about string) (answer T, err error) {
	err = p.do(ctx, func() (err error) {
		answer, err = question(ctx, repository, about)
		return err
	})
	return answer, err
}

// places bounds how much work of one kind goes on at a time.
type places chan struct{}

// each begins work for 0 to n-1 in this order, until ctx ends, and waits for it.
func (p places) each(ctx context.Context, n int, work func(i int)) {
	var group sync.WaitGroup
	for i := 0; i < n && ctx.Err() == nil; i++ {
		p <- struct{}{}
		group.Go(func() {
			defer func() { <-p }()
			defer loop.Contain(ctx)
			work(i)
		})
	}
	group.Wait()
}

// locks has a lock for each name.
type locks struct{ held sync.Map }

func (l *locks) lock(name string) (unlock func()) {
	released := make(chan struct{})
	for {
		other, taken := l.held.LoadOrStore(name, released)
		if !taken {
			return func() {
				l.held.Delete(name)
				close(released)
			}
		}
		<-other.(chan struct{})
	}
}

// once does work once for each name. Who comes later waits for it, and gets its result.
type once[T any] struct {
	// turns has the others wait on a channel: the mutex in sync.Once would stop virtual time.
	turns   locks
	results sync.Map
}

func (o *once[T]) do(name string, work func() (T, error)) (T, error) {
	unlock := o.turns.lock(name)
	defer unlock()
	result, _ := o.results.LoadOrStore(name, sync.OnceValues(work))
	return result.(func() (T, error))()
}

func (o *once[T]) has(name string) bool {
	_, found := o.results.Load(name)
	return found
}

// claims gives each name to the first who asks for it.
type claims struct{ taken sync.Map }

func (c *claims) first(name string) bool {
	_, taken := c.taken.LoadOrStore(name, nil)
	return !taken
}
