package metadata

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func (k *keeper) tagRecord(tag string) *proto.Tag {
	k.t.Helper()
	record, err := k.TagRecord(k.t.Context(), "app", tag)
	noError(k.t, err)
	return record
}

func TestRestoredTagNamesPusherAndRestorer(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	ann, bob, carl := WithAccount(t.Context(), "user:ann"), WithAccount(t.Context(), "user:bob"), WithAccount(t.Context(), "user:carl")
	names := func() [2]string {
		return [2]string{k.tagRecord("v1").GetAccount(), k.tagRecord("v1").GetRestoration().GetAccount()}
	}
	noError(t, k.PutManifest(ann, &proto.PutManifest{Repository: "app", Manifest: manifestOf("good"), Tags: []string{"v1"}}))
	k.pass(100 * day) // Her push has left the trail.
	noError(t, k.PutManifest(bob, &proto.PutManifest{Repository: "app", Manifest: manifestOf("wrong"), Tags: []string{"v1"}}))
	_, err := k.RestoreTag(carl, TagRestore{Repository: "app", Tag: "v1"})
	noError(t, err)
	expect(t, "after the restore", names(), [2]string{"user:ann", "user:carl"})

	noError(t, k.DeleteRepository(carl, "app"))
	_, err = k.RestoreRepository(bob, "app")
	noError(t, err)
	expect(t, "after that of the repository", names(), [2]string{"user:ann", "user:bob"})

	noError(t, k.PutManifest(carl, &proto.PutManifest{Repository: "app", Manifest: manifestOf("good"), Tags: []string{"v1"}}))
	expect(t, "after a push", names(), [2]string{"user:carl", ""})
}

func TestCopiedTagKeepsItsAge(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, historyLevel), t.Context()
	noError(t, k.PutManifest(WithAccount(ctx, "mirror:west"), &proto.PutManifest{Repository: "app", Manifest: manifestOf("one"), Tags: []string{"mirrored"}}))
	raiseTo(t, k.Store, TagOriginLevel)
	old := k.now().Add(-300 * day)
	for tag, pushed := range map[string]time.Time{"old": old, "ahead": k.now().Add(day)} {
		origin := &proto.TagOrigin{PushedUnixMs: pushed.UnixMilli()}
		noError(t, k.PutManifest(ctx, &proto.PutManifest{Repository: "app", Manifest: manifestOf(tag), Tags: []string{tag}, Origin: origin}))
	}
	arrived := k.now()
	k.advance(time.Hour)
	noError(t, k.DeleteRepository(ctx, "app"))
	_, err := k.RestoreRepository(ctx, "app")
	noError(t, err)
	for tag, want := range map[string]time.Time{"mirrored": {}, "old": old, "ahead": arrived} {
		expect(t, "first push of "+tag, FirstPushed(k.tagRecord(tag)), want)
	}

	noError(t, k.DeleteTag(ctx, "app", "old", nil))
	k.restores(TagRestore{Tag: "old"}, digestOf("old"), nil)
	expect(t, "a tag that is restored alone counts as new", FirstPushed(k.tagRecord("old")), k.now())
}

func TestNothingIsRestoredIntoACache(t *testing.T) {
	t.Parallel()
	for level := uint32(historyLevel); level <= NewestLevel; level++ {
		k, ctx := openKeeper(t, level), t.Context()
		own := k.image("hub/app", "own", "v1")
		noError(t, errors.Join(k.DeleteRepository(ctx, "hub/app"), k.PutUpstream(ctx, &proto.Upstream{Name: "hub", Url: "https://hub.example", Repositories: []string{"**"}})))
		_, tagErr := k.RestoreTag(ctx, TagRestore{Repository: "hub/app", Tag: "v1"})
		_, repositoryErr := k.RestoreRepository(ctx, "hub/app")
		expectError(t, "a tag", tagErr, ErrCached)
		expectError(t, "a repository", repositoryErr, ErrCached)
		if level >= cachedRestoreLevel {
			_, err := k.restoreMissing(ctx, "hub/app", []*proto.Target{{Digest: own}})
			expectError(t, "a command from a node that has not heard of the upstream", err, ErrCached)
		}
		expect(t, "pullable", k.pullable("hub/app", own), 0)
	}
}
