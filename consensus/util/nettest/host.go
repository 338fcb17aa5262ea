package nettest

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// Host is one machine's access to a Network.
type Host struct {
	network *Network
	name    string
	source  netip.Addr
}

// Host returns the host with this name.
func (n *Network) Host(name string) Host {
	return Host{network: n, name: name, source: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
}

// From returns the same host, with connections that come from this address instead of 127.0.0.1.
func (h Host) From(source netip.Addr) Host {
	h.source = source
	return h
}

// Listen opens a port. The address is numeric, and port 0 stands for a new one.
func (h Host) Listen(address string) (net.Listener, error) {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	local := net.TCPAddrFromAddrPort(parsed)
	if local.Port == 0 {
		local = n.nextAddress(local.IP)
	}
	if n.listeners[local.String()].isOpen() {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: local, Err: syscall.EADDRINUSE}
	}
	l := &listener{host: h, address: local, changed: sync.NewCond(&n.mu)}
	n.listeners[local.String()] = l
	return l, nil
}

// Dial is like net.Dialer.DialContext for TCP and numeric addresses. It takes one round trip.
func (h Host) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	c, err := h.connect(ctx, parsed.String())
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(parsed), Err: err}
	}
	return c, nil
}

func (h Host) connect(ctx context.Context, address string) (*conn, error) {
	for _, l := range h.roundTrip(address) {
		if err := l.cross(ctx); err != nil {
			return nil, err
		}
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	if !l.isOpen() {
		return nil, syscall.ECONNREFUSED
	}
	client := n.newConn(n.link(h.name, l.host.name), n.nextAddress(h.source.AsSlice()))
	server := n.newConn(n.link(l.host.name, h.name), l.address)
	client.peer = server
	server.peer = client
	l.backlog = append(l.backlog, server)
	l.changed.Broadcast()
	return client, nil
}

// roundTrip returns the links to the host that has last listened on an address, and back.
func (h Host) roundTrip(address string) []*link {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	other := h.name
	if l := n.listeners[address]; l != nil {
		other = l.host.name
	}
	return []*link{n.link(h.name, other), n.link(other, h.name)}
}

type listener struct {
	host    Host
	address *net.TCPAddr
	changed *sync.Cond // on the network's lock
	backlog []*conn
	closed  bool
}

func (l *listener) isOpen() bool { return l != nil && !l.closed }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for !l.closed && len(l.backlog) == 0 {
		l.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.address, Err: net.ErrClosed}
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

// Close implements net.Listener. It also closes the connections that were not accepted yet.
func (l *listener) Close() error {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.address, Err: net.ErrClosed}
	}
	l.closed = true
	for _, c := range l.backlog {
		c.close()
	}
	l.changed.Broadcast()
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.address }
