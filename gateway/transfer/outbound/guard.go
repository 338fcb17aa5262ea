package outbound

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
)

// Guard decides where a node may connect to. Whoever chooses a URL, or redirects to one, must not reach with it what trusts this machine.
type Guard struct {
	// Own are the addresses on which this node listens.
	Own []netip.AddrPort
	// Cluster, if set, returns the cluster's other addresses, each as host:port.
	Cluster func() []string
	// Network makes the connections, and looks up the names.
	Network dial.Network
}

// Dialer returns a function that connects within a timeout, and only where the guard allows it.
func (g Guard) Dialer(timeout time.Duration) dial.Func {
	return g.Network.With(&net.Dialer{Timeout: timeout, ControlContext: g.Control})
}

// ErrForbidden is wrapped by a Guard's refusals.
var ErrForbidden = errors.New("atoll does not connect there")

// lookupTimeout bounds the search for the addresses of a name, or of all the cluster's names.
const lookupTimeout = time.Second

// cloudServices tell a machine its credentials, as others do on link-local addresses.
var cloudServices = []netip.Addr{netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("100.100.100.200")}

// HostPort returns a URL's host:port, also if the port goes without saying.
func HostPort(u *url.URL) string {
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))
}

// CheckURL refuses early what Control would refuse. It does not look names up.
func (g Guard) CheckURL(u *url.URL) error {
	to := HostPort(u)
	host, number, _ := net.SplitHostPort(to)
	port, err := strconv.ParseUint(number, 10, 16)
	if err != nil || port == 0 {
		return errors.New("the URL's port is not valid: give one from 1 to 65535")
	}
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	if address, err := netip.ParseAddr(host); err == nil {
		at := netip.AddrPortFrom(address.Unmap(), uint16(port))
		if err := g.check(at); err != nil {
			return err
		}
		to = at.String()
	}
	if slices.ContainsFunc(g.cluster(), func(own string) bool { return strings.EqualFold(own, to) }) {
		return ofCluster(to)
	}
	return nil
}

// CheckRequest is CheckURL for a transport with this Proxy, which may be nil. Control sees only a proxy's address, so the
// addresses of a name behind one are judged here. A name that only the proxy can resolve passes.
func (g Guard) CheckRequest(r *http.Request, proxyFor func(*http.Request) (*url.URL, error)) error {
	if err := g.CheckURL(r.URL); err != nil || proxyFor == nil {
		return err
	}
	if proxy, err := proxyFor(r); err != nil || proxy == nil {
		return err
	}
	host, port, _ := net.SplitHostPort(HostPort(r.URL))
	for _, address := range g.lookUp(r.Context(), host) {
		if err := g.Control(r.Context(), "tcp", net.JoinHostPort(address.String(), port), nil); err != nil {
			return err
		}
	}
	return nil
}

// lookUp returns no address for a name that does not resolve in time, like that of a node that is down.
func (g Guard) lookUp(ctx context.Context, host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, _ := g.Network.LookUp(ctx, host)
	return found
}

// Control is net.Dialer's ControlContext, which is called after a name is resolved and before a connection is made.
func (g Guard) Control(ctx context.Context, _, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	// On these ports one proxy may serve this cluster and others, so only the name tells.
	if err := g.check(to); err != nil || to.Port() == 80 || to.Port() == 443 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for _, own := range g.cluster() {
		if host, port, _ := net.SplitHostPort(own); port == strconv.Itoa(int(to.Port())) {
			if slices.ContainsFunc(g.lookUp(ctx, host), func(a netip.Addr) bool { return a.Unmap() == to.Addr().Unmap() }) {
				return ofCluster(address)
			}
		}
	}
	return nil
}

func (g Guard) cluster() []string {
	if g.Cluster == nil {
		return nil
	}
	return g.Cluster()
}

func ofCluster(address string) error {
	return fmt.Errorf("%s is an address of this cluster: %w", address, ErrForbidden)
}

func (g Guard) check(to netip.AddrPort) error {
	address := to.Addr().Unmap().WithZone("")
	switch {
	case address.IsLinkLocalUnicast():
		return fmt.Errorf("%s is a link-local address: %w", address, ErrForbidden)
	case slices.Contains(cloudServices, address):
		return fmt.Errorf("%s is a cloud's metadata service: %w", address, ErrForbidden)
	case address.IsUnspecified() || address.IsMulticast():
		return fmt.Errorf("%s is not the address of one machine: %w", address, ErrForbidden)
	}
	for _, own := range g.Own {
		if at := own.Addr().Unmap(); own.Port() == to.Port() && (at == address || at.IsUnspecified() && isLocal(address)) {
			return fmt.Errorf("%s is a port of this node: %w", to, ErrForbidden)
		}
	}
	return nil
}

// isLocal reports whether an address is, or may be, one of this machine.
func isLocal(address netip.Addr) bool {
	own, err := net.InterfaceAddrs()
	return err != nil || address.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(address.AsSlice())
	})
}
