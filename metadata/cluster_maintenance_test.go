package metadata

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestMaintenance(t *testing.T) {
	t.Parallel()
	now := time.UnixMilli(1_000_000_000)
	s, log := openEmptyStore(t, StoreConfig{Now: func() time.Time { return now }})
	joinNodes(t, s, "n1", "n2")
	ctx := t.Context()
	raiseTo(t, s, maintenanceLevel-1)
	expectError(t, "during the upgrade", s.SetMaintenance(ctx, "n1", time.Hour), ErrLevel)
	raiseTo(t, s, maintenanceLevel)
	until := func() int64 { return s.LocalNodes()[0].GetMaintenanceUntilUnixMs() }

	noError(t, s.SetMaintenance(ctx, "n1", time.Hour))
	noError(t, s.PutNode(ctx, &proto.Node{Id: "n1", Name: "restarted"}, ""))
	expect(t, "the end, after a restart", until(), now.Add(time.Hour).UnixMilli())
	noError(t, s.SetMaintenance(ctx, "n1", 0))
	expect(t, "the end, once it was ended", until(), 0)

	expectError(t, "too long", s.SetMaintenance(ctx, "n1", MaxMaintenance+time.Second), ErrInvalid)
	expectError(t, "an unknown node", s.SetMaintenance(ctx, "n9", time.Hour), ErrNodeUnknown)
	noError(t, s.PutNode(ctx, &proto.Node{Id: "n4", Name: "successor"}, "n2"))
	expectError(t, "a removed node", s.SetMaintenance(ctx, "n2", time.Hour), ErrNodeRemoved)
	checkInvariants(t, log.machine)
}
