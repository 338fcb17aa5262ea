package node

import (
	"context"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/issuers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/issuerkeys"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// openWorkloads lets pods and pipelines log in by the issuers on record.
func (p *parts) openWorkloads() {
	keeper := &issuerkeys.Keeper{Store: p.store, Auth: p.cfg.Auth, Guard: p.guard, Log: p.component("issuers")}
	p.logins.issuerKeys = keeper
	p.logins.workloads.Keys = keeper
	p.logins.sources = append(p.logins.sources, operator.LoginSource{
		Fault: func() string { return "" }, Findings: keeper.Findings, Section: "docs/workloads.md#rotate-an-issuers-keys",
	})
}

func issuerCapability(c *core, keeper *issuerkeys.Keeper) capability {
	return capability{
		routes:  func(a *api.API) { issuers.Register(api.Group{API: a, Trail: &c.trail}, c.store, keeper) },
		metrics: []prometheus.Collector{scrape.Func(keeper.Scrape)},
		problems: func(context.Context) (problems, notes []string, err error) {
			for _, issuer := range c.store.LocalIssuers() {
				if claim := login.ClaimToRequire(issuer.GetUrl()); claim != "" && len(issuer.GetRequired()) == 0 {
					notes = append(notes, fmt.Sprintf("issuer %s gives tokens to anybody: run 'atoll issuer change %[1]s --require %s'", issuer.GetName(), claim))
				}
			}
			return nil, notes, nil
		},
		work: func(ctx context.Context) error {
			c.whilePrimary(keeper.Run)(ctx)
			return nil
		},
		restorers: map[string]restorer{metadata.DefinesIssuer: restoreWith(c.store, restoreIssuer)},
	}
}

func restoreIssuer(ctx context.Context, store *metadata.Store, issuer *atoll.Issuer) error {
	issuer.Revision = 0
	return store.PutIssuer(ctx, issuer)
}
