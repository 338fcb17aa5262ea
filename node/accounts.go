package node

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// accountUseInterval is how often a node writes down which accounts were used.
const accountUseInterval = time.Minute

// accountUseCapability records when accounts were last used.
func accountUseCapability(c *core) capability {
	return capability{
		work:      func(ctx context.Context) error { return reportAccountUse(ctx, c) },
		restorers: map[string]restorer{metadata.DefinesAccountUse: restoreWith(c.store, restoreAccountUse)},
	}
}

func reportAccountUse(ctx context.Context, c *core) error {
	for loop.Sleep(ctx, accountUseInterval) == nil {
		if err := c.store.FlushAccountUse(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn().Err(err).Msg("could not save when accounts were last used")
		}
	}
	return nil
}

func restoreAccountUse(ctx context.Context, store *metadata.Store, batch *atoll.RecordAccountUse) error {
	if err := store.RecordAccountUse(ctx, batch); !errors.Is(err, metadata.ErrLevel) {
		return err
	}
	return nil // At this level the last use of every account shows as unknown.
}
