package node

import (
	"github.com/atollregistry/atoll/consensus/linux"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/space"
)

// Unless the operator has set a reserve, it is 1/reserveShare of a file system, and at most maxReserve.
const reserveShare, maxReserve = 20, 4 << 30

// spareBytes returns the room for temporary files in the first data folder, whose reserve the log needs. Other disks don't help.
func (c *core) spareBytes() uint64 {
	free, total, err := linux.Space(c.folder.Path)
	if err != nil {
		c.log.Warn().Err(err).Msg("can't read the free space of the data folder")
		return 0
	}
	return beyondReserve(free, total, c.cfg.ReserveBytes)
}

func beyondReserve(free, total, reserve uint64) uint64 {
	return free - min(free, reserveOf(total, reserve))
}

func reserveOf(total, configured uint64) uint64 {
	if configured == 0 {
		return min(total/reserveShare, maxReserve)
	}
	return configured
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
