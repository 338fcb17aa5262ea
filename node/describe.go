package node

import (
	"fmt"

	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/node/datafolder"
	atoll "github.com/atollregistry/atoll/proto"
)

// describe returns the node's own record.
func (n *Node) describe(folder *datafolder.Folder) (*atoll.Node, error) {
	capacity := n.cfg.Capacity
	if capacity == 0 && !n.cfg.Witness {
		var err error
		if _, capacity, err = linux.Space(folder.Path); err != nil {
			return nil, fmt.Errorf("measure data folder: %w", err)
		}
		if capacity == linux.Unbounded {
			return nil, fmt.Errorf("the file system of %s reports no size: say with the setting capacity how much the node may store there", folder.Path)
		}
	}
	return &atoll.Node{
		Id: folder.Identity.ID, Name: n.cfg.Name, Zone: n.cfg.Zone, Witness: n.cfg.Witness,
		ClusterAddress: n.cfg.Cluster.Address, RegistryUrl: n.cfg.RegistryURL(), RedirectUrl: n.cfg.Registry.URL, OperationsAddress: n.cfg.OperationsAddress(),
		CapacityBytes: capacity, State: atoll.NodeState_NODE_STATE_ACTIVE,
	}, nil
}

// checkOwnAddress refuses an address that no other node can connect to, unless the node's
// record already has it: then it has always been alone.
func (p *parts) checkOwnAddress() error {
	fault := p.cfg.OwnAddressFault()
	if fault == nil {
		return nil
	}
	for _, node := range p.machine.Nodes() {
		if node.Id == p.self.Id && node.ClusterAddress == p.cfg.Cluster.Address {
			return nil
		}
	}
	return fault
}
