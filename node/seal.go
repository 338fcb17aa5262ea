package node

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/keys/sealing"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// checkSealKey keeps a member from starting without its cluster's key. A state that is still being filled may name an earlier one.
func (p *parts) checkSealKey() error {
	if p.knownID == "" || p.folder.Identity.Rejoining {
		return nil
	}
	return p.machine.RequireSealKeys()
}

// checkRestart returns why this node would not start with its files as they are now.
func (p *parts) checkRestart() error {
	needed, err := p.machine.NeededSealKeys()
	return cmp.Or(err, cmp.Or(p.nextConfig.Load(), &p.cfg).CheckKeyFiles(needed))
}

// withSealRoutes adds to the operator's socket what the API must not offer.
func (p *parts) withSealRoutes(next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.HandleFunc("GET "+socket.SealKeysPath, func(w http.ResponseWriter, _ *http.Request) {
		needed, err := p.machine.NeededSealKeys()
		socket.Answer(w, needed, err)
	})
	mux.HandleFunc("POST "+socket.SealKeysPath, func(w http.ResponseWriter, r *http.Request) {
		state := p.store.LocalSealing()
		id := cmp.Or(state.GetNextKeyId(), state.GetKeyId()) // A rotation that waits ends with its key.
		if p.store.SealKeys().Require(id) != nil {
			id = state.GetKeyId()
		}
		lines, err := p.store.SealKeys().Lines(id)
		if err != nil {
			err = socket.Refusal("this node has no key that seals the cluster's secrets: 'atoll cluster seal status' says whether they are sealed")
		}
		p.trail.RecordChange(r.Context(), "seal save", "seal key", id, err) // A failing audit log must not cost the last copy.
		socket.Answer(w, lines, err)
	})
	return mux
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
