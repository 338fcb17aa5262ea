package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/node/health/scrape"
)

func openEvents(c *core, a *api.API) (*events.Events, capability) {
	feed := events.Register(a, c.store)
	log := c.component("metrics")
	export := func(out scrape.Output) {
		out.Gauge("atoll_event_readers", "Requests that read or follow events on this node.").Set(float64(feed.Readers()))
		count, oldest, err := c.store.ChangesOnRecord()
		if err != nil {
			log.Warn().Err(err).Msg("no metrics of events")
			return
		}
		out.Gauge("atoll_events", "Events stored in the metadata.").Set(float64(count))
		out.Gauge("atoll_events_oldest_timestamp_seconds", "Time of the oldest stored event, Unix time; 0 if there is none.").SetTime(oldest)
	}
	return feed, capability{metrics: []prometheus.Collector{scrape.Func(export)}, endStreams: feed.End}
}
