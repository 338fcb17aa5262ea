package node

import (
	"context"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/health/timeline"
	atoll "github.com/atollregistry/atoll/proto"
)

// openTimeline records what happens to the cluster, and remembers this node's traffic.
func (p *parts) openTimeline() (*timeline.Service, capability) {
	service := timeline.New(timeline.Config{
		Store: p.store, Replica: p.replica, Peers: p.peers, Blobs: p.blobs, Log: p.component("timeline"),
		LastQuorum: p.ready.lastRead.Load, SetAside: p.health.WhySetAside, Unserved: p.health.Unserved, Addresses: p.floating.Local,
	})
	return service, capability{
		routes:  func(a *api.API) { service.Register(api.Group{API: a, Trail: &p.trail}) },
		rpc:     func(server *grpc.Server) { atoll.RegisterTimelineServer(server, service) },
		gateway: func(cfg *gateway.Config) { cfg.Metrics = service.Tap(cfg.Metrics) },
		serve:   service.Run,
		lead:    []func(context.Context){service.Lead, service.RecordTraffic},
	}
}
