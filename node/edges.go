package node

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/edge/edgehub"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/recovery/refill"
	"github.com/atollregistry/atoll/node/security/gates"
	atoll "github.com/atollregistry/atoll/proto"
)

func edgeCapability(c *core, refiller *refill.Refiller, keeper *gates.Keeper) capability {
	hub := edgehub.New(edgehub.Config{
		Store: c.store, Peers: c.peers, Gates: keeper, Audit: c.trail.Audit, Log: c.component("edges"),
		Registry: &c.untraced,
	})
	serveSwarms(c, hub)
	refiller.Add(refill.Source{Name: refill.Edges, IsAsked: func() bool { return len(c.store.LocalEdgeGroups()) > 0 }})
	hub.Handle("POST "+edgewire.PathWanted+"{digest}", func(w http.ResponseWriter, r *http.Request, _ *edgehub.Caller) error {
		return refiller.Receive(w, r, refill.Edges, r.PathValue("digest"))
	})
	return capability{
		rpc:        func(server *grpc.Server) { atoll.RegisterEdgesServer(server, hub.Service()) },
		gateway:    func(cfg *gateway.Config) { cfg.Edges, cfg.EdgeCluster = hub, hub.Cluster },
		endStreams: hub.End,
		routes: func(a *api.API) {
			a.Laggards.Edges = hub.Unconfirmed
			edges.Register(a, c.store, hub, &c.trail)
		},
		metrics:   []prometheus.Collector{scrape.Func(hub.Export)},
		problems:  hub.Problems,
		work:      hub.Run,
		lead:      []func(context.Context){hub.Lead},
		restorers: map[string]restorer{metadata.DefinesEdges: restoreWith(c.store, restoreEdgeGroup)},
	}
}

// restoreEdgeGroup adds a group with a new key: one that was stolen must not outlive its cluster.
func restoreEdgeGroup(ctx context.Context, store *metadata.Store, group *atoll.EdgeGroup) error {
	group.Revision = 0
	store.ResetEdgeKey(group)
	return store.PutEdgeGroup(ctx, group)
}
