package nettest

import (
	"net"
	"sync"
)

// Network connects hosts, which are known by name. Each direction between two hosts is a link of its own. Addresses belong to
// no host, so one host can take over the address of another.
type Network struct {
	mu    sync.Mutex // guards the network with all its links, listeners and connections
	speed Speed      // of links that have none of their own
	links map[route]*link
	// listeners has the last listener of each address, even if it is closed: its host is the one that refuses connections.
	listeners map[string]*listener
	conns     map[*conn]struct{}
	ports     int // how many were handed out
}

// route names a link by its hosts.
type route struct{ from, to string }

// New returns a network without delay or limit. It also works on the real clock.
func New() *Network {
	return &Network{
		links:     make(map[route]*link),
		listeners: make(map[string]*listener),
		conns:     make(map[*conn]struct{}),
	}
}

// SetDefaultSpeed sets the speed of all links for which SetSpeed was not called.
func (n *Network) SetDefaultSpeed(speed Speed) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.speed = speed
}

// SetSpeed sets the speed of what one host sends to another from now on.
func (n *Network) SetSpeed(from, to string, speed Speed) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).speed = &speed
}

// Cut keeps what one host sends from reaching another, without an error for either. Open connections still work in the other
// direction. New ones need both.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).cut = true
}

// Heal undoes Cut. What has not arrived is sent again, as TCP would.
func (n *Network) Heal(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).heal()
}

// Reset breaks the connections between two hosts at both ends. What was not read yet is lost.
func (n *Network) Reset(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.link == n.link(a, b) || c.link == n.link(b, a) {
			c.reset()
		}
	}
}

// Reboot breaks all connections of a host at its own end. The other ends learn of that by their links, so not while these are cut.
func (n *Network) Reboot(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.link.from == host {
			c.reset()
			c.link.send(0, c.peer.reset)
		}
	}
}

func (n *Network) resetAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		c.reset()
	}
}

// link returns the link from one host to another. n.mu is held.
func (n *Network) link(from, to string) *link {
	key := route{from, to}
	if n.links[key] == nil {
		n.links[key] = &link{from: from, mu: &n.mu, speed: &n.speed}
	}
	return n.links[key]
}

// nextAddress returns an address with the next ephemeral port. n.mu is held.
func (n *Network) nextAddress(ip net.IP) *net.TCPAddr {
	const firstPort, ports = 1 << 15, 1 << 15
	n.ports++
	return &net.TCPAddr{IP: ip, Port: firstPort + n.ports%ports}
}
