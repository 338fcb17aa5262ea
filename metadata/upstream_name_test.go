package metadata

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func (k *keeper) wantClaim(name string, want NameClaim) {
	k.t.Helper()
	if got, err := k.NameClaim(k.t.Context(), name); got != want || err != nil {
		k.t.Errorf("the claim to %s is %d, want %d: %v", name, got, want, err)
	}
}

func TestNameStaysTheClustersUntilItIsReleased(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, NewestLevel), t.Context()
	k.wantClaim("team/app", Unclaimed)
	k.image("team/app", "one", "1")
	k.wantClaim("team/app", ClaimedByPush)
	k.wantClaim("team/other", Unclaimed)
	noError(t, k.DeleteForever(ctx, "team/app", "", nil))
	k.pass(400 * day)
	k.wantClaim("team/app", ClaimedByTombstone)
	noError(t, k.LiftTombstones(ctx, "team/app", []*proto.Tombstone{nameTombstone("team/app")}))
	k.wantClaim("team/app", Unclaimed)
	noError(t, k.submit(ctx, &proto.PutProject{Project: &proto.Project{Name: "team", Visibility: proto.Visibility_VISIBILITY_PRIVATE}}))
	k.wantClaim("team/other", ClaimedByProject)
	k.wantClaim(FeedRepository, ClaimedByProject)
	checkInvariants(t, k.local.machine)
}

func TestDefaultTTLIsShortenedWithItsLevel(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, freshTagsLevel-1), t.Context()
	for name, ttl := range map[string]time.Duration{"usual": time.Hour, "chosen": 2 * time.Hour} {
		noError(t, k.PutUpstream(ctx, &proto.Upstream{Name: name, Url: "https://" + name, Repositories: []string{"**"}, TtlMs: ttl.Milliseconds()}))
	}
	noError(t, k.submit(ctx, &proto.RaiseLevel{Level: freshTagsLevel, Members: []string{"n1", "n2"}}))
	usual, chosen := k.LocalUpstream("usual").GetTtlMs(), k.LocalUpstream("chosen").GetTtlMs()
	if usual != DefaultTTL.Milliseconds() || chosen != (2*time.Hour).Milliseconds() {
		t.Errorf("the TTLs are %d and %d ms", usual, chosen)
	}
}
