package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	atoll "github.com/atollregistry/atoll/proto"
)

// leaderOf returns the service of a leader to which no other node answers.
func leaderOf(r *storetest.Registry) *Service {
	isRemoved := func(node *atoll.Node) bool { return node.State == atoll.NodeState_NODE_STATE_REMOVED }
	members := func() []*atoll.Node { return slices.DeleteFunc(slices.Clone(r.Store.LocalNodes()), isRemoved) }
	watcher := peers.New(storetest.NodeID, nil, members, zerolog.Nop())
	watcher.OwnHeartbeat = func() *atoll.HeartbeatResponse { return &atoll.HeartbeatResponse{} }
	return &Service{Store: r.Store, Peers: watcher}
}

func TestLostBlobIsGivenUpOnlyWhileAllOthersAnswer(t *testing.T) {
	r := storetest.Open(t)
	r.Must(r.Store.PutNode(t.Context(), &atoll.Node{Id: "wiped", Name: "wiped"}, ""))
	extents := r.Extents([]byte("rotten"))
	extents[0].Holders = []string{"wiped"}
	commit := &atoll.CommitBlob{Repository: "app", Digest: digest.FromString("rotten").String(), Size: 6, Extents: extents}
	r.Must(r.Store.CommitBlob(t.Context(), commit))
	r.Must(r.Store.ReportShards(t.Context(), []*atoll.ShardRef{{ExtentId: extents[0].Id, NodeId: "wiped"}}))
	leader := leaderOf(r)
	if err := leader.checkReplaceable(t.Context(), "wiped", "wiped"); err != nil {
		t.Errorf("while all others answer: %v", err)
	}
	r.Must(r.Store.PutNode(t.Context(), &atoll.Node{Id: "silent", Name: "silent"}, ""))
	if err := leader.checkReplaceable(t.Context(), "wiped", "wiped"); err == nil {
		t.Error("the node is replaced while another one is silent")
	}
}

func TestEveryRefusalOfAReplacementIsAProblem(t *testing.T) {
	r := storetest.Open(t)
	r.Must(r.Store.PutNode(t.Context(), &atoll.Node{Id: "wiped", Name: "n2", ClusterAddress: "n2.invalid:1"}, ""))
	r.Must(r.Store.PutNode(t.Context(), &atoll.Node{Id: "third", Name: "n3", ClusterAddress: "n3.invalid:1"}, ""))
	for name, isReplacement := range map[string]bool{"n2": true, "n4": false} {
		leader := leaderOf(r)
		joining := &atoll.Node{Id: "new", Name: name, ClusterAddress: "n3.invalid:1"}
		if err := leader.admit(t.Context(), &atoll.JoinRequest{Node: joining}); err == nil {
			t.Fatalf("%s is admitted at the address of n3", name)
		}
		if problems := strings.Join(leader.Problems(), "\n"); strings.Contains(problems, "n3 has the address") != isReplacement {
			t.Errorf("after %s was refused, the problems are %q", name, problems)
		}
	}
}

// The advice names a node to remove, and that name is soon the new node's.
func TestRefusalEndsWithTheFormerNode(t *testing.T) {
	r := storetest.Open(t)
	r.Must(r.Store.PutNode(t.Context(), &atoll.Node{Id: "wiped", Name: "n2"}, ""))
	leader, joining := leaderOf(r), &atoll.Node{Id: "new", Name: "n2"}
	leader.noteRefusal(joining, errors.New("run 'atoll node remove n2 --force'"))
	if len(leader.Problems()) != 1 {
		t.Fatal("the refusal is no problem")
	}
	r.Must(r.Store.PutNode(t.Context(), joining, "wiped"))
	if problems := leader.Problems(); len(problems) > 0 {
		t.Errorf("with the new node as a member, the problems are %q", problems)
	}
}
