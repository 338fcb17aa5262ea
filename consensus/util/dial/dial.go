// Package dial connects to names that have several addresses. net.Dialer gives each a share of its whole timeout, so one machine that
// is off holds up every connection. Each connection that it makes notices a peer that has gone silent.
package dial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/bounded"
)

const (
	// headStart is how long an address is tried alone.
	headStart = 300 * time.Millisecond
	// An address that has answered in place of another comes first for rememberFor. Then the order of DNS spreads the load again.
	rememberFor     = time.Minute
	rememberedNames = 1024
	// longestSilence is how long a peer may acknowledge nothing before its connection fails.
	longestSilence = time.Minute
)

// Func is like net.Dialer.DialContext, for the network tcp.
type Func = func(ctx context.Context, network, address string) (net.Conn, error)

// standIn is an address that has answered when the first one has not.
type standIn struct {
	ip    netip.Addr
	since time.Time
}

// standIns are by host and port. All dialers share them, since a command makes several clients.
var standIns = bounded.Cache[string, standIn](rememberedNames)

// Within is the same for Network.Within.
func Within(timeout time.Duration) Func { return Network{}.Within(timeout) }

type racer struct {
	timeout time.Duration
	lookUp  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	connect Func
}

func (r racer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if r.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.timeout)
		defer cancel()
	}
	host, port, _ := net.SplitHostPort(address) // The dialer explains a malformed one.
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return r.connect(ctx, network, address)
	}
	ips, err := r.lookUp(ctx, "ip", host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	ips = inOrder(ips, address)
	won := r.race(ctx, network, ips, port)
	if won.err == nil && won.ip != ips[0] {
		standIns.Add(address, standIn{won.ip, time.Now()})
	}
	return won.conn, won.err
}

// inOrder puts a stand-in first, and an address of the other family second, in case the first one has no route.
func inOrder(ips []netip.Addr, address string) []netip.Addr {
	move := func(from, to int) {
		if from > to {
			ips = slices.Concat(ips[:to], ips[from:from+1], ips[to:from], ips[from+1:])
		}
	}
	if known, found := standIns.Get(address); found && time.Since(known.since) < rememberFor {
		move(slices.Index(ips, known.ip), 0)
	}
	move(slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() != ips[0].Unmap().Is4() }), 1)
	return ips
}

type attempt struct {
	ip   netip.Addr
	conn net.Conn
	err  error
}

// race begins an attempt after each headStart and after each failure. It returns the first success, or else the first failure.
func (r racer) race(ctx context.Context, network string, ips []netip.Addr, port string) attempt {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan attempt)
	over := make(chan struct{})
	defer close(over)
	try := func(ip netip.Addr) {
		conn, err := r.connect(ctx, network, net.JoinHostPort(ip.Unmap().String(), port))
		select {
		case ended <- attempt{ip, conn, err}:
		case <-over:
			if err == nil {
				_ = conn.Close() // Nothing was sent.
			}
		}
	}
	var firstErr error
	for begun, failed := 0, 0; failed < len(ips); {
		var next <-chan time.Time
		if begun < len(ips) {
			go try(ips[begun])
			begun++
			next = time.After(headStart)
		}
		select {
		case <-next:
		case result := <-ended:
			if result.err == nil {
				return result
			}
			firstErr = cmp.Or(firstErr, result.err)
			failed++
		}
	}
	return attempt{err: firstErr}
}
