package node

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/addresses"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// openAddresses comes before the first heartbeat.
func (p *parts) openAddresses() {
	p.floating = &addresses.Service{
		Store: p.store, Peers: p.peers, Log: p.component("addresses"),
		Unready: p.unreadyForAddresses, Confirmed: p.ready.isCurrent, Closing: p.ready.closing.Load,
		ClientFault: p.health.AddressFault, IsReached: p.health.IsReached,
	}
}

// unreadyForAddresses returns why this node should take no floating address. A full node keeps them, since a move would break its transfers.
func (p *parts) unreadyForAddresses() error {
	if err := p.ready.forPulls(); err != nil {
		return err
	}
	if listens, ok := p.listeners.registry.Addr().(*net.TCPAddr); !ok || !listens.IP.IsUnspecified() {
		return errors.New("registry.listen names one address, and must name only a port")
	}
	if err := p.ready.forWrites(); err != nil {
		return err
	}
	if p.yieldsForMaintenance(p.self.Id) {
		return errMaintenance
	}
	return p.ready.impaired()
}

// isCurrent reports whether the node has had a quorum so lately that the leader can't have given it up as silent.
func (r *readiness) isCurrent() bool {
	last := r.lastRead.Load()
	return last != nil && time.Since(*last) < 2*readinessInterval
}

// floatingPorts returns where the cluster answers at its floating addresses, if all nodes have this one's ports.
func (p *parts) floatingPorts() (hostPorts []string) {
	current, _ := p.store.LocalFloatingAddresses() // A damaged state ends the node.
	for _, record := range current.GetAddresses() {
		for _, own := range p.guard.Own {
			hostPorts = append(hostPorts, net.JoinHostPort(record.Address, strconv.Itoa(int(own.Port()))))
		}
	}
	return hostPorts
}

func addressCapability(c *core, service *addresses.Service) capability {
	return capability{
		routes:   func(a *api.API) { service.Register(api.Group{API: a, Trail: &c.trail}) },
		rpc:      func(server *grpc.Server) { atoll.RegisterAddressesServer(server, service) },
		metrics:  []prometheus.Collector{scrape.Func(service.Export)},
		manual:   "docs/addresses.md#failures",
		problems: service.Problems,
		lead:     []func(context.Context){service.Lead},
	}
}
