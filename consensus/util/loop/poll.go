package loop

import (
	"context"
	"time"
)

// Some loops watch what sends no event, such as a disk or a silent node. Waking an idle process costs more than such a look, so they
// all wake at the same moments.

// Tick is time.After for such a loop. It rounds the end to a multiple of the pause, or to a whole second.
func Tick(pause time.Duration) <-chan time.Time {
	now := time.Now()
	return time.After(now.Add(pause).Round(min(pause, time.Second)).Sub(now))
}

// Poll is Sleep until the next Tick.
func Poll(ctx context.Context, pause time.Duration) error {
	select {
	case <-ctx.Done():
	case <-Tick(pause):
	}
	return context.Cause(ctx)
}
