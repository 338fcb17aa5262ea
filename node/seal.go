package node

import (
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/follow"
	"github.com/atollregistry/atoll/node/identity"
	"github.com/atollregistry/atoll/node/internal/scrape"
	"github.com/atollregistry/atoll/node/internal/sealing"
)

// checkSealKey keeps a member from starting without its cluster's key. A state that is still being filled may name an earlier one.
func (p *parts) checkSealKey() error {
	if p.knownID == "" || p.folder.Identity.Rejoining {
		return nil
	}
	return p.machine.RequireSealKeys()
}

func (p *parts) openSealer() {
	p.sealer = &sealing.Sealer{Store: p.store, Peers: p.peers, Sync: p.machine.Sync, Log: p.component("seal")}
	p.sealer.Keyring, _ = p.credentials.(*identity.Keyring)
	keys := p.folder.SealKeys
	if keys == nil {
		return
	}
	load := func() (changed bool, err error) {
		before := keys.IDs()
		err = p.cfg.LoadSealKeys(keys)
		return !slices.Equal(before, keys.IDs()), err
	}
	p.sealer.File = follow.New("seal keys", p.sealer.Log, load, func(e *zerolog.Event) { e.Strs("ids", keys.IDs()) })
	p.followed["seal-key-file"] = p.sealer.File
}

// sealCapability seals the stored secrets once all nodes have a key, and replaces that key.
func sealCapability(c *core, sealer *sealing.Sealer) capability {
	export := func(out scrape.Output) {
		out.Gauge("atoll_secrets_sealed", "1 if the cluster seals the secrets that it stores.").SetBool(c.store.LocalSealing() != nil)
	}
	sealed := capability{
		routes:   func(a *api.API) { sealer.Register(api.Group{API: a, Trail: &c.trail}) },
		metrics:  []prometheus.Collector{scrape.Func(export)},
		manual:   "docs/seal.md#when-something-fails",
		problems: sealer.Problems,
	}
	if sealer.File != nil {
		sealed.serve = sealer.File.Run
		sealed.lead = []func(context.Context){sealer.Lead}
	}
	return sealed
}
