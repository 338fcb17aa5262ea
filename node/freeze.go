package node

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/freeze"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// freezeCapability lets an operator stop all changes of images.
func freezeCapability(c *core) capability {
	export := func(out scrape.Output) {
		out.Gauge("atoll_frozen", "1 while an operator has stopped all changes of images.").SetBool(c.store.IsFrozen())
	}
	return capability{
		routes:  func(a *api.API) { freeze.Register(api.Group{API: a, Trail: &c.trail, Store: c.store}) },
		metrics: []prometheus.Collector{scrape.Func(export)},
		manual:  "docs/operations.md#freeze-the-registry",
		problems: func(context.Context) (problems, notes []string, err error) {
			if record := c.store.LocalFreeze(); c.store.IsFrozen() {
				problems = append(problems, fmt.Sprintf("%s froze the cluster on %s UTC, so images can't be pushed or deleted: %s; 'atoll cluster unfreeze' ends that",
					record.GetAccount(), time.UnixMilli(record.GetSinceUnixMs()).UTC().Format(time.DateTime), record.GetReason()))
			}
			return problems, nil, nil
		},
	}
}

// whileTakingImages lets a duty that changes images rest at a standby, and while the cluster is frozen.
func (c *core) whileTakingImages(duty func(context.Context)) func(context.Context) {
	return c.whilePrimary(while(c.store.TakesImages, c.store.FreezeChanged, duty))
}
