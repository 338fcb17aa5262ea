package transport

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/node/identity"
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

	mu    sync.Mutex // guards found
	found map[string]place
}

// place is where a node was found.
type place struct {
	address string
	node    identity.Certified
	until   time.Time // when it stops counting
	// recorded is the node's address in the records, as last seen.
	recorded string
}

// NewAddressBook returns addresses from the records, until nodes are found elsewhere.
func NewAddressBook(nodes func() []*atoll.Node) *AddressBook {
	return &AddressBook{nodes: nodes, found: make(map[string]place)}
}

// NoteFound records that a node has answered at its address, which no other node has then.
func (w *AddressBook) NoteFound(node *atoll.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.found, func(_ string, other place) bool { return other.address == node.ClusterAddress })
	w.found[node.Id] = place{
		address: node.ClusterAddress, node: identity.Certified{ID: node.Id, Name: node.Name},
		until: time.Now().Add(foundFor), recorded: recordedAddress(w.nodes(), node.Id),
	}
}

// forgetOutdated drops places that are too old, and those of nodes whose record has changed to another address: a node that
// moves on while there is a leader tells nobody else. It returns the records. The caller holds mu.
func (w *AddressBook) forgetOutdated() []*atoll.Node {
	nodes := w.nodes()
	for id, found := range w.found {
		recorded := recordedAddress(nodes, id)
		if !time.Now().Before(found.until) || recorded != found.recorded && recorded != found.address {
			delete(w.found, id)
			continue
		}
		found.recorded = recorded
		w.found[id] = found
	}
	return nodes
}

// recordedAddress returns a node's address in the records; empty if they have none.
func recordedAddress(nodes []*atoll.Node, id string) string {
	for _, node := range nodes {
		if node.Id == id {
			return node.ClusterAddress
		}
	}
	return ""
}

// AddressesOf returns the addresses at which a node may be, likeliest first. configured is the one in Raft's configuration. The
// record changes before that, but may still be the older one on a node that has not applied its whole log.
func (w *AddressBook) AddressesOf(id, configured string) (addresses []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	recorded := recordedAddress(w.forgetOutdated(), id)
	if found, ok := w.found[id]; ok {
		addresses = append(addresses, found.address)
	}
	if recorded != "" && !slices.Contains(addresses, recorded) {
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
	nodes := w.forgetOutdated()
	for _, found := range w.found {
		if found.address == address {
			return found.node
		}
	}
	return nodeAt(nodes, address)
}
