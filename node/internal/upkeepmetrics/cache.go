package upkeepmetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/blobstore"
)

// cacheMetrics exports metrics of the cache of blobs.
type cacheMetrics struct {
	cache func() (blobstore.CacheStatus, bool)

	blobs, bytes, limit, reads, fills, evicted, rotten *prometheus.Desc
}

// Cache returns the metrics of a cache, which reports false if there is none.
func Cache(cache func() (blobstore.CacheStatus, bool)) prometheus.Collector {
	describe := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("atoll_cache_"+name, help, labels, nil)
	}
	return &cacheMetrics{
		cache:   cache,
		blobs:   describe("blobs", "Blobs of which this node's cache has at least one piece."),
		bytes:   describe("bytes", "Bytes in this node's cache."),
		limit:   describe("limit_bytes", "Bytes that the cache may hold now; shrinks as the disk fills up."),
		reads:   describe("reads_total", "Requests for blobs or ranges that were cached (hit), shared their fills with a running request (join), or neither (miss).", "result"),
		fills:   describe("fills_total", "Pieces that were fetched and kept (done), sent without being kept (passed), no longer wanted when they had come (abandoned), or could not be fetched or written (failed).", "result"),
		evicted: describe("evicted_total", "Pieces evicted for others, or for shards."),
		rotten:  describe("rotten_total", "Pieces dropped because their file was damaged or gone."),
	}
}

// Describe implements prometheus.Collector.
func (m *cacheMetrics) Describe(descriptions chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.blobs, m.bytes, m.limit, m.reads, m.fills, m.evicted, m.rotten} {
		descriptions <- d
	}
}

// Collect implements prometheus.Collector.
func (m *cacheMetrics) Collect(metrics chan<- prometheus.Metric) {
	s, ok := m.cache()
	if !ok {
		return
	}
	gauge := func(d *prometheus.Desc, value uint64) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value))
	}
	count := func(d *prometheus.Desc, value uint64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
	}
	gauge(m.blobs, s.Blobs)
	gauge(m.bytes, s.Bytes)
	gauge(m.limit, s.LimitBytes)
	count(m.reads, s.Hits, "hit")
	count(m.reads, s.Joins, "join")
	count(m.reads, s.Misses, "miss")
	count(m.fills, s.Fills, "done")
	count(m.fills, s.Passed, "passed")
	count(m.fills, s.Abandoned, "abandoned")
	count(m.fills, s.Failed, "failed")
	count(m.evicted, s.Evicted)
	count(m.rotten, s.Rotten)
}
