package node

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	// maxScrapes bounds the concurrent scrapes, each of which asks every part of the node.
	maxScrapes = 8
	// operationsTimeout bounds one request to the operations port, idleOperations the pause
	// between two on one connection.
	operationsTimeout = 30 * time.Second
	idleOperations    = 2 * time.Minute
)

// newOperationsServer returns the server of the operations port.
func newOperationsServer(ready *readiness, metrics prometheus.Gatherer) *http.Server {
	return &http.Server{
		Handler: operationsHandler(ready, metrics), ReadHeaderTimeout: headerTimeout,
		ReadTimeout: operationsTimeout, WriteTimeout: operationsTimeout, IdleTimeout: idleOperations,
	}
}

// operationsHandler serves the probes and metrics. It needs no login and grants nothing: it
// shows names, addresses and folders of nodes, sizes and counts, but no names of repositories
// or accounts. Profiles, which expose memory, are on the operator's socket only.
//
//	/livez        the process answers; after a fatal error it ends
//	/readyz       the node can serve everything, and has room for clients if any node has: for the balancer
//	/readyz/read  the node can serve reads by digest, which need no quorum
//	/metrics      Prometheus
//
// The Helm chart adds ?budget to either path of readiness. It is a parameter, so that the nodes of 0.7.0 answer too.
func operationsHandler(ready *readiness, metrics prometheus.Gatherer) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", probe(func(*http.Request) error { return nil }))
	mux.HandleFunc("GET /readyz", probe(ready.probed(ready.forClients)))
	mux.HandleFunc("GET /readyz/read", probe(ready.probed(ready.forPulls)))
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes}))
	return mux
}

func probe(check func(*http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		if err := check(r); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			w.Write([]byte(err.Error() + "\n"))
			return
		}
		w.Write([]byte("ok\n"))
	}
}
