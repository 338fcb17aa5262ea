// Package await has the ways of waiting that the parts of a node share.
package await

import (
	"context"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// All calls ask for all items at once, and returns the answers in the order of the items.
func All[T, A any](items []T, ask func(T) A) []A {
	answers := make([]A, len(items))
	var asking sync.WaitGroup
	for i, item := range items {
		asking.Go(func() { answers[i] = ask(item) })
	}
	asking.Wait()
	return answers
}

// Signal waits until a channel is ready, or the time is over. It returns false if ctx ends first.
func Signal[T any](ctx context.Context, signal <-chan T, timeout time.Duration) bool {
	select {
	case <-signal:
	case <-time.After(timeout):
	case <-ctx.Done():
		return false
	}
	return true
}

// Condition polls at each interval until a condition holds. It returns false if the time is over or ctx ends first.
func Condition(ctx context.Context, timeout, interval time.Duration, holds func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for !holds() {
		if loop.Sleep(ctx, interval) != nil {
			return false
		}
	}
	return true
}
