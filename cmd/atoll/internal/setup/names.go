package setup

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/node/health/clientpath"
)

// planAddresses decides how nodes and clients reach this machine. member is the host that it joins, if any.
func (m *machine) planAddresses(ctx context.Context, member string, neighbours []netip.Addr) (err error) {
	if m.cfg, err = m.plan.load(); err != nil {
		return err
	}
	m.nodeHost = cmp.Or(m.nodeHost, clientpath.Host("//"+m.cfg.Cluster.Address))
	if m.nodeHost == "" {
		hostname, _ := os.Hostname() // The node's name stands in for it.
		candidates := candidateNames(hostname, m.cfg.Name, clientpath.Host(m.cfg.Registry.PublicURL), member)
		if m.nodeHost, err = findHost(ctx, candidates, neighbours); err != nil {
			return err
		}
	}
	m.plan.suggest("cluster.address", strconv.Quote(net.JoinHostPort(m.nodeHost, portOf(m.cfg.Cluster.Listen))))
	switch {
	case m.cfg.Witness || m.cfg.Registry.URL != "" || m.cfg.Registry.PlainHTTP:
	case isAddress(m.nodeHost):
		m.report(warning, "redirects to this node stay off: clients follow them only to a host name, and %s has none of its own that resolves: "+
			"add one to DNS, and give it with --node-host", m.nodeHost)
	case !m.isCertified(m.nodeHost):
		m.report(warning, "redirects to this node stay off: the registry's certificate is not for %s: choose another --node-host, "+
			"or replace the certificate and set registry.url", m.nodeHost)
	default:
		m.plan["registry.url"] = strconv.Quote(httpsURL(m.nodeHost, m.cfg.Registry.Listen))
		m.report(passed, "redirects lead to %s, which all clients must be able to resolve and reach", m.nodeHost)
	}
	return nil
}

// candidateNames returns the full names that a machine may have: its host name, and its short names in the domains of related hosts.
// A name without a domain would not resolve for clients elsewhere.
func candidateNames(hostname, nodeName, registry, member string) (names []string) {
	hostname = strings.ToLower(hostname)
	short, _, _ := strings.Cut(hostname, ".")
	for _, related := range []string{member, registry, hostname} {
		_, domain, hasDomain := strings.Cut(related, ".")
		for _, name := range []string{short + "." + domain, nodeName + "." + domain} {
			if hasDomain && !isAddress(related) && name != registry && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// findHost returns the first name that leads to this machine, or else an address, preferably in the subnet of a neighbour.
func findHost(ctx context.Context, candidates []string, neighbours []netip.Addr) (string, error) {
	own, err := ownAddresses()
	if err != nil {
		return "", err
	}
	for _, name := range candidates {
		found := resolve(ctx, name)
		if slices.ContainsFunc(own, func(address netip.Prefix) bool { return slices.Contains(found, address.Addr()) }) {
			return name, nil
		}
	}
	for _, address := range own {
		if slices.ContainsFunc(neighbours, address.Contains) {
			return address.Addr().String(), nil
		}
	}
	if len(own) == 0 {
		return "", errors.New("this machine has no address that others can reach: connect it, or name it with --node-host")
	}
	return own[0].Addr().String(), nil
}

// ownAddresses returns the addresses that other machines may reach, each with the length of its subnet.
func ownAddresses() (own []netip.Prefix, err error) {
	all, err := net.InterfaceAddrs()
	for _, address := range all {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			own = append(own, prefix)
		}
	}
	return own, err
}

// resolve returns the addresses of a host, or none if the lookup fails.
func resolve(ctx context.Context, host string) (found []netip.Addr) {
	ctx, cancel := context.WithTimeout(ctx, networkTimeout)
	defer cancel()
	words, _ := net.DefaultResolver.LookupHost(ctx, host)
	if slices.Contains(words, "127.0.1.1") {
		// Debian's /etc/hosts hides what DNS says about the machine's own name, and Go can't skip that file.
		answer, _ := exec.CommandContext(ctx, "getent", "--service=dns", "ahosts", host).Output()
		words = append(words, strings.Fields(string(answer))...)
	}
	for _, word := range words {
		if address, err := netip.ParseAddr(word); err == nil {
			found = append(found, address)
		}
	}
	return found
}

// isCertified reports whether the registry's certificate will be valid for a host.
func (m *machine) isCertified(host string) bool {
	source := m.cfg.Registry.TLS
	switch {
	case source.Cert != "":
		pair, err := tls.LoadX509KeyPair(source.Cert, source.Key)
		return err != nil || pair.Leaf.VerifyHostname(host) == nil // checkPlan explains the error.
	case len(source.ACME.Domains) > 0:
		return slices.Contains(source.ACME.Domains, host)
	case len(m.caDomains) > 0:
		return isWithin(host, m.caDomains)
	}
	return true
}

func isWithin(host string, domains []string) bool {
	return slices.ContainsFunc(domains, func(domain string) bool { return strings.HasSuffix("."+strings.ToLower(host), "."+domain) })
}

func isAddress(host string) bool { return net.ParseIP(host) != nil }

// httpsURL returns the URL of a host, with the port of a listen address.
func httpsURL(host, listen string) string {
	return "https://" + strings.TrimSuffix(net.JoinHostPort(host, portOf(listen)), ":443")
}

// portOf returns nothing for a malformed setting, which checkPlan reports.
func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
