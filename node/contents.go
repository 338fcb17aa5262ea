package node

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/node/internal/gatekeeper"
	"github.com/atollregistry/atoll/node/internal/inventory"
	"github.com/atollregistry/atoll/node/internal/trust"
)

// contentCapability lets people browse, tag, copy and delete what the registry holds.
func contentCapability(c *core, cache *upstream.Upstreams, verifier *trust.Verifier, layers *inventory.Inventory, keeper *gatekeeper.Keeper) capability {
	return capability{routes: func(a *api.API) {
		copies.RegisterGated(a, &c.handler, keeper.CheckCopy)
		contents.RegisterAdmitting(a, c.store, c.blobs, c.trail.Audit, cache.Admit, verifications{verifier}, layers, keeper)
	}}
}
