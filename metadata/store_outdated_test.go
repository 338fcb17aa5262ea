package metadata

import (
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestOutdatedClusterTakesOnlyWhatKeepsItTogether(t *testing.T) {
	t.Parallel()
	for level := OldestLevel; level < ServedLevel; level++ {
		old, log := openEmptyStore(t, StoreConfig{})
		s := NewStore(log.machine, log, StoreConfig{RefusesOutdated: true})
		ctx := t.Context()
		expectError(t, "a node of no cluster", s.CheckServed(ctx), ErrUnavailable)
		noError(t, old.submit(ctx, &proto.InitCluster{ClusterId: "old"}))
		raiseTo(t, s, level)
		joinNodes(t, s, "n1", "n2")
		noError(t, old.PutManifest(ctx, putOf("app", "old", "v1")))

		entries := log.last
		expectError(t, "a client", s.CheckServed(ctx), ErrOutdated)
		expectError(t, "a push", s.PutManifest(ctx, putOf("app", "new", "v1")), ErrOutdated)
		expectError(t, "a deletion", s.DeleteTag(ctx, "app", "v1", nil), ErrOutdated)
		expect(t, "log entries", log.last, entries)
		losses, err := s.AllLocalLosses()
		noError(t, err)
		expect(t, "losses", len(losses), 0)
		noError(t, s.RemoveEmptyNode(ctx, "n2"))

		raiseTo(t, s, ServedLevel)
		noError(t, s.CheckServed(ctx))
		noError(t, s.DeleteTag(ctx, "app", "v1", nil))
		checkInvariants(t, log.machine)
	}
}
