package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/entries"
	"github.com/atollregistry/atoll/node/datafolder/halt"
	"github.com/atollregistry/atoll/node/health/scrape"
)

func haltCapability(c *core, halts *halt.Applier) capability {
	export := func(out scrape.Output) {
		report := c.store.ApplyReport()
		out.Gauge("atoll_halted", "1 while the node has halted at a log entry that it can't apply.").SetBool(report.GetHalted() != nil)
		out.Gauge("atoll_refused_entries", "Log entries that operators have refused.").Set(float64(len(report.GetRefused())))
	}
	return capability{
		routes:   func(a *api.API) { entries.Register(a, &c.trail, halts.Refuse) },
		metrics:  []prometheus.Collector{scrape.Func(export)},
		manual:   "docs/recover.md#nodes-have-halted",
		problems: func(context.Context) (problems, notes []string, err error) { return halts.Problems(), nil, nil },
		serve:    halts.Run,
	}
}
