package node

import (
	"sort"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/node/space"
	atoll "github.com/atollregistry/atoll/proto"
)

// trendCapability tells how storage and pulls develop. The state records the days by itself.
func trendCapability(c *core) capability {
	room := func() trends.Room { return roomLeft(c) }
	return capability{routes: func(a *api.API) { trends.Register(a, c.store, room) }}
}

// roomLeft returns what the disks can still take.
func roomLeft(c *core) trends.Room {
	takers := 0
	for _, node := range c.store.LocalNodes() {
		if node.GetState() == atoll.NodeState_NODE_STATE_ACTIVE && !node.GetWitness() {
			takers++
		}
	}
	rooms, protection := c.rooms(), c.blobs.Protection()
	return trends.Room{Known: len(rooms) >= takers, Bytes: roomFor(rooms, protection), Factor: protection.Factor()}
}

// roomFor returns how many bytes of large blobs fit. A node takes one shard of an extent, and a zone that must not be needed takes
// no more than there are parity shards. So a large disk among small ones can't be filled.
func roomFor(nodes []space.Room, protection blobstore.Protection) uint64 {
	const step = 1 << 20
	var free uint64
	for _, node := range nodes {
		free += node.Free
	}
	// fits reports whether there is room for extents whose first shards have so many bytes together, as have the second, and so on.
	fits := func(bytes uint64) bool {
		zones, taken := map[string]uint64{}, uint64(0)
		for _, node := range nodes {
			zones[node.Zone] += min(node.Free, bytes)
		}
		for _, inZone := range zones {
			if protection.Zones {
				inZone = min(inZone, uint64(protection.Parity)*bytes)
			}
			taken += inZone
		}
		return taken >= uint64(protection.Data+protection.Parity)*bytes
	}
	steps := sort.Search(int(free/step), func(i int) bool { return !fits(uint64(i+1) * step) })
	return uint64(steps) * step * uint64(protection.Data)
}
