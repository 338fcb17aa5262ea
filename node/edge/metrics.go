package edge

import (
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

type metrics struct {
	session  *atomic.Pointer[session]
	requests *prometheus.CounterVec
	served   atomic.Uint64
}

func newMetrics(current *atomic.Pointer[session]) *metrics {
	m := &metrics{session: current, requests: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "atoll_edge_requests_total", Help: "Requests of clients, by their result.",
	}, []string{"result"})}
	for _, result := range []string{resultServed, resultOffline, resultRefused, resultFailed} {
		m.requests.WithLabelValues(result)
	}
	return m
}

func (m *metrics) handler() http.Handler {
	registry, mux := prometheus.NewRegistry(), http.NewServeMux()
	registry.MustRegister(m, m.requests, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return mux
}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	connectedDesc = describe("atoll_edge_connected", "1 while the edge is in touch with its cluster.")
	servedDesc    = describe("atoll_edge_served_bytes_total", "Bytes of blobs sent to clients.")
	fetchedDesc   = describe("atoll_edge_fetched_bytes_total", "Bytes of blobs fetched, by their source.", "source")
	fedDesc       = describe("atoll_edge_fed_bytes_total", "Bytes of blobs sent to neighbours.")
	replacedDesc  = describe("atoll_edge_neighbours_replaced_total", "Neighbours that were given up as slow, dead or wrong.")
	wrongDesc     = describe("atoll_edge_wrong_pieces_total", "Pieces that failed their verification.")
	cacheDesc     = describe("atoll_edge_cache_bytes", "Bytes of blobs on the edge's disk.")
	limitDesc     = describe("atoll_edge_cache_limit_bytes", "The edge's disk budget.")
	outdatedDesc  = describe("atoll_edge_files_outdated", "1 while the disk does not take what the edge needs to start without its cluster.")
	warmDesc      = describe("atoll_edge_warm_images", "Images that the edge should keep warm, by their state.", "state")
)

// Describe implements prometheus.Collector.
func (m *metrics) Describe(descriptions chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{connectedDesc, servedDesc, fetchedDesc, fedDesc, replacedDesc, wrongDesc, cacheDesc, limitDesc, outdatedDesc, warmDesc} {
		descriptions <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(metrics chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value uint64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
	}
	counter := func(d *prometheus.Desc, value uint64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
	}
	var connected, outdated, failed uint64
	s := m.session.Load()
	if s != nil && s.connected.Load() {
		connected = 1
	}
	if gauge(connectedDesc, connected); s == nil {
		return
	}
	stats := s.blobs.Stats()
	counter(servedDesc, m.served.Load())
	counter(fetchedDesc, stats.FromCluster, "cluster")
	counter(fetchedDesc, stats.FromNeighbours, "neighbour")
	counter(fedDesc, stats.ToNeighbours)
	counter(replacedDesc, stats.Replaced)
	counter(wrongDesc, stats.WrongPieces)
	gauge(cacheDesc, stats.Bytes)
	gauge(limitDesc, stats.LimitBytes)
	if s.recorder.failing.Load() || s.recorder.isOverdue() {
		outdated = 1
	}
	gauge(outdatedDesc, outdated)
	warm, others := s.warmer.progress()
	for _, image := range others {
		if image.Problem != "" {
			failed++
		}
	}
	gauge(warmDesc, uint64(len(warm)), "warm")
	gauge(warmDesc, uint64(len(others))-failed, "fetching")
	gauge(warmDesc, failed, "failed")
}
