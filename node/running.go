package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/retention/running"
	atoll "github.com/atollregistry/atoll/proto"
)

// runningCapability takes the reports of the images that sites run.
func runningCapability(c *core, cache *upstream.Upstreams, refuser contents.Refuser) capability {
	keeper := &running.Keeper{Store: c.store, Upstreams: cache, Refuser: refuser, Now: c.now, Log: c.component("running")}
	return capability{
		routes:   func(a *api.API) { keeper.Register(api.Group{API: a, Trail: &c.trail, Store: c.store}) },
		metrics:  []prometheus.Collector{scrape.Func(keeper.Scrape)},
		problems: func(context.Context) (problems, notes []string, err error) { return nil, keeper.Notes(), nil },
		lead:     []func(context.Context){c.whileTakingImages(keeper.Fetch)},
		restorers: map[string]restorer{
			metadata.DefinesReporter: restoreWith(c.store, restoreReporter),
			metadata.DefinesRunning:  restoreWith(c.store, restoreRunning),
		},
	}
}

func restoreReporter(ctx context.Context, store *metadata.Store, restored *atoll.Reporter) error {
	_, _, err := store.ReportRunning(ctx, nil, restored, nil)
	return err
}

func restoreRunning(ctx context.Context, store *metadata.Store, part *atoll.ReportRunning) error {
	return store.RestoreRunning(ctx, part)
}
