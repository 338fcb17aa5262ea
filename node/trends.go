package node

import (
	"errors"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// trendCapability tells how storage and pulls develop. The state records the days by itself.
func trendCapability(c *core, operations *operator.Operations) capability {
	room := func() trends.Room {
		silent := func(n *atoll.Node) bool {
			return n.State == atoll.NodeState_NODE_STATE_ACTIVE && !n.Witness &&
				operator.StateOf(n, c.peers.Reachable(n.Id)) != cluster.StateActive
		}
		obstacle, _ := errors.AsType[layout.DiskState](c.blobs.CheckPush())
		return trends.Room{
			Known: !slices.ContainsFunc(c.members(), silent), Obstacle: obstacle,
			Bytes: c.blobs.Pushable(), Factor: c.blobs.Protection().Factor(), Healing: operations.Healing(),
		}
	}
	return capability{routes: func(a *api.API) { trends.Register(a, c.store, room) }}
}
