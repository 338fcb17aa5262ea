package metadata

import (
	"slices"
	"testing"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

func wasRaised(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func TestOnlyChangedRecordsAreDecoded(t *testing.T) {
	s, log := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, NewestLevel)
	ctx := t.Context()
	noError(t, s.PutSigner(ctx, &proto.Signer{Name: "b"}, 0))
	first := s.LocalSigner("b")
	mirrorsChanged := s.MirrorsChanged()
	noError(t, s.PutSigner(ctx, &proto.Signer{Name: "a"}, 0))
	joinNodes(t, s, "n1")
	noError(t, log.machine.db.Write(func(w state.Writer) error { return log.machine.publish(w, nil) })) // as after a snapshot
	both := s.LocalSigners()
	if len(both) != 2 || both[0].GetName() != "a" || both[1] != first {
		t.Fatalf("signers are %v, and the second must be the same pointer as before", both)
	}
	if wasRaised(mirrorsChanged) {
		t.Error("signers and nodes woke those who wait for mirrors")
	}
	noError(t, s.DeleteSigner(ctx, both[0]))
	if !slices.Equal(s.LocalSigners(), []*proto.Signer{first}) || s.LocalSigner("a") != nil || both[0].GetName() != "a" {
		t.Errorf("after a deletion, signers are %v, and an earlier reader has %v", s.LocalSigners(), both)
	}
	noError(t, s.PutMirror(ctx, &proto.PutMirror{Mirror: &proto.Mirror{Name: "west"}}))
	if !wasRaised(mirrorsChanged) {
		t.Error("a new mirror woke nobody")
	}
}

func TestEdgesAreWokenForGroupsAndReviews(t *testing.T) {
	s, _ := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, NewestLevel)
	changed := s.EdgesChanged()
	noError(t, s.PutEdgeGroup(t.Context(), NewEdgeGroup("gpu")))
	if !wasRaised(changed) {
		t.Error("a new group woke nobody")
	}
	changed = s.EdgesChanged()
	joinNodes(t, s, "n1")
	if wasRaised(changed) {
		t.Error("a new node woke those who wait for edges")
	}
	noError(t, s.PutSigner(t.Context(), &proto.Signer{Name: "release"}, 0))
	if !wasRaised(changed) || s.LocalEdgeReviews() != 1 {
		t.Errorf("after a new signer: woken %t, %d reviews", wasRaised(changed), s.LocalEdgeReviews())
	}
}
