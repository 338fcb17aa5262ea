package nemesis

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

// rivals is the number of connections that compete with those of atoll between two nodes.
const rivals = 8

// fullLink bounds the bandwidth of a node's links, and keeps their queues full in both directions until ctx ends.
func fullLink(ctx context.Context, f *Field, node, others []*cluster.Node) error {
	var ends []net.Conn
	for _, other := range others {
		for range rivals {
			pair, err := connect(ctx, f.Network.Host(other.Name), f.Network.Host(node[0].Name))
			if err != nil {
				return fmt.Errorf("connect the hosts of %s and %s: %w", other.Name, node[0].Name, err)
			}
			ends = append(ends, pair...)
		}
	}
	if err := f.both(node, others, netlab.Link{BytesPerSecond: 20 * megabit}); err != nil {
		return err
	}
	for _, end := range ends {
		go sendZeros(end)
		go func() { _, _ = io.Copy(io.Discard, end) }()
	}
	return nil
}

// connect returns both ends of a new connection between two hosts. They are closed when ctx ends.
func connect(ctx context.Context, from, to *netlab.Host) ([]net.Conn, error) {
	listener, err := to.Listen(ctx, "tcp", netip.AddrPortFrom(to.Address(), 0).String())
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	dialed, err := from.DialContext(ctx, "tcp", listener.Addr().String())
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { dialed.Close() })
	accepted, err := listener.Accept()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { accepted.Close() })
	return []net.Conn{dialed, accepted}, nil
}

// sendZeros writes to a connection until it is closed.
func sendZeros(conn net.Conn) {
	zeros := make([]byte, 64<<10)
	for {
		if _, err := conn.Write(zeros); err != nil {
			return
		}
	}
}
