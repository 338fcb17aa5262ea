package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// listeners are opened after the data folder is locked, so that a second process of the same
// node reports the lock and not the ports, and before anything in the folder is opened.
type listeners struct{ registry, cluster, operations net.Listener }

type listenFunc func(address string) (net.Listener, error)

// listen opens the node's three ports. A witness has no registry port.
func (p *parts) listen(ctx context.Context, listenTCP listenFunc) error {
	for _, l := range []struct {
		key, address string
		listener     *net.Listener
	}{
		{"registry.listen", p.cfg.Registry.Listen, &p.listeners.registry},
		{"cluster.listen", p.cfg.Cluster.Listen, &p.listeners.cluster},
		{"operations.listen", p.cfg.Operations.Listen, &p.listeners.operations},
	} {
		if p.cfg.Witness && l.listener == &p.listeners.registry {
			continue
		}
		listener, err := listenTCP(p.hostBook.Resolve(ctx, l.address))
		if err != nil {
			return fmt.Errorf("%s: %w", l.key, err)
		}
		*l.listener = listener
		p.closers = append(p.closers, func() error { return ignoreClosed(listener.Close()) })
	}
	return nil
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// registryAddress returns the registry's URL for answers on the socket, where no request shows it. guessed says that no setting has it,
// so that it is made from the node's own addresses. A witness has none of those, and then returns an empty string.
func (p *parts) registryAddress() (address string, guessed bool) {
	if set := cmp.Or(p.cfg.Registry.PublicURL, p.cfg.Registry.URL); set != "" || p.listeners.registry == nil {
		return strings.TrimRight(set, "/"), false
	}
	listens := p.listeners.registry.Addr().(*net.TCPAddr)
	host := listens.IP.String()
	if own, _, err := net.SplitHostPort(p.self.ClusterAddress); err == nil && listens.IP.IsUnspecified() {
		host = own
	}
	if domains := slices.Concat(p.cfg.Registry.TLS.ACME.Domains, p.cfg.Registry.TLS.Issue); len(domains) > 0 {
		host = domains[0]
	}
	u := url.URL{Scheme: "https", Host: net.JoinHostPort(host, strconv.Itoa(listens.Port))}
	if p.cfg.Registry.PlainHTTP {
		u.Scheme = "http"
	}
	return u.String(), true
}
