package gateway

import (
	"net/http"
	"net/netip"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
)

// checkProxies checks a request for signs of a misconfigured proxy.
func (g *gateway) checkProxies(x *exchange, status int) {
	// Behind a proxy that forwards TCP, clients send these headers.
	if peer := proxies.PeerOf(x.r); peer.IsValid() && proxies.IsForwarded(x.r.Header) && !proxies.IsTrusted(peer, g.cfg.TrustedProxies) && !proxies.HasHeader(x.r) {
		g.cfg.ProxyNotes.Add(proxies.NoteForwarded, g.cfg.Logger, "ignoring the Forwarded or X-Forwarded headers of %s, which is not in registry.trusted-proxies: "+
			"the audit log and limits treat it as the client, and pulls are not redirected. If it is your balancer, add it there; clients can send these headers too", peer)
	}
	if g.auth != nil && x.origin.Scheme == "http" && g.exposesPassword(x, status) {
		g.cfg.ProxyNotes.Add(proxies.NotePassword, g.cfg.Logger, "clients send passwords to http://%s, in clear text. If a balancer terminates TLS, "+
			"add it to registry.trusted-proxies and have it set X-Forwarded-Proto; otherwise give the node a certificate", x.origin.Host)
	}
}

// exposesPassword reports whether a client sent its password by plain HTTP, or was told to. A request to a bare address
// without a password may be a balancer's health check.
func (g *gateway) exposesPassword(x *exchange, status int) bool {
	host := proxies.Hostname(x.origin.Host)
	if address, err := netip.ParseAddr(host); proxies.IsLocal(host) || err == nil && address.IsLoopback() || !proxies.ValidHost(x.origin.Host) {
		return false
	}
	return x.login.Name != "" || status == http.StatusUnauthorized && g.auth.Realm == "" && !proxies.IsAddress(host)
}
