package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
)

func openEvents(c *core, a *api.API) (*events.Events, capability) {
	feed := events.Register(a, c.store)
	return feed, capability{
		metrics:    []prometheus.Collector{newEventMetrics(feed.Readers, c.store.ChangesOnRecord, c.component("metrics"))},
		endStreams: feed.End,
	}
}

// eventMetrics exports what there is of events, and how many read them on this node.
type eventMetrics struct {
	readers  func() int
	onRecord func() (count uint64, oldest time.Time, err error)
	log      zerolog.Logger

	reading, recorded, oldest *prometheus.Desc
}

func newEventMetrics(readers func() int, onRecord func() (uint64, time.Time, error), log zerolog.Logger) *eventMetrics {
	describe := func(name, help string) *prometheus.Desc { return prometheus.NewDesc("atoll_"+name, help, nil, nil) }
	return &eventMetrics{
		readers: readers, onRecord: onRecord, log: log,
		reading:  describe("event_readers", "Requests that read or follow events on this node."),
		recorded: describe("events", "Events stored in the metadata."),
		oldest:   describe("events_oldest_timestamp_seconds", "Time of the oldest stored event, Unix time; 0 if there is none."),
	}
}

// Describe implements prometheus.Collector.
func (m *eventMetrics) Describe(descriptions chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.reading, m.recorded, m.oldest} {
		descriptions <- d
	}
}

// Collect implements prometheus.Collector.
func (m *eventMetrics) Collect(metrics chan<- prometheus.Metric) {
	metrics <- prometheus.MustNewConstMetric(m.reading, prometheus.GaugeValue, float64(m.readers()))
	count, oldest, err := m.onRecord()
	if err != nil {
		m.log.Warn().Err(err).Msg("no metrics of events")
		return
	}
	since := 0.0
	if !oldest.IsZero() {
		since = float64(oldest.Unix())
	}
	metrics <- prometheus.MustNewConstMetric(m.recorded, prometheus.GaugeValue, float64(count))
	metrics <- prometheus.MustNewConstMetric(m.oldest, prometheus.GaugeValue, since)
}
