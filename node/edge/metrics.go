package edge

import (
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/atollregistry/atoll/node/health/scrape"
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
	registry.MustRegister(scrape.Func(m.export), m.requests, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return mux
}

func (m *metrics) export(out scrape.Output) {
	s := m.session.Load()
	out.Gauge("atoll_edge_connected", "1 while the edge is in touch with its cluster.").SetBool(s != nil && s.connected.Load())
	if s == nil {
		return
	}
	stats := s.blobs.Stats()
	fetched := out.Counter("atoll_edge_fetched_bytes_total", "Bytes of blobs fetched, by their source.", "source")
	fetched.Set(float64(stats.FromCluster), "cluster")
	fetched.Set(float64(stats.FromNeighbours), "neighbour")
	out.Counter("atoll_edge_served_bytes_total", "Bytes of blobs sent to clients.").Set(float64(m.served.Load()))
	out.Counter("atoll_edge_fed_bytes_total", "Bytes of blobs sent to neighbours.").Set(float64(stats.ToNeighbours))
	out.Counter("atoll_edge_detours_total", "Times that the edge turned to the cluster because its neighbours were slower.").Set(float64(stats.Detours))
	out.Counter("atoll_edge_neighbours_replaced_total", "Neighbours that were given up as slow, dead or wrong.").Set(float64(stats.Replaced))
	out.Counter("atoll_edge_wrong_pieces_total", "Pieces that failed their verification.").Set(float64(stats.WrongPieces))
	out.Gauge("atoll_edge_cache_bytes", "Bytes of blobs on the edge's disk.").Set(float64(stats.Bytes))
	out.Gauge("atoll_edge_cache_limit_bytes", "The edge's disk budget.").Set(float64(stats.LimitBytes))
	out.Gauge("atoll_edge_files_outdated", "1 while the disk does not take what the edge needs to start without its cluster.").
		SetBool(s.recorder.failing.Load() || s.recorder.isOverdue())

	warm, others := s.warmer.progress()
	failed := 0
	for _, image := range others {
		if image.Problem != "" {
			failed++
		}
	}
	images := out.Gauge("atoll_edge_warm_images", "Images that the edge should keep warm, by their state.", "state")
	images.Set(float64(len(warm)), "warm")
	images.Set(float64(len(others)-failed), "fetching")
	images.Set(float64(failed), "failed")
}
