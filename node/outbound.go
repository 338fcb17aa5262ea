package node

import (
	"net"
	"net/url"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// newGuard returns what keeps this node from connecting to its own cluster as if it were another registry.
func (p *parts) newGuard(public *url.URL) *outbound.Guard {
	guard := &outbound.Guard{Network: p.network, Cluster: func() (addresses []string) {
		if public != nil {
			addresses = append(addresses, outbound.HostPort(public))
		}
		for _, member := range p.members() {
			addresses = append(addresses, member.ClusterAddress)
			for _, text := range []string{member.RegistryUrl, member.RedirectUrl} {
				if u, err := url.Parse(text); err == nil && u.Host != "" {
					addresses = append(addresses, outbound.HostPort(u))
				}
			}
		}
		return append(addresses, p.floatingPorts()...)
	}}
	for _, listener := range []net.Listener{p.listeners.registry, p.listeners.cluster, p.listeners.operations} {
		if listener != nil { // A witness has no registry port.
			guard.Own = append(guard.Own, listener.Addr().(*net.TCPAddr).AddrPort())
		}
	}
	return guard
}

// passwordFolder has the files with passwords for other registries.
func (c *core) passwordFolder() outbound.PasswordFolder {
	return outbound.PasswordFolder{Path: c.cfg.PasswordFolder, Node: c.self.Name}
}
