package node

import (
	"fmt"

	"github.com/atollregistry/atoll/consensus"
	atoll "github.com/atollregistry/atoll/proto"
)

// nodePlaces tells consensus the nodes' zones, and which of them are witnesses.
func (p *parts) nodePlaces() map[string]consensus.Place {
	places := make(map[string]consensus.Place)
	for _, node := range p.machine.Nodes() {
		places[node.Id] = consensus.Place{Zone: node.Zone, Witness: node.Witness}
	}
	return places
}

// keepsVoters reports whether the shards are protected only against the loss of nodes, not of a zone. Fewer voters would weaken
// that protection, and the loss of a zone would stop pulls nevertheless.
func (p *parts) keepsVoters() bool { return !p.blobs.Protection().Zones }

// checkOwnRole refuses a change of the setting witness. A node's shards would be stranded by it, and a witness that was merely
// started without the setting would fill its small disk.
func (p *parts) checkOwnRole() error {
	for _, node := range p.machine.Nodes() {
		switch {
		case node.Id != p.self.Id || node.Witness == p.self.Witness || node.State == atoll.NodeState_NODE_STATE_REMOVED:
		case node.Witness:
			return fmt.Errorf("witness: node %s joined as a witness: start it with --witness; "+
				"to store shards on it, run 'atoll node remove %[1]s' and let it join again with an empty data folder", node.Name)
		default:
			return fmt.Errorf("witness: node %s joined as a node that holds shards: start it without witness; to make it a witness, "+
				"run 'atoll node drain %[1]s' and 'atoll node remove %[1]s', and let it join again with an empty data folder", node.Name)
		}
	}
	return nil
}

// witnessZoneFault returns an error if this node is a witness in the zone of a node that holds shards.
func witnessZoneFault(self *atoll.Node, members []*atoll.Node) error {
	for _, member := range members {
		if self.Witness && self.Zone != "" && member.Zone == self.Zone && !member.Witness {
			return fmt.Errorf("zone: this witness is in zone %s, like node %s, so it does not help when that zone fails: "+
				"run it at a third place, with a zone of its own or none", self.Zone, member.Name)
		}
	}
	return nil
}
