package node

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/node/keys/keylist"
	"github.com/atollregistry/atoll/node/keys/registryca"
)

// keyCapability lists the keys. issuer is nil unless registry.tls.issue is set.
func keyCapability(c *core, issuer *registryca.Issuer) capability {
	sources := keylist.Sources{Store: c.store, Config: &c.cfg, Holdings: c.peers.Holdings, Issuer: issuer}
	return capability{routes: func(a *api.API) { keys.ListKeys.Handle(api.Group{API: a}, sources.List) }}
}
