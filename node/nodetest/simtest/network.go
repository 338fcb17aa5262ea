package simtest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

const (
	domain = ".example.test"
	// registryName leads to the primary.
	registryName = "registry" + domain
	maxHosts     = 60
	// lookUpTimeout is how long Go's resolver waits for a silent name server by default.
	lookUpTimeout = 10 * time.Second
	// requestTimeout is longer than any wait that a node hides from its clients.
	requestTimeout = 45 * time.Second
)

// lan is the speed of sound links. Without a delay, no fault could fall into the middle of a request.
var lan = nettest.Speed{Delay: 250 * time.Microsecond}

// host is a computer on the network.
type host struct {
	world *world
	name  string
	ip    netip.Addr
	// silentNames counts the faults that keep its name server from answering.
	silentNames atomic.Int32
}

func addressOfHost(number int) netip.Addr {
	return netip.AddrFrom4([4]byte{192, 0, 2, byte(100 + number)})
}

// openNetwork makes the network, the one certificate that all its servers show, and the clients' host.
func (w *world) openNetwork() {
	w.network = nettest.New()
	w.network.SetDefaultSpeed(lan)
	w.cuts = map[[2]*host]int{}
	names := []string{"*" + domain}
	for number := range maxHosts {
		names = append(names, addressOfHost(number).String())
	}
	var err error
	w.certificate, err = identity.MakeRegistryCertificate(scratchFolder("certificate"), names)
	w.must(err)
	ca, err := os.ReadFile(w.certificate.CA)
	w.must(err)
	w.ca = string(ca)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	w.clients = w.newHost("clients")
	w.client = &http.Client{Timeout: requestTimeout, Transport: &http.Transport{
		DialContext: w.clients.plugIn().network().Within(5 * time.Second), TLSClientConfig: &tls.Config{RootCAs: roots}, IdleConnTimeout: time.Minute,
	}}
}

func (w *world) newHost(name string) *host {
	if len(w.hosts) == maxHosts {
		w.must(fmt.Errorf("the steps need more than %d hosts: raise maxHosts", maxHosts))
	}
	h := &host{world: w, name: name, ip: addressOfHost(len(w.hosts))}
	w.hosts = append(w.hosts, h)
	return h
}

// at returns the address of one of its ports.
func (h *host) at(port uint16) string { return netip.AddrPortFrom(h.ip, port).String() }

// LookupNetIP implements dial.Resolver.
func (h *host) LookupNetIP(ctx context.Context, _, name string) (found []netip.Addr, err error) {
	if ip, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{ip}, nil
	}
	if h.silentNames.Load() > 0 {
		_ = loop.Sleep(ctx, lookUpTimeout) // The error is the same.
		return nil, &net.DNSError{Err: "i/o timeout", Name: name, IsTimeout: true, IsTemporary: true}
	}
	w := h.world
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, other := range w.hosts {
		if name == other.name+domain {
			found = append(found, other.ip)
		}
	}
	for _, s := range w.sites() {
		if name == s.name+domain || name == registryName && s == w.primary {
			for _, m := range s.machines {
				found = append(found, m.ip)
			}
		}
	}
	if len(found) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return found, nil
}

// cut silences the links from each host of one group to each of another. Cuts can overlap.
func (w *world) cut(from, to []*host) (heal func()) {
	change := func(by int) {
		for _, a := range from {
			for _, b := range to {
				w.cuts[[2]*host{a, b}] += by
				if w.cuts[[2]*host{a, b}] > 0 {
					w.network.Cut(a.name, b.name)
				} else {
					w.network.Heal(a.name, b.name)
				}
			}
		}
	}
	change(1)
	return func() { change(-1) }
}

// separate is cut in both directions.
func (w *world) separate(these, others []*host) (heal func()) {
	there := w.cut(these, others)
	back := w.cut(others, these)
	return func() {
		there()
		back()
	}
}

// setSpeed changes all its links to other hosts, in both directions.
func (h *host) setSpeed(speed nettest.Speed) {
	for _, other := range h.others() {
		h.world.network.SetSpeed(h.name, other.name, speed)
		h.world.network.SetSpeed(other.name, h.name, speed)
	}
}

// others returns all hosts but this one.
func (h *host) others() []*host {
	return those(h.world.hosts, func(other *host) bool { return other != h })
}

// sockets are those of one process. Once it is dead, it can open no more, whatever its goroutines still do.
type sockets struct {
	host *host
	dead atomic.Bool

	mu        sync.Mutex // guards listeners
	listeners []net.Listener
}

func (h *host) plugIn() *sockets { return &sockets{host: h} }

func (s *sockets) network() dial.Network { return dial.Network{Sockets: s, Resolver: s.host} }

func (s *sockets) wire() nettest.Host { return s.host.world.network.Host(s.host.name).From(s.host.ip) }

// Listen implements dial.Sockets.
func (s *sockets) Listen(address string) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dead.Load() {
		return nil, net.ErrClosed
	}
	listener, err := s.wire().Listen(address)
	if err == nil {
		s.listeners = append(s.listeners, listener)
	}
	return listener, err
}

// Dial implements dial.Sockets.
func (s *sockets) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := s.wire().Dial(ctx, network, address)
	if err == nil && s.dead.Load() {
		conn.Close()
		return nil, net.ErrClosed
	}
	return conn, err
}

// unplug closes the ports of a process that has died.
func (s *sockets) unplug() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dead.Store(true)
	for _, listener := range s.listeners {
		listener.Close()
	}
}
