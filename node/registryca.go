package node

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/keys/registryca"
	atoll "github.com/atollregistry/atoll/proto"
)

// registryCACapability shows and replaces the registry's CA. issuer is nil unless registry.tls.issue is set.
func registryCACapability(c *core, issuer *registryca.Issuer) capability {
	showAfter := func(step func(context.Context) error) func(context.Context, *api.None) (cluster.RegistryCA, error) {
		return func(ctx context.Context, _ *api.None) (cluster.RegistryCA, error) {
			if issuer == nil {
				return cluster.RegistryCA{}, &api.Error{
					Status: http.StatusConflict, Code: "registry_ca_unused",
					Message: "this node does not issue its certificate for clients: ask a node that has registry.tls.issue set, " +
						"or give clients the CA that has signed the certificate (docs/tls.md#certificates-from-files)",
				}
			}
			if err := step(ctx); err != nil {
				return cluster.RegistryCA{}, err
			}
			record, err := c.store.RegistryCertificate()
			ca := cluster.DescribeRegistryCA(issuer.CA())
			ca.CrossSigned = len(record.GetCaCrossCertificate()) > 0
			return ca, err
		}
	}
	replace := func(ctx context.Context) error {
		if err := c.store.RequirePrimary(ctx); err != nil { // A standby has its primary's CA.
			return err
		}
		return issuer.Replace(ctx)
	}
	routes := func(a *api.API) {
		g := api.Group{API: a, Trail: &c.trail}
		cluster.GetRegistryCA.Handle(g, showAfter(issuer.Ensure))
		cluster.ReplaceRegistryCA.Handle(g, showAfter(replace))
	}
	restore := func(ctx context.Context, _ *metadata.Store, backedUp *atoll.RegistryCertificate) error {
		if issuer == nil {
			return nil
		}
		if backedUp.GetSealed() != nil {
			return issuer.Await(ctx, backedUp)
		}
		return issuer.Restore(ctx, backedUp)
	}
	restorers := map[string]restorer{metadata.DefinesRegistryCA: restoreWith(c.store, restore)}
	if issuer == nil {
		return capability{routes: routes, restorers: restorers}
	}
	expiry := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "atoll_gateway_ca_expiry_timestamp_seconds", Help: "When the CA of registry.tls.issue expires; 0 if there is none yet.",
	}, func() float64 {
		if ca := issuer.CA(); ca != nil {
			return float64(ca.NotAfter.Unix())
		}
		return 0
	})
	takeAwaited := func(ctx context.Context) {
		isSealed := func() bool { return c.store.LocalSealing() != nil } // Until then, the CA's key would be stored in the clear.
		for c.store.PollIf(ctx, follow.Interval, isSealed) == nil {
			if err := issuer.TakeAwaited(ctx, c.store.SealKeys()); err != nil && ctx.Err() == nil {
				issuer.Log.Warn().Err(err).Msg("could not take over the restored CA of the registry, trying again")
			}
		}
	}
	return capability{
		routes:    routes,
		lead:      []func(context.Context){takeAwaited},
		restorers: restorers,
		metrics:   []prometheus.Collector{expiry},
		manual:    "docs/tls.md#a-certificate-from-the-cluster",
		problems:  func(context.Context) (problems, notes []string, err error) { return issuer.Problems(), nil, nil },
	}
}

// takesRedirects reports whether a client that is sent to another node would trust it, and be served there.
func (p *parts) takesRedirects(member *atoll.Node) bool {
	return p.peers.ServesClients(member) && !p.health.RedirectFails(member.Id) && (p.issuer == nil || p.issuer.Covers(member))
}
