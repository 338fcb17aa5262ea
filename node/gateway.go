package node

import (
	"context"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/headers"
	"github.com/atollregistry/atoll/gateway/web"
	"github.com/atollregistry/atoll/node/upgrade"
)

// openGateway opens the server for clients.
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
	auth, err := p.openAuth()
	if err != nil {
		return err
	}
	if p.audit, err = p.openAudit(); err != nil {
		return err
	}
	p.api = api.New(api.Config{
		Release: upgrade.Release(), Policy: p.store.LocalPolicy, Open: auth == nil, OperatorOpen: p.cfg.Auth.EverybodyOperates,
		Unexpected: func(_ context.Context, err error) { logger.Error().Err(err).Msg("API request failed") },
	})
	p.guard = p.newGuard(public)
	p.openEvents()
	p.openWebhooks(public)
	if err := p.openUpstreams(); err != nil {
		return err
	}
	p.openGates()
	p.openEdges()
	pages := web.New(p.api)
	if auth != nil {
		pages.LogInBy(auth.Browsers)
	}
	p.untraced = through(seam, gateway.New(gateway.Config{
		API: p.api, Pages: pages, Usage: p.store, PullEvents: p.webhooks, Upstreams: p.upstreams, Gates: p.keeper, Edges: p.edges,
		Logger: logger, Metrics: p.metrics,
		MaxConcurrentUploads: p.cfg.Limits.Uploads, MaxConcurrentPulls: p.cfg.Limits.Pulls, Places: &p.places,
		Homes:   homes{p.self.Id, p.peers.Nodes, p.members, p.peers.ServesClients, p.blobs.AtHand, p.blobs.Keeps, p.peers.Conn},
		Backlog: &p.backlog, Redirect: gateway.RedirectMode(p.cfg.Registry.Redirect),
		RedirectMinBytes: p.cfg.Registry.RedirectMinBytes, RedirectTTL: p.cfg.Registry.RedirectTTL, PublicURL: public, TrustedProxies: p.proxies, ProxyNotes: &p.proxyNotes,
		RequestsPerSecond: p.cfg.Limits.RequestsPerSecond, RequestBurst: p.cfg.Limits.RequestBurst, RequestsPerClient: p.cfg.Limits.RequestsPerClient,
		RequireIndexChildren: p.cfg.Registry.RequireIndexChildren,
		Audit:                p.audit, AuditPulls: p.cfg.Audit.Pulls,
		Auth: auth, UploadsPerAccount: p.cfg.Limits.UploadsPerAccount, Server: serverOf(p.cfg.Registry),
		Headers: headers, CORSOrigins: p.cfg.Registry.CORSOrigins,
	}, p.store, p.blobs))
	p.handler = p.tracing.Handler(p.untraced)
	pages.Connect(p.handler)
	config, err := p.clientTLS(logger)
	if err != nil {
		return fmt.Errorf("registry.tls: %w", err)
	}
	p.registry = gateway.NewServer(p.handler, config, logger)
	return nil
}
