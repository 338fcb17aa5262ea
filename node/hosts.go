package node

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/url"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// ownHosts returns the hosts under which clients reach the registry. Without a public URL, there may be more.
func (p *parts) ownHosts() reference.Registry {
	addresses := []string{p.cfg.Registry.PublicURL}
	for _, member := range p.store.LocalNodes() {
		addresses = append(addresses, member.GetRegistryUrl())
	}
	_, port, _ := net.SplitHostPort(p.cfg.Registry.Listen) // The node listens there.
	own := reference.Registry{Hosts: []string{p.cfg.Registry.Listen, "localhost:" + port, "127.0.0.1:" + port}}
	for _, address := range addresses {
		if parsed, err := url.Parse(address); err == nil {
			own.Hosts = append(own.Hosts, parsed.Host)
		}
	}
	certificate := p.shownCertificate()
	if certificate != nil {
		for _, name := range certificate.DNSNames {
			own.Aliases = append(own.Aliases, name+":"+port)
			if reference.MayHaveHost(name + "/") { // A bare word is a project, as for docker.
				own.Aliases = append(own.Aliases, name)
			}
		}
		for _, address := range certificate.IPAddresses {
			own.Aliases = append(own.Aliases, net.JoinHostPort(address.String(), port))
		}
	}
	if p.cfg.Registry.PublicURL == "" {
		own.MayBe = func(host string) bool {
			return certificate == nil || certificate.VerifyHostname(proxies.Hostname(host)) == nil
		}
	}
	return own
}

// shownCertificate returns the one that clients see; nil for none.
func (p *parts) shownCertificate() *x509.Certificate {
	if p.certificates == nil {
		return nil
	}
	certificate, err := p.certificates.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil || certificate == nil {
		return nil
	}
	return certificate.Leaf
}
