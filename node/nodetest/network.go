package nodetest

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/nettest"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// lan is the speed of all links in virtual time. Without a delay, no fault could fall into the middle of a request.
var lan = nettest.Speed{Delay: 250 * time.Microsecond}

// loopback is the network of tests on the real clock.
type loopback struct{}

// Listen implements socket.Network.
func (loopback) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

// Dial implements socket.Network.
func (loopback) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// clientNetwork returns the network on which a test reaches its nodes.
func clientNetwork(t testing.TB) socket.Network {
	if network := nettest.Of(t); network != nil {
		return network.Host("client")
	}
	return loopback{}
}

// networkOptions put a node on its test's network, behind links that can be cut.
func (m *Member) networkOptions() []node.Option {
	links := &m.cluster.links
	network := nettest.Of(m.cluster.t)
	if network == nil {
		return []node.Option{node.WithDialer(links.dialer(loopback{}, m.Config.Cluster.Address))}
	}
	host := network.Host(m.Config.Name)
	return []node.Option{node.WithNetwork(host), node.WithDialer(links.dialer(host, m.Config.Cluster.Address))}
}

// transport returns an HTTP transport for the member's ports, which uses each connection once.
func (m *Member) transport() *http.Transport {
	transport := &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // Tests of TLS look at more than this.
	}
	if m.cluster != nil {
		transport.DialContext = clientNetwork(m.cluster.t).Dial
	}
	return transport
}
