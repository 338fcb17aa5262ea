package node

import (
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/node/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

// The disk of a witness has no say in whether history is deleted early.
func TestWitnessHasNoRoom(t *testing.T) {
	for witness, want := range map[bool]int{false: 1, true: 0} {
		members := []*atoll.Node{{Id: "n1", State: atoll.NodeState_NODE_STATE_ACTIVE, Witness: witness}}
		p := &core{peers: peers.New("n1", nil, func() []*atoll.Node { return members }, zerolog.Nop())}
		p.peers.OwnHeartbeat = func() *atoll.HeartbeatResponse { return &atoll.HeartbeatResponse{CapacityBytes: 1 << 30} }
		if rooms := p.rooms(); len(rooms) != want {
			t.Errorf("witness %v: the rooms are %v", witness, rooms)
		}
	}
}
