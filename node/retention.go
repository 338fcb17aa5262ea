package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/node/retention"
)

// openRetention applies the rules of retention, counts pulls for them, and evicts history when pushes need its room.
func openRetention(c *core) (*retention.Keeper, capability) {
	keeper := retention.New(c.store, c.component("space"))
	keeper.ReadFrom(c.blobs)
	keeper.Unaccounted = c.blobs.Unaccounted
	keeper.FlushPulls = func(ctx context.Context) error { return flushAllPulls(ctx, c) }
	keepRoom := func(ctx context.Context) { keeper.Evict(ctx, c.eviction) }
	return keeper, capability{
		gateway:  func(cfg *gateway.Config) { cfg.Remedy = c.store.LocalRemedy },
		routes:   keeper.Register,
		metrics:  []prometheus.Collector{keeper},
		problems: func(context.Context) (problems, notes []string, err error) { return nil, keeper.Notes(), nil },
		work:     keeper.ReportPulls,
		lead:     []func(context.Context){c.whileTakingImages(c.onceVerified(keeper.ApplyInTime)), c.whileTakingImages(c.onceVerified(keepRoom))},
	}
}
