package edge

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge/swarm"
)

const (
	// routeTimeout bounds the look-up of the registry's name when the edge looks for its own address.
	routeTimeout = 3 * time.Second
	// routeEvery is how often it looks again, since a host may get another address.
	routeEvery = time.Minute
)

// openBlobs opens the store of blobs, which also feeds the neighbours.
func (p *process) openBlobs(ctx context.Context) (store *swarm.Store, closeStore func(), err error) {
	cfg := swarm.Config{Dir: p.folder.path(blobsFolder), Bytes: p.cfg.MaxBytes, Client: p.client, Zone: p.cfg.Zone, Log: p.cfg.Log, Network: p.cfg.Network}
	if p.cfg.PeerListen == "" {
		store, err = swarm.Open(cfg)
		return store, store.Close, err
	}
	if cfg.Listener, err = p.cfg.Network.Listen(p.cfg.PeerListen); err != nil {
		return nil, nil, fmt.Errorf("--peer-listen: %w: choose another port, or off", err)
	}
	listening := cfg.Listener.Addr().String()
	if cfg.Address, err = p.peerAddress(listening); err != nil {
		p.cfg.Log.Warn().Err(err).Msg("the edge can't find its own address, so neighbours will look up its name: give --peer-address")
	}
	if store, err = swarm.Open(cfg); err != nil {
		cfg.Listener.Close()
		return nil, nil, err
	}
	stop := loop.Start(ctx, func(ctx context.Context) {
		for pause(ctx, routeEvery) == nil {
			if address, err := p.peerAddress(listening); err == nil {
				store.SetAddress(address)
			}
		}
	})
	return store, func() { stop(); store.Close() }, nil
}

// peerAddress returns how neighbours reach a listener. On all interfaces, that is by the one towards the cluster. With an error,
// it returns an address with the edge's name.
func (p *process) peerAddress(listening string) (string, error) {
	if p.cfg.PeerAddress != "" {
		return p.cfg.PeerAddress, nil
	}
	host, port, _ := net.SplitHostPort(listening) // A listener's address has both.
	if !net.ParseIP(host).IsUnspecified() {
		return listening, nil
	}
	registry, _ := url.Parse(p.cfg.Join[0]) // Config.complete has parsed it.
	// Connecting a UDP socket chooses a route, and sends nothing.
	conn, err := net.DialTimeout("udp", net.JoinHostPort(registry.Hostname(), port), routeTimeout)
	if err != nil {
		return net.JoinHostPort(p.cfg.Name, port), err
	}
	defer conn.Close()
	host, _, _ = net.SplitHostPort(conn.LocalAddr().String())
	return net.JoinHostPort(host, port), nil
}
