// Package edgehub is the cluster's side of edges. Every node has a hub, and an edge may send any request to any of them.
// node/edge/DESIGN.md has the invariants.
package edgehub

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/rs/zerolog"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// Config is what a hub needs of its node.
type Config struct {
	Store *metadata.Store
	Peers *peers.Watcher
	// Registry is the node's own, through which warming reads images.
	Registry http.Handler
	Gates    gateway.Gates
	// Audit is nil for no audit log.
	Audit *audit.AuditLog
	Log   zerolog.Logger
}

// Hub answers edges, and knows those that have reported to this node.
type Hub struct {
	cfg    Config
	mux    *http.ServeMux
	topics map[string]func(context.Context, []byte) ([]byte, error)
	// passes are those that were verified. That would be much of the cost of a report.
	passes   *lru.Cache[string, verifiedPass]
	presence presence
	refusals *rate.Limiter
	reviews  *semaphore.Weighted
	// planning is held while a plan is made. plans has a *plan for each group's name.
	planning sync.Mutex
	plans    sync.Map
	// tallies are set while this node leads.
	tallies atomic.Pointer[map[string]*tally]

	ended <-chan struct{}
	// End answers the reports that are held back, so that the node can stop.
	End func()
}

// New returns a hub. It starts nothing.
func New(cfg Config) *Hub {
	ending, end := context.WithCancel(context.Background())
	h := &Hub{
		cfg: cfg, mux: http.NewServeMux(), topics: map[string]func(context.Context, []byte) ([]byte, error){},
		presence: presence{groups: map[string]map[string]*sighting{}}, reviews: semaphore.NewWeighted(reviewsAtOnce), ended: ending.Done(), End: end,
		refusals: rate.NewLimiter(refusalsPerSecond, refusalBurst),
	}
	h.passes = bounded.Cache[string, verifiedPass](maxEdges)
	h.route("POST "+edgewire.PathEnroll, h.enroll)
	h.route("POST "+edgewire.PathReport, h.report)
	h.Handle("POST "+edgewire.PathRenew, answering(h.renew))
	h.Handle("POST "+edgewire.PathResolve, answering(h.resolve))
	h.Handle("POST "+edgewire.PathReview, answering(h.review))
	h.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		refuse(http.StatusNotFound, "route_unknown", "this node speaks %s with edges, and has no such path: upgrade the nodes before the edges", edgewire.Prefix).Write(w)
	})
	h.Answer(topicPresence, h.answerPresence)
	return h
}

// Cluster returns the name by which edges tell this cluster from others, such as one that a backup was restored into.
// Its standbys have the same name.
func (h *Hub) Cluster() string { return versionOf(h.cfg.Store.Family()) }

// ServeHTTP implements http.Handler.
func (h *Hub) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.mux.ServeHTTP(w, r) }

// Handle adds a route for edges that are not removed, by a pattern below edgewire.Prefix like "POST /renew". A handler that has
// begun to answer must return nil.
func (h *Hub) Handle(pattern string, handle func(http.ResponseWriter, *http.Request, *Caller) error) {
	h.route(pattern, func(w http.ResponseWriter, r *http.Request) error {
		r = r.WithContext(metadata.WithBarrier(r.Context())) // On a full link, each question to the leader takes long.
		caller, err := h.identify(r.Context(), r.Header.Get(headers.EdgePass))
		if err != nil {
			return err
		}
		return handle(w, r, caller)
	})
}

func (h *Hub) route(pattern string, handle func(http.ResponseWriter, *http.Request) error) {
	h.mux.HandleFunc(strings.Replace(pattern, " ", " "+edgewire.Prefix, 1), func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set(headers.EdgeCluster, h.Cluster())
		err := handle(w, r)
		if err == nil || r.Context().Err() != nil {
			return
		}
		refused := api.ErrorOf(err)
		if refused == nil {
			h.cfg.Log.Warn().Err(err).Str("route", pattern).Msg("an edge's request failed")
			refused = refuse(http.StatusServiceUnavailable, "unavailable", "the node could not answer: its log says why")
		}
		if refused.Code == edgewire.CodeUnknown {
			w.Header().Set(headers.EdgeRefused, refused.Code)
		}
		refused.Write(w)
	})
}

// answering returns the handler for a message with an answer.
func answering[In, Out any](answer func(context.Context, *Caller, In) (Out, error)) func(http.ResponseWriter, *http.Request, *Caller) error {
	return func(w http.ResponseWriter, r *http.Request, c *Caller) error {
		var in In
		if err := edgewire.ReadJSON(w, r, &in); err != nil {
			return err
		}
		out, err := answer(r.Context(), c, in)
		if err != nil {
			return err
		}
		return edgewire.WriteJSON(w, out)
	}
}

func refuse(status int, code, format string, args ...any) *api.Error {
	return &api.Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}
