package transport

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/node/cluster/identity"
	atoll "github.com/atollregistry/atoll/proto"
)

// foundFor is how long the address at which a node was found counts. A node that has moved keeps asking to join, and so is
// found again, until the records have its new address.
const foundFor = 30 * time.Second

// AddressBook knows at which addresses nodes may be. The records and Raft's configuration only change by a majority, which
// can't find itself after most nodes have moved. So a node that has moved tells its new address to all others that it
// knows, and they check its certificate there. This only decides where to look: every connection verifies for itself who
// is at the other end.
type AddressBook struct {
	// nodes returns all nodes in the records, removed ones included.
	nodes func() []*atoll.Node

	mu    sync.Mutex // guards what follows
	found map[string]place
	// recorded has each node's address in the records, as last read.
	recorded map[string]string
}

// place is where a node was found.
type place struct {
	address string
	node    identity.Certified
	until   time.Time // when it stops counting
}

// NewAddressBook returns addresses from the records, until nodes are found elsewhere.
func NewAddressBook(nodes func() []*atoll.Node) *AddressBook {
	return &AddressBook{nodes: nodes, found: make(map[string]place), recorded: make(map[string]string)}
}

// NoteFound records that a node has answered at its address.
func (w *AddressBook) NoteFound(node *atoll.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readRecords()
	w.forgetContrary(node)
	w.found[node.Id] = place{node.ClusterAddress, identity.Certified{ID: node.Id, Name: node.Name}, time.Now().Add(foundFor)}
}

// readRecords returns the records. An address that has changed in them outranks what was found before, since a node that moves
// while there is a leader tells nobody else. w.mu is held.
func (w *AddressBook) readRecords() []*atoll.Node {
	nodes := w.nodes()
	for _, node := range nodes {
		if w.recorded[node.Id] != node.ClusterAddress && node.State != atoll.NodeState_NODE_STATE_REMOVED {
			w.recorded[node.Id] = node.ClusterAddress
			w.forgetContrary(node)
		}
	}
	return nodes
}

// forgetContrary forgets that the node was found elsewhere, or another one at its address. w.mu is held.
func (w *AddressBook) forgetContrary(node *atoll.Node) {
	maps.DeleteFunc(w.found, func(id string, found place) bool { return (id == node.Id) != (found.address == node.ClusterAddress) })
}

// AddressesOf returns the addresses at which a node may be, likeliest first. configured is the one in Raft's configuration. The
// record changes before that, but may still be the older one on a node that has not applied its whole log.
func (w *AddressBook) AddressesOf(id, configured string) (addresses []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readRecords()
	if found := w.found[id]; time.Now().Before(found.until) {
		addresses = append(addresses, found.address)
	}
	if recorded := w.recorded[id]; recorded != "" && !slices.Contains(addresses, recorded) {
		addresses = append(addresses, recorded)
	}
	if !slices.Contains(addresses, configured) {
		addresses = append(addresses, configured)
	}
	return addresses
}

// NodeAt returns the id and name of the node expected at an address; none if that is not known.
func (w *AddressBook) NodeAt(address string) identity.Certified {
	w.mu.Lock()
	defer w.mu.Unlock()
	nodes := w.readRecords()
	for _, found := range w.found {
		if found.address == address && time.Now().Before(found.until) {
			return found.node
		}
	}
	return nodeAt(nodes, address)
}
