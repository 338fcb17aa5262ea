package node

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// summaryInterval is how often the leader writes down the kinds and descriptions of repositories whose tags have changed. Lists don't
// wait for that.
const summaryInterval = time.Minute

// listingCapability keeps the listings of repositories up to date with their images.
func listingCapability(c *core) capability {
	return capability{lead: []func(context.Context){func(ctx context.Context) { summarize(ctx, c) }}}
}

func summarize(ctx context.Context, c *core) {
	for loop.Sleep(ctx, summaryInterval) == nil {
		if err := c.store.Summarize(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn().Err(err).Msg("could not save the kinds and descriptions of repositories")
		}
	}
}
