package node

import (
	"errors"
	"slices"

	atoll "github.com/atollregistry/atoll/proto"
)

var errMaintenance = errors.New("it is in maintenance")

// yieldsForMaintenance reports whether a node should hand over its leadership and its floating addresses. It keeps them if no other
// node could take them.
func (c *core) yieldsForMaintenance(id string) bool {
	if c.peers == nil { // while the node is being opened
		return false
	}
	nodes := c.store.LocalNodes()
	if !slices.ContainsFunc(nodes, func(n *atoll.Node) bool { return n.Id == id && c.peers.InMaintenance(n) }) {
		return false
	}
	return slices.ContainsFunc(c.members(), func(n *atoll.Node) bool {
		return !n.Witness && !c.peers.InMaintenance(n) && (n.Id == c.self.Id || c.peers.ServesClients(n))
	})
}
