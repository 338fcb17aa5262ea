package node

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/transfers"
)

func importCapability(c *core, operations *operator.Operations) capability {
	return capability{routes: func(a *api.API) { transfers.Register(a, operations, &c.handler, c.guard) }}
}
