package edge

import (
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/atollregistry/atoll/node/internal/swarm"
)

// routeTimeout bounds the look-up of the registry's name when the edge looks for its own address.
const routeTimeout = 3 * time.Second

// openBlobs opens the store of blobs, which also feeds the neighbours.
func (p *process) openBlobs() (_ *swarm.Store, err error) {
	cfg := swarm.Config{Dir: p.folder.path(blobsFolder), Bytes: p.cfg.MaxBytes, Client: p.client, Zone: p.cfg.Zone, Log: p.cfg.Log}
	if p.cfg.PeerListen != "" {
		if cfg.Listener, err = net.Listen("tcp", p.cfg.PeerListen); err != nil {
			return nil, fmt.Errorf("--peer-listen: %w: choose another port, or off", err)
		}
		cfg.Address = p.peerAddress(cfg.Listener.Addr().String())
	}
	store, err := swarm.Open(cfg)
	if err != nil && cfg.Listener != nil {
		cfg.Listener.Close()
	}
	return store, err
}

// peerAddress returns how neighbours reach a listener. On all interfaces, that is by the one towards the cluster, or else by the
// edge's name.
func (p *process) peerAddress(listening string) string {
	if p.cfg.PeerAddress != "" {
		return p.cfg.PeerAddress
	}
	host, port, _ := net.SplitHostPort(listening) // A listener's address has both.
	if !net.ParseIP(host).IsUnspecified() {
		return listening
	}
	registry, _ := url.Parse(p.cfg.Join[0]) // Config.complete has parsed it.
	// Connecting a UDP socket chooses a route, and sends nothing.
	conn, err := net.DialTimeout("udp", net.JoinHostPort(registry.Hostname(), port), routeTimeout)
	if err != nil {
		p.cfg.Log.Warn().Err(err).Msg("the edge can't find its own address, so neighbours will look up its name: give --peer-address")
		return net.JoinHostPort(p.cfg.Name, port)
	}
	defer conn.Close()
	host, _, _ = net.SplitHostPort(conn.LocalAddr().String())
	return net.JoinHostPort(host, port)
}
