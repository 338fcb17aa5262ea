package netlab

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
)

// Offsets in a packet that a device hands over: its own header, then that of Ethernet.
const (
	// numberOffset is that of the last byte of the destination's MAC address.
	numberOffset  = deviceHeader + 5
	typeOffset    = deviceHeader + 12
	payloadOffset = deviceHeader + 14
	minPacket     = payloadOffset + 20
)

const (
	typeIPv4 = 0x0800
	typeARP  = 0x0806
	// broadcast is the number that stands for all hosts.
	broadcast = 0xff
)

// Host is a network namespace with one address. Its methods may be called at the same time.
type Host struct {
	name      string
	address   netip.Addr
	number    byte // the last byte of the address
	namespace *namespace
	device    *device
	wires     [256]atomic.Pointer[wire] // by the number of the destination
}

func newHost(name string, subnet netip.Prefix, number byte, home *namespace) (*Host, error) {
	bytes := subnet.Addr().As4()
	h := &Host{name: name, number: number}
	bytes[3] = number
	h.address = netip.AddrFrom4(bytes)
	var err error
	h.namespace, err = home.child(func() error {
		var err error
		h.device, err = newDevice(netip.PrefixFrom(h.address, subnet.Bits()))
		return err
	})
	if err != nil {
		return nil, err
	}
	return h, nil
}

// Name returns the name of the host.
func (h *Host) Name() string { return h.name }

// Address returns the address of the host.
func (h *Host) Address() netip.Addr { return h.address }

// meet tells this host and the others each other's MAC addresses. Only addresses that are added later need ARP.
func (h *Host) meet(others []*Host) (err error) {
	for _, other := range others {
		err = errors.Join(err, h.Do(func() error { return addNeighbour(other.address) }))
		err = errors.Join(err, other.Do(func() error { return addNeighbour(h.address) }))
	}
	return err
}

// forward puts a packet on the wire to its destination, or on all wires if it is a broadcast.
func (h *Host) forward(packet []byte, held *post) {
	if len(packet) < minPacket || etherType(packet) != typeIPv4 && etherType(packet) != typeARP {
		return // IPv6 looks for routers.
	}
	wires := h.wires[:]
	if number := packet[numberOffset]; number != broadcast {
		wires = wires[number : number+1]
	}
	for i := range wires {
		if w := wires[i].Load(); w != nil {
			w.carry(packet, held)
		}
	}
}

func etherType(packet []byte) uint16 { return binary.BigEndian.Uint16(packet[typeOffset:]) }

// Do calls f on a thread that is in the namespace of the host: sockets that f makes and
// processes that it starts are there, goroutines that it starts are not. Do returns the error
// of f, or one that says that the host could not be entered and f was not called. It may be
// called many times at once; each call takes a thread for as long as f runs.
func (h *Host) Do(f func() error) error {
	called := false
	err := h.namespace.do(func() error {
		called = true
		return f()
	})
	if err != nil && !called {
		return fmt.Errorf("enter host %s: %w", h.name, err)
	}
	return err
}

// DialContext connects from the host to an address, whose host part is an IP address, not a
// name. It is meant for http.Transport. Only the making of the socket takes a thread, so
// connections may hang by the thousand.
func (h *Host) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, fmt.Errorf("dial from host %s: no names here: %w", h.name, err)
	}
	dialer := net.Dialer{Control: h.namespace.adopt}
	return dialer.DialContext(ctx, network, address)
}

// Listen listens on an address of the host, of a stream network such as "tcp".
func (h *Host) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	var listener net.Listener
	err := h.Do(func() error {
		var config net.ListenConfig
		var err error
		listener, err = config.Listen(ctx, network, address)
		return err
	})
	return listener, err
}
