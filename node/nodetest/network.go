package nodetest

import (
	"crypto/tls"
	"net/http"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node"
)

// lan is the speed of all links in virtual time. Without a delay, no fault could fall into the middle of a request.
var lan = nettest.Speed{Delay: 250 * time.Microsecond}

// clientNetwork returns the network on which a test reaches its nodes.
func clientNetwork(t testing.TB) nettest.Sockets { return nettest.SocketsOf(t, "client") }

// networkOptions put a node on its test's network, behind links that can be cut.
func (m *Member) networkOptions() []node.Option {
	host := nettest.SocketsOf(m.cluster.t, m.Config.Name)
	dialer := node.WithDialer(m.cluster.links.dialer(host, m.Config.Cluster.Address))
	if nettest.Of(m.cluster.t) == nil {
		return []node.Option{dialer}
	}
	return []node.Option{node.WithNetwork(host), dialer}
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
