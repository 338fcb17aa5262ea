package node

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/edgehub"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// openEdges comes before the gateway, which hands it the requests of edges.
func (p *parts) openEdges() {
	p.edges = edgehub.New(edgehub.Config{
		Store: p.store, Peers: p.peers, Gates: p.keeper, Audit: p.audit, Log: p.component("edges"),
		Registry: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.untraced.ServeHTTP(w, r) }),
	})
	atoll.RegisterEdgesServer(p.rpc, p.edges.Service())
	p.serveSwarms()
}

func (p *parts) edgeCapability(operations *operator.Operations) capability {
	return capability{
		routes:   func(a *api.API) { edges.Register(a, p.store, p.edges, &operations.Trail) },
		metrics:  []prometheus.Collector{p.edges},
		problems: p.edges.Problems,
		work:     p.edges.Run,
		lead:     []func(context.Context){p.edges.Lead},
		restores: metadata.DefinesEdges, restore: p.restoreEdgeGroup,
	}
}

// restoreEdgeGroup adds a group with a new key: one that was stolen must not outlive its cluster.
func (p *parts) restoreEdgeGroup(ctx context.Context, record []byte) error {
	group := &atoll.EdgeGroup{}
	if err := decodeDefinition(record, group); err != nil {
		return err
	}
	group.Revision, group.Seed = 0, metadata.NewEdgeGroup(group.GetName()).GetSeed()
	return p.store.PutEdgeGroup(ctx, group)
}
