package node

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/node/security/gates"
	"github.com/atollregistry/atoll/node/security/inventory"
	"github.com/atollregistry/atoll/node/security/signers"
)

// contentCapability lets people browse, tag, copy and delete what the registry holds.
func contentCapability(
	c *core, cache *upstream.Upstreams, verifier *signers.Verifier, layers *inventory.Inventory, keeper *gates.Keeper, finder contents.Findings,
) capability {
	return capability{routes: func(a *api.API) {
		copies.Config{Registry: &c.handler, Admit: keeper.CheckCopy, Store: c.store}.Register(a)
		contents.RoutesConfig{
			Store: c.store, Blobs: c.blobs, Log: c.trail.Audit, Admit: cache.CheckName,
			Verifier: verifications{verifier}, Inventory: layers, Gates: keeper, Refuser: keeper, Findings: finder,
		}.Register(a)
	}}
}
