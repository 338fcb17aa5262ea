package loop

import (
	"context"
	"sync"
)

// Start runs work in the background. Calling stop ends the work's context and waits until the work has returned.
func Start(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		defer Contain(ctx)
		work(ctx)
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// ForEach runs one worker for each key that wanted returns, until ctx ends and all workers have returned.
//
// It calls wanted again whenever the channel from changed is ready. The workers of keys that are gone have returned before those of
// new keys start. While a key stays, its worker is not started again, even if it has returned or the key's value has changed.
// In optional work, a panic ends only its own worker.
func ForEach[K comparable, V any](ctx context.Context, changed func() <-chan struct{}, wanted func() map[K]V, work func(context.Context, V)) {
	running := map[K]func(){} // how to stop each worker
	for ctx.Err() == nil {
		change := changed() // This comes first, so that no change is missed while wanted runs.
		values := wanted()
		for key, stop := range running {
			if _, stays := values[key]; !stays {
				stop()
				delete(running, key)
			}
		}
		for key, value := range values {
			if running[key] == nil {
				running[key] = Start(ctx, func(ctx context.Context) {
					Keep(ctx, func(ctx context.Context) { work(ctx, value) })
				})
			}
		}
		select {
		case <-ctx.Done():
		case <-change:
		}
	}
	for _, stop := range running {
		stop()
	}
}
