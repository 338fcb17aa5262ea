package dial

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// Network is how a process reaches other machines. The zero value is the operating system's, and tests put one in memory in its place.
type Network struct {
	// Sockets, if not nil, replaces the operating system's.
	Sockets Sockets
	// Resolver, if not nil, replaces the operating system's.
	Resolver Resolver
}

// Sockets opens TCP ports and connections, by numeric addresses.
type Sockets interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// Resolver finds the addresses of a name, as net.Resolver does.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Listen opens a TCP port.
func (n Network) Listen(address string) (net.Listener, error) {
	if n.Sockets == nil {
		return net.Listen("tcp", address)
	}
	return n.Sockets.Listen(address)
}

// LookUp returns the addresses of a host.
func (n Network) LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	if n.Resolver == nil {
		return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	}
	return n.Resolver.LookupNetIP(ctx, "ip", host)
}

// With returns a function that tries the addresses of a name with a dialer, whose timeout is for all of them together.
func (n Network) With(dialer *net.Dialer) Func {
	r := racer{timeout: dialer.Timeout, lookUp: dialer.Resolver.LookupNetIP, connect: watched(dialer)}
	if n.Resolver != nil {
		r.lookUp = n.Resolver.LookupNetIP
	}
	if n.Sockets != nil {
		r.connect = onSockets(n.Sockets, dialer)
	}
	return r.dial
}

// Within is With for a dialer that has only a timeout, which is 0 for none.
func (n Network) Within(timeout time.Duration) Func { return n.With(&net.Dialer{Timeout: timeout}) }

func watched(dialer *net.Dialer) Func {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		BoundSilence(conn, longestSilence)
		return conn, err
	}
}

// onSockets asks the dialer's ControlContext before each connection, as the dialer itself would.
func onSockets(sockets Sockets, dialer *net.Dialer) Func {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if dialer.ControlContext != nil {
			if err := dialer.ControlContext(ctx, network, address, nil); err != nil {
				return nil, &net.OpError{Op: "dial", Net: network, Err: err}
			}
		}
		return sockets.Dial(ctx, network, address)
	}
}
