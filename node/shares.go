package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/uploads"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// shareCapability keeps teams within their shares of the space and the metadata, and tells operators who meets a limit.
func shareCapability(c *core, pressure *share.Pressure) capability {
	export := func(out scrape.Output) {
		out.Gauge("atoll_limits_under_pressure", "Limits of this node that have held requests back in the last minute.").Set(float64(len(pressure.Notes())))
		if held, err := c.store.UploadBytes(context.Background(), "**"); err == nil {
			out.Gauge("atoll_unfinished_upload_bytes", "Bytes that the cluster's unfinished uploads have on record.").Set(float64(held["**"]))
		}
	}
	return capability{
		routes: func(a *api.API) { uploads.Register(api.Group{API: a, Trail: &c.trail, Store: c.store}) },
		gateway: func(cfg *gateway.Config) {
			cfg.Pressure = pressure
			cfg.ProjectLimits = c.store
			cfg.Room = c.blobs
		},
		metrics: []prometheus.Collector{scrape.Func(export)},
		problems: func(context.Context) (problems, notes []string, err error) {
			return nil, append(pressure.Notes(), c.store.LimitNotes()...), nil
		},
		lead: []func(context.Context){c.onceVerified(c.store.EvictFloods)},
	}
}
