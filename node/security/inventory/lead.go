package inventory

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
)

const (
	// retryInterval is the time between two searches for layers to read again.
	retryInterval = time.Minute
	// newTriesAfter is the time after which a layer that has used up its tries gets new ones. The status mentions it until then.
	newTriesAfter = 24 * time.Hour
	// yieldFactor is how many times as long as a command for older images the pause after it is.
	yieldFactor = 3
)

// Lead does the leader's part until ctx ends: it queues the layers of older images, those whose lists are lost, and those that have used
// up their tries.
func (i *Inventory) Lead(ctx context.Context, log zerolog.Logger) {
	givenUp := givenUpLayers{store: i.store}
	for searched := time.Now(); loop.Poll(ctx, lookInterval) == nil; {
		err := i.catchUp(ctx)
		if err == nil && time.Since(searched) >= retryInterval {
			searched = time.Now()
			err = errors.Join(i.retryLost(ctx), givenUp.retry(ctx))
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

// givenUpLayers goes once over the layers that were given up, and stays newTriesAfter behind the newest.
type givenUpLayers struct {
	store *metadata.Store
	// passed is the last layer that it has looked at.
	passed *metadata.QueuedLayer
}

// retry looks at the next page, and queues the layers that have failed for a reason outside them.
func (g *givenUpLayers) retry(ctx context.Context) error {
	layers, err := g.store.LocalLayerQueue(metadata.LayersNotExamined, g.passed, metadata.MaxRetriedLayers)
	if err != nil {
		return err
	}
	var digests []string
	passed := g.passed
	for _, layer := range layers {
		if time.Since(time.UnixMilli(layer.State.GetTimeUnixMs())) < newTriesAfter {
			break
		}
		if layer.State.GetTries() >= maxTries && !strings.HasSuffix(layer.State.GetReason(), errNodeStopped.Error()) {
			digests = append(digests, layer.Digest)
		}
		passed = &layer
	}
	if len(digests) > 0 {
		if _, err := g.store.RetryLayers(ctx, digests); err != nil {
			return err
		}
	}
	g.passed = passed
	return nil
}
