package membership

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/transport"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two processes with one node's identity are twins: one runs on a copy of the other's data folder. They would cast one vote twice,
// so the one at the address on record keeps its place. Each node looks for a twin of itself, and members look for one before they
// accept a new address. Neither needs a quorum.
//
// A clone of a running machine has the same memory, so nothing that a process knows tells it from its twin. Instead, the caller
// sends one random number to two addresses. Only if both lead to the same process does the second answer count it twice.

// ErrCopy ends a process that runs on a copy of the data folder of a node that is running.
var ErrCopy = errors.New("this data folder is a copy of that of a running node")

const (
	// twinInterval is the pause between two searches for a twin.
	twinInterval = 2 * time.Second
	// maxNonces bounds the random numbers that a process remembers. Each is needed for some seconds.
	maxNonces = 1024
)

// nonces counts the random numbers that this process has met lately. Safe for concurrent use.
type nonces struct {
	mu     sync.Mutex
	recent []uint64
}

// meet returns how often a number was met, this time included.
func (n *nonces) meet(nonce uint64) (count uint32) {
	if nonce == 0 {
		return 1
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recent = append(n.recent[max(0, len(n.recent)-maxNonces+1):], nonce)
	for _, met := range n.recent {
		if met == nonce {
			count++
		}
	}
	return count
}

func newNonce() uint64 { return rand.Uint64() | 1 }

// isFromTwin reports whether the second answer to a nonce comes from another process than the first.
func isFromTwin(second *atoll.IdentifyResponse) bool {
	return second.NonceCount <= 1
}

// yieldsTo reports whether a process gives way to a twin at an address where it should be itself. Since their records may differ, each
// may find the other; then only one of them gives way.
func yieldsTo(own, twin *atoll.IdentifyResponse) bool {
	return twin.Led || !own.Led && twin.RunningMs > own.RunningMs
}

// copyError describes the twin that stays.
func copyError(name, address string) error {
	return fmt.Errorf("%w: node %s answers at %s, and keeps its place. Delete the copy, or disable its service. "+
		"To add a node, start it with an empty data folder and another name; to move node %s here, stop it there and copy its folder again", ErrCopy, name, address, name)
}

// CheckTwin returns ErrCopy if another process has this node's place.
func (m *Service) CheckTwin(ctx context.Context) error {
	for _, address := range m.ownAddresses() {
		nonce := newNonce()
		m.nonces.meet(nonce)
		other, err := m.identifyAt(ctx, m.Self, address, nonce)
		if err == nil && isFromTwin(other) && yieldsTo(m.describe(0), other) {
			return copyError(m.Self.Name, address)
		}
	}
	return nil
}

// WatchTwins repeats CheckTwin until it fails or ctx ends. A follower that hears from its leader is the one that has the place.
func (m *Service) WatchTwins(ctx context.Context) error {
	for loop.Poll(ctx, twinInterval) == nil {
		if m.Replica.IsLed() && !m.Replica.IsLeader() {
			continue
		}
		if err := m.CheckTwin(ctx); err != nil {
			return err
		}
	}
	return nil
}

// ownAddresses returns where the cluster may look for this node: by its own records, by those of the others, and by its settings. It
// returns none for a node that has never been a member.
func (m *Service) ownAddresses() []string {
	addresses := m.ExpectedElsewhere()
	if recorded := m.recordedAddress(m.Self.Id); recorded != "" {
		addresses = append(addresses, recorded, m.Self.ClusterAddress)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// ExpectedElsewhere returns the addresses, other than its own, that nodes which answer have on record for this one. Their records
// are newer than this node's if its folder is from before a move.
func (m *Service) ExpectedElsewhere() (addresses []string) {
	for _, node := range m.Store.LocalNodes() {
		answer, age, _ := m.Peers.LastHeartbeat(node.Id)
		if address := answer.GetCallerAddress(); address != "" && address != m.Self.ClusterAddress && age < peers.HealthyFor {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// checkVacated returns an error unless a member that wants a new address has left the one on record. The member has
// already met the nonce at the new one.
func (m *Service) checkVacated(ctx context.Context, node *atoll.Node, nonce uint64) error {
	recorded := m.recordedAddress(node.Id)
	if recorded == "" || recorded == node.ClusterAddress {
		return nil
	}
	there, err := m.identifyAt(ctx, node, recorded, nonce)
	if err == nil && isFromTwin(there) {
		return &twinError{answer: there, address: recorded}
	}
	// A machine stands still for some seconds while a snapshot is taken of it. One whose process has ended refuses at once.
	last, age, answered := m.Peers.LastHeartbeat(node.Id)
	if status.Code(err) == codes.DeadlineExceeded && answered && !last.Closing && age < replaceAfter {
		return fmt.Errorf("node %s answered at %s only %s ago, and may still run there; it can move after %s of silence",
			node.Name, recorded, age.Round(time.Second), replaceAfter)
	}
	return nil
}

// recordedAddress returns a member's address in this node's records; "" if it has none.
func (m *Service) recordedAddress(id string) string {
	for _, node := range m.Store.LocalNodes() {
		if node.Id == id && node.State != atoll.NodeState_NODE_STATE_REMOVED {
			return node.ClusterAddress
		}
	}
	return ""
}

// identifyAt returns a node's answer at an address, or an error if it is not there.
func (m *Service) identifyAt(ctx context.Context, node *atoll.Node, address string, nonce uint64) (*atoll.IdentifyResponse, error) {
	answer, err := m.Pool.IdentifyWith(ctx, transport.Target{Address: address, Node: identity.Certified{ID: node.Id, Name: node.Name}}, nonce)
	if err == nil && answer.NodeId != node.Id {
		return nil, fmt.Errorf("another node of that name answers there, with the id %s", answer.NodeId)
	}
	return answer, err
}

// twinError refuses a copy. It has the answer of the process that stays, and its address.
type twinError struct {
	answer  *atoll.IdentifyResponse
	address string
}

func (e *twinError) Error() string { return copyError(e.answer.Name, e.address).Error() }

// refusal returns the error as a final status, which all releases understand. Its detail is for asCopy.
func (e *twinError) refusal() error {
	refusal := status.New(codes.AlreadyExists, e.Error())
	if detailed, err := refusal.WithDetails(&atoll.Node{Name: e.answer.Name, ClusterAddress: e.address}); err == nil {
		refusal = detailed
	}
	return refusal.Err()
}

// asCopy returns ErrCopy if a join was refused because of a twin, and otherwise nil.
func asCopy(refusal error) error {
	for _, detail := range status.Convert(refusal).Details() {
		if twin, ok := detail.(*atoll.Node); ok {
			return copyError(twin.Name, twin.ClusterAddress)
		}
	}
	return nil
}
