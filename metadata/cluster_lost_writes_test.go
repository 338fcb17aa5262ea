package metadata

import (
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// TestLostWrites: only SetLostWrites changes the mark, which keeps the time of the first finding.
func TestLostWrites(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	joinNodes(t, s, "n1", "n2")
	raiseTo(t, s, 3)
	ctx := t.Context()
	since := func(id string) int64 {
		t.Helper()
		for _, node := range s.LocalNodes() {
			if node.GetId() == id {
				return node.GetLostWritesUnixMs()
			}
		}
		t.Fatalf("node %s is not listed", id)
		return 0
	}

	noError(t, s.SetLostWrites(ctx, "n1", true))
	first := since("n1")
	if first == 0 || since("n2") != 0 {
		t.Fatalf("after n1 was marked, n1 has %d and n2 has %d", first, since("n2"))
	}
	_, _, err := log.Propose(ctx, entryOf(t, 0, &proto.Command{
		RequestId: requestID(1), TimeUnixMs: first + 1000,
		Body: &proto.Command_SetLostWrites{SetLostWrites: &proto.SetLostWrites{Id: "n1", Lost: true}},
	}).Data)
	noError(t, err)
	noError(t, s.PutNode(ctx, &proto.Node{Id: "n1", Name: "renamed"}, ""))
	noError(t, s.PutNode(ctx, &proto.Node{Id: "n3", Name: "new", LostWritesUnixMs: 7}, ""))
	if since("n1") != first || since("n3") != 0 {
		t.Errorf("n1 has %d after a second finding and a new name, not %d; n3 has marked itself with %d", since("n1"), first, since("n3"))
	}
	noError(t, s.SetLostWrites(ctx, "n1", false))
	if since("n1") != 0 {
		t.Errorf("n1 has %d after the mark was taken off", since("n1"))
	}

	expectError(t, "an unknown node", s.SetLostWrites(ctx, "n9", true), ErrNodeUnknown)
	noError(t, s.PutNode(ctx, &proto.Node{Id: "n4", Name: "successor"}, "n2"))
	expectError(t, "a removed node", s.SetLostWrites(ctx, "n2", true), ErrNodeRemoved)
	checkInvariants(t, log.machine)
}
