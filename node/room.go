package node

import (
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/space"
)

// spareBytes returns the room for temporary files in the first data folder, whose reserve the log needs. Other disks don't help.
func (c *core) spareBytes() uint64 {
	spare, err := c.stateRoom.SpareBytes()
	if err != nil {
		c.log.Warn().Err(err).Msg("can't read the free space of the data folder")
		return 0
	}
	return spare
}

// rooms returns the space of the nodes that take shards.
func (c *core) rooms() (rooms []space.Room) {
	for _, member := range c.peers.Members() {
		stats, _, ok := c.peers.LastHeartbeat(member.Id)
		if member.Id == c.peers.Self() {
			stats, ok = c.peers.OwnHeartbeat(), true
		}
		if ok && !member.Witness && operator.StateOf(member, c.peers.Reachable(member.Id)) == operator.StateActive {
			rooms = append(rooms, space.Room{Free: stats.FreeBytes, Capacity: stats.CapacityBytes, Zone: member.Zone})
		}
	}
	return rooms
}
