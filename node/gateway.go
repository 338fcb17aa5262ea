package node

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/gateway/web"
	"github.com/atollregistry/atoll/node/access/auditexport"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/keys/registryca"
)

// registryPort serves clients.
type registryPort struct {
	registry    *http.Server
	logins      logins
	backlog     redirect.Backlog
	places      limit.Places
	pressure    share.Pressure
	fullness    *fullness
	auditQueues []*auditexport.Queue
	proxies     []netip.Prefix // that are trusted
	proxyNotes  proxies.Notes
	// certificates provides the certificate that clients see, and clientAuthority verifies theirs; nil if not used.
	certificates    certificate.Certificates
	clientAuthority *certificate.ClientAuthority
	// acme is certificates if an ACME authority signs them; else nil.
	acme *certificate.ACME
	// issuer is certificates if the cluster signs them; else nil.
	issuer *registryca.Issuer
}

// openGateway opens the capabilities, and the server for clients.
func (p *parts) openGateway(seam func(http.Handler) http.Handler) (err error) {
	logger := p.component("gateway")
	if p.proxies, err = p.cfg.Registry.ProxyNetworks(); err != nil {
		return err
	}
	public, err := p.cfg.Registry.Public()
	if err != nil {
		return err
	}
	headers, err := headers.ParseOwn(p.cfg.Registry.Headers)
	if err != nil {
		return fmt.Errorf("registry.headers: %w", err)
	}
	p.guard = p.newGuard(public)
	auth, err := p.openAuth()
	if err != nil {
		return err
	}
	p.trail.Log = p.component("operator")
	if p.trail.Audit, err = p.openAudit(); err != nil {
		return err
	}
	clientTLS, err := p.clientTLS(logger)
	if err != nil {
		return fmt.Errorf("registry.tls: %w", err)
	}

	a := api.New(api.Config{
		Release: upgrade.Release(), Policy: p.store.LocalPolicy, Open: auth == nil, OperatorOpen: p.cfg.Auth.EverybodyOperates,
		Hosts: p.ownHosts, CachedName: func(name string) string { return upstream.Names(p.store.LocalUpstreams()).Prefixed(name) },
		Unexpected: func(_ context.Context, err error) { logger.Error().Err(err).Msg("API request failed") },
	})
	p.operations = p.newOperations()
	p.ready.budgetHold = p.operations.BudgetHold
	a.Laggards.Nodes = p.nodesBehind
	p.operations.Unconfirmed = a.Unconfirmed
	if p.capabilities, err = p.openCapabilities(a, public); err != nil {
		return err
	}

	pages := web.New(a)
	if auth != nil {
		pages.LogInBy(auth.Browsers)
		pages.Login = web.LoginPage{Banner: p.cfg.Auth.Banner, NoPasswords: auth.NoPasswords}
	}
	cfg := gateway.Config{
		CheckPush: func() error { return cmp.Or(p.checkLogSpace(), p.blobs.CheckPush()) },
		API:       a, Pages: pages, Usage: p.store, Want: p.store.Want, AwaitLeader: p.awaitLeader, Logger: logger, Metrics: p.metrics,
		MaxConcurrentUploads: p.cfg.Limits.Uploads, MaxConcurrentPulls: p.cfg.Limits.Pulls, Places: &p.places,
		Homes:   homes{p.self.Id, p.peers.Nodes, p.members, p.takesRedirects, p.blobs.AtHand, p.blobs.Keeps, p.peers.Conn, p.cfg.Registry.RedirectAcrossZones},
		Backlog: &p.backlog, Redirect: redirect.RedirectMode(p.cfg.Registry.Redirect),
		RedirectMinBytes: p.cfg.Registry.RedirectMinBytes, RedirectTTL: p.cfg.Registry.RedirectTTL, PublicURL: public, TrustedProxies: p.proxies, ProxyNotes: &p.proxyNotes,
		RequestsPerSecond: p.cfg.Limits.RequestsPerSecond, RequestBurst: p.cfg.Limits.RequestBurst, RequestsPerClient: p.cfg.Limits.RequestsPerClient,
		RequireIndexChildren: p.cfg.Registry.RequireIndexChildren,
		Audit:                p.trail.Audit, AuditPulls: p.cfg.Audit.Pulls,
		Auth: auth, UploadsPerAccount: p.cfg.Limits.UploadsPerAccount, Server: serverOf(p.cfg.Registry),
		Headers: headers, CORSOrigins: p.cfg.Registry.CORSOrigins,
	}
	p.register(a, &cfg)
	p.untraced.Handler = through(seam, gateway.New(cfg, p.store, p.blobs))
	p.handler.Handler = p.tracing.Handler(p.untraced.Handler)
	pages.Connect(p.handler.Handler)
	p.registry = connection.NewServer(p.handler.Handler, clientTLS, logger)
	for _, c := range p.capabilities {
		p.registry.Handler = through(c.middleware, p.registry.Handler)
	}
	return nil
}
