package inventory

import (
	"context"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/loop"
)

const (
	// lostListInterval is the time between two searches for lists that are lost.
	lostListInterval = time.Minute
	// yieldFactor is how many times as long as a command for older images the pause after it is.
	yieldFactor = 3
)

// Lead does the leader's part until ctx ends: it queues the layers of older images, and those whose lists are lost.
func (i *Inventory) Lead(ctx context.Context, log zerolog.Logger) {
	for searched := time.Now(); loop.Poll(ctx, lookInterval) == nil; {
		err := i.catchUp(ctx)
		if err == nil && time.Since(searched) >= lostListInterval {
			searched, err = time.Now(), i.retryLost(ctx)
		}
		if err != nil && ctx.Err() == nil {
			log.Warn().Err(err).Msg("can't queue layers, will try again")
		}
	}
}

func (i *Inventory) catchUp(ctx context.Context) error {
	for i.On() {
		if counts, err := i.store.LocalLayerCounts(); err != nil || !counts.CatchingUp {
			return err
		}
		began := time.Now()
		if err := i.store.QueueOldLayers(ctx); err != nil {
			return err
		}
		if err := loop.Sleep(ctx, yieldFactor*time.Since(began)); err != nil { // Pushes share the log.
			return err
		}
	}
	return nil
}

func (i *Inventory) retryLost(ctx context.Context) error {
	for after := []byte(nil); ; {
		digests, next, err := i.store.LocalLostLists(after)
		if err == nil && len(digests) > 0 {
			_, err = i.store.RetryLayers(ctx, digests)
		}
		if after = next; err != nil || next == nil {
			return err
		}
	}
}
