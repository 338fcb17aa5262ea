package hostbook

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
)

// nameServer gives all names one address after a delay, or knows none.
type nameServer struct {
	address string
	delay   time.Duration
}

type resolver struct{ atomic.Pointer[nameServer] }

func (r *resolver) LookupNetIP(ctx context.Context, _, name string) ([]netip.Addr, error) {
	server := r.Load()
	select {
	case <-time.After(server.delay):
	case <-ctx.Done():
		return nil, &net.DNSError{Name: name, Err: "i/o timeout", IsTimeout: true}
	}
	if server.address == "" {
		return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
	}
	return []netip.Addr{netip.MustParseAddr(server.address)}, nil
}

func TestBook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const member = "n2:5100"
		dns := &resolver{}
		network := dial.Network{Resolver: dns}
		book := New(network, nil)
		want := func(when, addresses string, within time.Duration) {
			t.Helper()
			began := time.Now()
			got, err := book.LookupNetIP(t.Context(), "ip", "n2")
			if took := time.Since(began); fmt.Sprint(got) != addresses || took > within {
				t.Errorf("%s: %v, %v after %s, want %s within %s", when, got, err, took, addresses, within)
			}
		}
		settle := func() { <-time.After(2 * lookupTimeout) }

		dns.Store(&nameServer{address: "10.0.0.2"})
		book.Keep([]string{member, "10.0.0.3:5100"})
		settle()
		book.noteConnection("n2", net.TCPAddrFromAddrPort(netip.MustParseAddrPort("10.0.0.2:5100")))

		dns.Store(&nameServer{delay: time.Hour})
		want("with a silent server", "[10.0.0.2]", lateAfter)
		want("while that lookup is late", "[10.0.0.2]", 0)
		settle()
		if book.Fault(member, false) == nil {
			t.Error("a silent server is no fault")
		}

		dns.Store(&nameServer{})
		want("without the name", "[10.0.0.2]", 0)
		if book.Fault(member, false) != nil || book.Fault(member, true) == nil {
			t.Error("a missing name must be a fault only for a node that is up")
		}

		dns.Store(&nameServer{address: "10.0.0.9", delay: time.Second})
		want("before a slow server has told of a move", "[10.0.0.2]", lateAfter)
		settle()
		want("after that", "[10.0.0.9 10.0.0.2]", lateAfter)
		settle()

		dns.Store(&nameServer{delay: time.Hour})
		book = New(network, book.Addresses())
		want("after a restart", "[10.0.0.2 10.0.0.9]", lateAfter)
		settle()

		dns.Store(&nameServer{address: "10.0.0.7"})
		want("with a sound server", "[10.0.0.7]", 0)
		if book.Keep(nil); len(book.Addresses()) > 0 {
			t.Errorf("without members it has %v", book.Addresses())
		}
	})
}

func TestSlowLookupOfANewNameServesTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dns := &resolver{}
		dns.Store(&nameServer{address: "10.0.0.2", delay: 5 * time.Second})
		book := New(dial.Network{Resolver: dns}, nil)
		var got []string
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			got = append(got, book.Resolve(ctx, "n2:5100"))
			cancel()
		}
		if fmt.Sprint(got) != "[n2:5100 10.0.0.2:5100]" {
			t.Errorf("two tries of 3 s have found %v", got)
		}
	})
}
