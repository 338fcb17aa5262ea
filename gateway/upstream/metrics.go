package upstream

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics are this node's.
type metrics struct {
	lookups, requests, bytes, stale, notKept, held *prometheus.CounterVec
	storing                                        prometheus.Gauge
	refused                                        prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	with := promauto.With(registerer)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return with.NewCounterVec(prometheus.CounterOpts{Name: "atoll_upstream_" + name, Help: help}, append([]string{"upstream"}, labels...))
	}
	return &metrics{
		lookups:  counter("lookups_total", "Clients' requests for manifests and blobs, by whether the cache had them.", "kind", "result"),
		requests: counter("requests_total", "Requests to the upstream.", "kind", "result"),
		bytes:    counter("received_bytes_total", "Bytes of manifests and blobs from the upstream."),
		stale:    counter("stale_total", "Answers from the cache that the upstream did not confirm.", "reason"),
		notKept:  counter("not_kept_total", "Manifests and blobs that were passed on and not stored.", "reason"),
		held:     counter("held_total", "Requests for manifests that the minimum age has refused."),
		storing:  with.NewGauge(prometheus.GaugeOpts{Name: "atoll_upstream_storing_blobs", Help: "Blobs from upstreams that this node is storing."}),
		refused:  with.NewCounter(prometheus.CounterOpts{Name: "atoll_upstream_refused_total", Help: "Fetches that were refused since too many were under way."}),
	}
}

func (m *metrics) lookedUp(repository, kind string, found bool) {
	result := "miss"
	if found {
		result = "hit"
	}
	m.lookups.WithLabelValues(nameOf(repository), kind, result).Inc()
}

var remainingMetric = prometheus.NewDesc("atoll_upstream_limit_remaining", "Pulls left of the upstream's rate limit, as it last told this node.", []string{"upstream"}, nil)

// Describe implements prometheus.Collector.
func (u *Upstreams) Describe(descriptions chan<- *prometheus.Desc) { descriptions <- remainingMetric }

// Collect implements prometheus.Collector.
func (u *Upstreams) Collect(metrics chan<- prometheus.Metric) {
	seen := u.ownReport().GetHealth()
	for _, upstream := range u.Names() {
		if h := seen[upstream.GetRevision()]; h.GetLimitUnixMs() > 0 {
			metrics <- prometheus.MustNewConstMetric(remainingMetric, prometheus.GaugeValue, float64(h.GetRemaining()), upstream.GetName())
		}
	}
}
