// Package hostbook remembers the addresses of the members' host names, so that nodes find each other while the name server is away.
// That only decides where to connect: every connection verifies who is at its other end.
package hostbook

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/dial"
)

const (
	// lateAfter is how long connections wait for a lookup if there are addresses from before. The lookup goes on for lookupTimeout, and
	// its answer serves the next ones.
	lateAfter, lookupTimeout = 300 * time.Millisecond, 10 * time.Second
	// refreshAfter is the age at which Keep repeats a lookup. Connections last, so nothing else would notice that the name server has gone.
	refreshAfter = 30 * time.Second
)

// Book is a dial.Resolver. Safe for concurrent use.
type Book struct {
	network dial.Network

	mu    sync.Mutex // guards hosts and all in them
	hosts map[string]*host
}

type host struct {
	// answer is the name server's last one. worked is where the last connection was made, and outlasts wrong answers.
	answer []netip.Addr
	worked netip.Addr
	// fault is that of the last lookup that has ended.
	fault error
	// asked is when the latest lookup began. pending is closed when that ends, and nil from then on.
	asked   time.Time
	pending chan struct{}
}

func (h *host) addresses() []netip.Addr {
	if !h.worked.IsValid() || slices.Contains(h.answer, h.worked) {
		return slices.Clone(h.answer)
	}
	return append(slices.Clone(h.answer), h.worked)
}

// New returns a book that asks the network's resolver. saved is from Addresses.
func New(network dial.Network, saved map[string][]netip.Addr) *Book {
	b := &Book{network: network, hosts: map[string]*host{}}
	for name, addresses := range saved {
		b.hosts[name] = &host{answer: addresses}
	}
	return b
}

// Dialer returns a function that connects by this book.
func (b *Book) Dialer(dialer *net.Dialer) dial.Func {
	connect := dial.Network{Sockets: b.network.Sockets, Resolver: b}.With(dialer)
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := connect(ctx, network, address)
		if err == nil {
			b.noteConnection(nameIn(address), conn.RemoteAddr())
		}
		return conn, err
	}
}

func (b *Book) noteConnection(name string, remote net.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if at, err := netip.ParseAddrPort(remote.String()); err == nil && b.hosts[name] != nil {
		b.hosts[name].worked = at.Addr().Unmap()
	}
}

// nameIn returns the host of HOST:PORT; empty if that is no name.
func nameIn(address string) string {
	name, _, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(name); err == nil {
		return ""
	}
	return name
}

// LookupNetIP implements dial.Resolver.
func (b *Book) LookupNetIP(ctx context.Context, _, name string) ([]netip.Addr, error) {
	b.mu.Lock()
	if b.hosts[name] == nil { // Its lookup may outlast the first connection, as when one of several name servers is dead.
		b.hosts[name] = &host{}
	}
	h := b.hosts[name]
	b.ask(name, h)
	pending, patience := h.pending, lateAfter-time.Since(h.asked)
	if len(h.addresses()) == 0 {
		patience = 2 * lookupTimeout
	}
	b.mu.Unlock()
	if !await.Signal(ctx, pending, patience) {
		return nil, &net.DNSError{Name: name, Err: "the name server is late", IsTimeout: true, UnwrapErr: ctx.Err()}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case h.pending == nil && h.fault == nil:
		return slices.Clone(h.answer), nil
	case len(h.addresses()) == 0:
		return nil, h.fault
	}
	return h.addresses(), nil
}

// ask begins a lookup, unless one is under way. b.mu is held.
func (b *Book) ask(name string, h *host) {
	if h.pending != nil {
		return
	}
	h.asked, h.pending = time.Now(), make(chan struct{})
	go func() { // ends with its timeout
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		answer, err := b.network.LookUp(ctx, name)
		b.mu.Lock()
		defer b.mu.Unlock()
		if h.fault = err; err == nil {
			for i := range answer {
				answer[i] = answer[i].Unmap()
			}
			h.answer = answer
		}
		close(h.pending)
		h.pending = nil
	}()
}

// Keep has the book remember the names in these addresses (HOST:PORT), and no others. Call it every few seconds.
func (b *Book) Keep(addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	kept := map[string]*host{}
	for _, address := range addresses {
		name := nameIn(address)
		if name == "" {
			continue
		}
		if b.hosts[name] == nil {
			b.hosts[name] = &host{}
		}
		if kept[name] = b.hosts[name]; time.Since(kept[name].asked) >= refreshAfter {
			b.ask(name, kept[name])
		}
	}
	b.hosts = kept
}

// Addresses returns what New needs after a restart. It is the same until an address changes.
func (b *Book) Addresses() map[string][]netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string][]netip.Addr{}
	for name, h := range b.hosts {
		all[name] = slices.SortedFunc(slices.Values(h.addresses()), netip.Addr.Compare)
	}
	maps.DeleteFunc(all, func(_ string, addresses []netip.Addr) bool { return len(addresses) == 0 })
	return all
}

// Fault returns why the name in an address could not be looked up the last time; nil if it could. Where nodes run in containers, one
// that is down has no name, so that counts only if isUp.
func (b *Book) Fault(address string, isUp bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	h := b.hosts[nameIn(address)]
	if h == nil {
		return nil
	}
	if failure, is := errors.AsType[*net.DNSError](h.fault); is && failure.IsNotFound && !isUp {
		return nil
	}
	return h.fault
}

// Resolve replaces the name in HOST:PORT by the address that net.Listen would choose. Without one, it changes nothing.
func (b *Book) Resolve(ctx context.Context, address string) string {
	name := nameIn(address)
	if name == "" {
		return address
	}
	found, _ := b.LookupNetIP(ctx, "ip", name) // Listening reports that.
	if len(found) == 0 {
		return address
	}
	first := found[max(0, slices.IndexFunc(found, func(a netip.Addr) bool { return a.Unmap().Is4() }))]
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(first.Unmap().String(), port)
}
