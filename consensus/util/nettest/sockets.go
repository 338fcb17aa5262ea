package nettest

import (
	"context"
	"net"
	"testing"
)

// Sockets opens TCP ports and connections.
type Sockets interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// SocketsOf is for helpers that serve both kinds of tests. It returns a Host in virtual time, and real sockets otherwise.
func SocketsOf(t testing.TB, host string) Sockets {
	if network := Of(t); network != nil {
		return network.Host(host)
	}
	return realSockets{}
}

type realSockets struct{}

// Listen implements Sockets.
func (realSockets) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

// Dial implements Sockets.
func (realSockets) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}
