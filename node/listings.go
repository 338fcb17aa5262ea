package node

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
)

// summaryInterval is how often the leader writes down the kinds and descriptions of repositories whose tags have changed. Lists don't
// wait for that.
const summaryInterval = time.Minute

// listingCapability keeps the listings of repositories up to date with their images.
func (p *parts) listingCapability() capability {
	return capability{lead: []func(context.Context){p.summarize}}
}

func (p *parts) summarize(ctx context.Context) {
	for loop.Sleep(ctx, summaryInterval) == nil {
		if err := p.store.Summarize(ctx); err != nil && ctx.Err() == nil {
			p.log.Warn().Err(err).Msg("could not save the kinds and descriptions of repositories")
		}
	}
}
