// Package loop has what the background loops of every layer share: a sleep that ends with its context, pauses that grow, and one
// worker for each key. It knows nothing of Raft or registries.
package loop

import (
	"context"
	"iter"
	"time"
)

// Sleep waits for d, or until ctx ends. It returns nil only if ctx has not ended, and its cause otherwise.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}

// Ticks yields at each interval until ctx ends. Unlike with Sleep, the time that a round takes counts toward the interval.
func Ticks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				if !yield(now) {
					return
				}
			}
		}
	}
}
