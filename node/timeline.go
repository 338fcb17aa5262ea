package node

import (
	"context"
	"strings"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/internal/timeline"
	atoll "github.com/atollregistry/atoll/proto"
)

// timelineCapability records what happens to the cluster, and remembers this node's traffic.
func (p *parts) timelineCapability() capability {
	service := timeline.New(timeline.Config{
		Store: p.store, Replica: p.replica, Peers: p.peers, Blobs: p.blobs, Log: p.component("timeline"),
		LastQuorum: p.ready.lastRead.Load, SetAside: p.whySetAside,
	})
	return capability{
		routes:  func(a *api.API) { service.Register(api.Group{API: a, Trail: &p.trail}) },
		rpc:     func(server *grpc.Server) { atoll.RegisterTimelineServer(server, service) },
		gateway: func(cfg *gateway.Config) { cfg.Metrics = service.Tap(cfg.Metrics) },
		serve:   service.Run,
		lead:    []func(context.Context){service.Lead},
	}
}

// whySetAside returns the reason that the status gives; empty if the node is not set aside.
func (p *parts) whySetAside(id string) string {
	if !p.health.IsSetAside(id) {
		return ""
	}
	problems, _, _ := p.health.Problems(context.Background()) // It reads only memory.
	for _, member := range p.members() {
		for _, problem := range problems {
			if reason, found := strings.CutPrefix(problem, "node "+member.Name+" is set aside, since "); found && member.Id == id {
				return reason
			}
		}
	}
	return "it only half worked"
}
