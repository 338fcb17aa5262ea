package loop

import (
	"context"
	"sync"
	"time"
)

// lockPause is the time between two attempts of Lock.
const lockPause = 5 * time.Millisecond

// Lock takes a mutex that is rarely wanted but held for long, unless ctx ends first. Unlike a wait in mu.Lock, it lets the
// virtual time of a test advance. Where the lock's type is not fixed, a channel is better.
func Lock(ctx context.Context, mu *sync.Mutex) error {
	for !mu.TryLock() {
		if err := Sleep(ctx, lockPause); err != nil {
			return err
		}
	}
	return nil
}
