package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tombstones"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// tombstoneCapability shows and lifts the records of what was taken away.
func tombstoneCapability(c *core) capability {
	count := func(out scrape.Output) {
		if count, err := c.store.LocalTombstoneCount(); err == nil {
			out.Gauge("atoll_tombstones", "Images, names, accounts and secrets that were taken away, and stay away.").Set(float64(count))
		}
	}
	restore := func(ctx context.Context, store *metadata.Store, part *atoll.PutTombstones) error {
		return store.RestoreTombstones(ctx, part)
	}
	return capability{
		routes:    func(a *api.API) { tombstones.Register(api.Group{API: a, Trail: &c.trail, Store: c.store}) },
		metrics:   []prometheus.Collector{scrape.Func(count)},
		restorers: map[string]restorer{metadata.DefinesTombstones: restoreWith(c.store, restore)},
	}
}
