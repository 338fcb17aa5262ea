package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/health"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// openHealth connects the verdict on the nodes' networks, disks and clients with those who follow it.
func (p *parts) openHealth(dial transport.Dialer) {
	p.prober = p.newProber(dial)
	p.health = health.New(p.peers, p.pool, p.replica, p.prober, p.component("network"))
	p.peers.Health = p.health
	p.peers.Unserved = p.health.Unserved
	p.ready.impaired = func() error { return p.health.Unready(p.self.Zone) }
}

// isImpaired is for consensus, which is opened first.
func (p *parts) isImpaired(id string) bool { return p.health != nil && p.health.IsImpaired(id) }

func networkCapability(monitor *health.Monitor, blobs *blobstore.Store) capability {
	serve := func(ctx context.Context) error { return monitor.Run(ctx, blobs.AllDisks()) }
	return capability{
		serve:    serve,
		manual:   "docs/troubleshooting.md#a-node-is-set-aside",
		problems: monitor.Problems,
		metrics:  []prometheus.Collector{scrape.Func(monitor.Export)},
	}
}

// networkService implements atoll.NetworkServer.
type networkService struct {
	atoll.UnimplementedNetworkServer
	health  *health.Monitor
	backlog *redirect.Backlog
}

func (networkService) Echo(_ context.Context, message *atoll.EchoMessage) (*atoll.EchoMessage, error) {
	return message, nil
}

func (s networkService) OfferPull(_ context.Context, request *atoll.OfferPullRequest) (*atoll.OfferPullResponse, error) {
	offer := redirect.Offer{Digest: request.Digest, Bytes: request.Bytes, Backlog: request.Backlog, Home: request.Home}
	return &atoll.OfferPullResponse{Accepted: s.backlog.Accept(offer)}, nil
}

func (s networkService) MeasureLink(ctx context.Context, request *atoll.MeasureLinkRequest) (*atoll.MeasureLinkResponse, error) {
	return s.health.MeasureLink(ctx, request.NodeId), nil
}
