package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/atollregistry/atoll/jepsen/netlab"
)

const (
	// farBytesPerSecond is 100 Mbit/s, which two cores fill while they run both sites.
	farBytesPerSecond = 12_500_000
	farRoundTrip      = 100 * time.Millisecond
	// slowStart is how long a new connection gets to reach its speed.
	slowStart = 20 * farRoundTrip
)

// farLink joins two sites on loopback. Not every kernel has netem, and a proxy that delays bytes would hide TCP's handshake,
// slow start and losses. So each connection is relayed through jepsen's switch, which delays packets.
type farLink struct {
	network   *netlab.Network
	ends      [2]*netlab.Host
	listeners []net.Listener
}

// open makes the link. The caller closes it, also after an error.
func (f *farLink) open() (err error) {
	if f.network, err = netlab.New(netip.MustParsePrefix(subnet+"0/24"), 0); err != nil {
		return err
	}
	for i := range f.ends {
		if f.ends[i], err = f.network.Add(fmt.Sprint(i)); err != nil {
			return fmt.Errorf("%w: run the command as root", err)
		}
	}
	link := netlab.Link{Delay: farRoundTrip / 2, BytesPerSecond: farBytesPerSecond}
	return errors.Join(f.network.SetLink("0", "1", link), f.network.SetLink("1", "0", link))
}

func (f *farLink) close() error {
	for _, listener := range f.listeners {
		listener.Close()
	}
	if f.network == nil {
		return nil
	}
	return f.network.Close()
}

// expose returns the address by which the other end reaches a server at one end.
func (f *farLink) expose(ctx context.Context, end int, server func() (net.Conn, error)) (string, error) {
	exit, err := f.ends[end].Listen(ctx, "tcp", f.ends[end].Address().String()+":0")
	if err != nil {
		return "", err
	}
	f.listeners = append(f.listeners, exit)
	entry, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		return "", err
	}
	f.listeners = append(f.listeners, entry)
	go netlab.Relay(exit, server)
	go netlab.Relay(entry, func() (net.Conn, error) { return f.ends[1-end].DialContext(ctx, "tcp", exit.Addr().String()) })
	return entry.Addr().String(), nil
}

// plainRate returns the bytes per second of one download, after its slow start.
func (f *farLink) plainRate(ctx context.Context, d time.Duration) (float64, error) {
	unmeasured := int64(slowStart.Seconds() * farBytesPerSecond)
	measured := int64(d.Seconds() * farBytesPerSecond)
	address, err := f.expose(ctx, 0, func() (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			_, _ = far.Write(make([]byte, unmeasured+measured)) // The reader notices an early end.
		}()
		return near, nil
	})
	if err != nil {
		return 0, err
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if _, err := io.CopyN(io.Discard, conn, unmeasured); err != nil {
		return 0, err
	}
	began := time.Now()
	_, err = io.CopyN(io.Discard, conn, measured)
	return float64(measured) / time.Since(began).Seconds(), err
}
