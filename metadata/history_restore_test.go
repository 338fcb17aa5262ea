package metadata

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestOverwrittenTagIsKeptFor30Days(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, historyLevel)
	k.set(func(s *proto.Settings) { s.CollectUntaggedMs = new(day.Milliseconds()) })
	good := k.image("app", "good", "latest")
	k.image("app", "wrong", "latest")
	k.pass(2 * day)
	k.pass(27 * day)
	expect(t, "pullable after collection", k.pullable("app", good), 0)
	k.restores(TagRestore{Tag: "latest"}, good, nil)
	expect(t, "pullable after the restore", k.pullable("app", good), 1)

	k.pass(2 * day)
	k.pass(28*day - time.Minute)
	history, err := k.TagHistory(t.Context(), "app", "latest", ChangePlace{}, 10)
	if err != nil || len(history) != 1 || history[0].GetCause() != proto.ChangeCause_CHANGE_CAUSE_RESTORE || !history[0].OldRestorable {
		t.Errorf("history on the last day: %v, %v", history, err)
	}
	k.pass(2 * time.Minute)
	k.restores(TagRestore{Tag: "latest"}, "", ErrNotInHistory)
	expect(t, "the layer is stored 28 days after its collection", k.stores("wrong"), true)
	k.pass(2 * day)
	expect(t, "the layer is stored after 30 days", k.stores("wrong"), false)
}

func TestRestoreTag(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	before := k.now()
	first := k.image("app", "first", "v1")
	for n := range 12 {
		k.image("app", fmt.Sprint(n), "v1")
	}
	k.restores(TagRestore{Tag: "v1", At: before}, "", ErrNotInHistory)
	k.restores(TagRestore{Tag: "v1", Digest: digestOf("unknown")}, "", ErrNotInHistory)
	k.restores(TagRestore{Tag: "v1", Precondition: &proto.Precondition{Digests: []string{first}}}, "", ErrPrecondition)
	k.restores(TagRestore{Tag: "v1", At: before.Add(time.Second)}, first, nil)
	noError(t, k.DeleteManifest(t.Context(), "app", first, nil))
	k.setPolicy(`immutable: [{repositories: [app], tags: [v1]}]`)
	k.restores(TagRestore{Tag: "v1"}, first, nil)
	k.restores(TagRestore{Tag: "v1"}, "", ErrTagImmutable)
}

func TestRestoreIsWholeOrNothing(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	all := k.signed("app", "v1")
	retire := func() {
		_, err := k.Retire(ctx, k.inventory("app"), all, RetireOptions{Now: true})
		noError(t, err)
		k.pass(2 * day)
		expect(t, "left by retention", k.pullable("app", all...), 0)
	}
	retire()
	k.restores(TagRestore{Tag: "v1"}, digestOf("index"), nil)
	expect(t, "restored", k.pullable("app", all...), len(all))

	noError(t, k.DeleteManifest(ctx, "app", digestOf("sbom"), nil))
	retire()
	k.restores(TagRestore{Tag: "v1"}, digestOf("index"), nil)
	expect(t, "withdrawn referrers that came back", k.pullable("app", digestOf("sbom")), 0)

	retire()
	noError(t, k.DeleteForever(ctx, "app", digestOf("arm64"), nil))
	k.restores(TagRestore{Tag: "v1"}, "", ErrNotInHistory)
}

func TestRestoreRepository(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	earlier := k.image("app", "of an earlier life", "old")
	noError(t, k.DeleteRepository(ctx, "app"))
	all, pushed := k.signed("app", "v1"), k.now()
	k.image("app", "before", "latest")
	noError(t, k.DeleteRepository(ctx, "app"))
	k.pass(20 * day)
	since := k.image("app", "since", "latest")
	restored, err := k.RestoreRepository(ctx, "app")
	noError(t, err)
	expect(t, "restored", restored, Restored{Tags: 2, Images: 6, Skipped: 1})
	expect(t, "pullable", k.pullable("app", append(all, earlier)...), len(all))
	tags := k.inventory("app").Tags
	expect(t, "latest", tags[0].Digest, since)
	expect(t, "last use of v1", tags[2].Pulled.Last, k.now())
	expect(t, "time of v1", tags[2].Pushed, pushed)
}

func TestDeleteForever(t *testing.T) {
	t.Parallel()
	for _, reference := range []string{"v1", digestOf("index"), ""} {
		for _, deletedBefore := range []bool{false, true} {
			k, ctx := openKeeper(t, ServedLevel), t.Context()
			k.image("app", "earlier", "v1")
			all := k.signed("app", "v1")
			k.image("app/other", "amd64", "v1")
			if deletedBefore {
				noError(t, k.DeleteRepository(ctx, "app"))
			}
			noError(t, k.DeleteForever(ctx, "app", reference, nil))
			k.pass(2 * day)
			what := fmt.Sprintf("%q, deleted before: %v", reference, deletedBefore)
			expect(t, what+": pullable", k.pullable("app", all...), 0)
			expect(t, what+": own, shared and earlier layer",
				[3]bool{k.stores("arm64"), k.stores("amd64"), k.stores("earlier")}, [3]bool{false, true, isDigest(reference)})
			k.restores(TagRestore{Tag: "v1"}, "", ErrNotInHistory)
			if err := k.DeleteForever(ctx, "app", reference, nil); !IsAbsent(err) && !errors.Is(err, ErrTagUnknown) {
				t.Errorf("%s: once more: %v", what, err)
			}
		}
	}
}

func TestTrailOutlastsEvents(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	k.image("app", "image", "v1")
	noError(t, k.DeleteTag(WithAccount(ctx, "user:ann"), "app", "v1", nil))
	putTags(t, k.local, 0, runChanges)
	k.pass(8 * day)
	noError(t, k.ChangeSettings(WithAccount(ctx, "user:ann"), func(s *proto.Settings) { s.RebalancePaused = true }))
	_, _, _, err := k.ChangesAfter(ChangePlace{}, 1)
	expectError(t, "old events", err, ErrChangesDropped)
	bounds, err := k.FeedBounds()
	feed, _, _, feedErr := k.ChangesAfter(bounds.Dropped, 1)
	newest, newestErr := k.NewestChanges(ctx, "", "", "", ChangePlace{}, 1)
	noError(t, errors.Join(err, feedErr, newestErr))
	expect(t, "events", len(feed)+len(newest), 0)
	last, err := k.Trail(ctx, TrailQuery{Limit: 1})
	noError(t, err)
	expect(t, "what was changed", last[0].GetSubject(), "rebalance")
	count := func(query TrailQuery) int {
		query.Account, query.Limit = "user:ann", 10
		changes, err := k.Trail(ctx, query)
		noError(t, err)
		return len(changes)
	}
	expect(t, "by ann; in app; today", [3]int{count(TrailQuery{}), count(TrailQuery{Repository: "app"}), count(TrailQuery{Since: k.now()})}, [3]int{2, 1, 1})
	k.pass(91 * day)
	expect(t, "after 90 days", count(TrailQuery{}), 0)
	emptied, err := k.FeedBounds()
	noError(t, err)
	expect(t, "last serial", emptied.LastSerial, bounds.LastSerial)
}

// index pushes an image index, with its name as its tag, and its parts.
func (k *keeper) index(name string, parts ...string) string {
	k.t.Helper()
	for _, part := range parts {
		k.image("app", part)
	}
	index := manifestOf(name)
	index.Manifests = described(parts...)
	noError(k.t, k.put("app", index, name))
	return index.GetDigest()
}

func TestHistoryGivesWayByWholeImages(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	for name := range strings.SplitSeq("abcdef", "") {
		k.index(name, name+" amd64", name+" arm64", "shared")
	}
	noError(t, k.DeleteRepository(ctx, "app"))
	_, giveErr := k.GiveWay(ctx, "app", 4*layerBytes)
	restored, err := k.RestoreRepository(ctx, "app")
	noError(t, errors.Join(giveErr, err))
	expect(t, "restored", restored, Restored{Tags: 4, Images: 13, Skipped: 8})
}

func TestDeleteForeverGoesOnAndSparesOtherHistory(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	other, leaky := k.index("other", "shared"), k.index("leaky", "shared", "secret")
	noError(t, k.DeleteManifest(ctx, "app", other, nil))
	noError(t, k.deleteManifest(ctx, "app", leaky, nil, true)) // the first step of a call that was cut off
	noError(t, k.DeleteForever(ctx, "app", leaky, nil))
	_, err := k.Blob(ctx, "app", digestOf("layer of secret"))
	expectError(t, "the secret layer", err, ErrBlobUnknown)
	k.restores(TagRestore{Tag: "other"}, other, nil)
}

func TestTagDeletedForeverSparesHistoryOfOtherTags(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	good := k.image("app", "good", "latest", "pr-7")
	k.image("app", "wrong", "latest")
	noError(t, k.DeleteForever(ctx, "app", "pr-7", nil))
	k.restores(TagRestore{Tag: "latest"}, good, nil)
	noError(t, k.DeleteForever(ctx, "app", "latest", nil))
	expect(t, "pullable after the last history", k.pullable("app", good), 0)
}

func TestLargeRestoreTakesSeveralCommands(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	index := manifestOf("index")
	for n := range 24 {
		part := manifestOf(fmt.Sprint(n))
		part.Annotations = map[string]string{"work": strings.Repeat("x", 256<<10)}
		noError(t, k.put("app", part))
		index.Manifests = append(index.Manifests, described(fmt.Sprint(n))...)
	}
	noError(t, errors.Join(k.put("app", index, "v1"), k.DeleteRepository(t.Context(), "app")))
	before := k.local.last
	k.restores(TagRestore{Tag: "v1"}, index.GetDigest(), nil)
	expect(t, "commands and images", [2]uint64{k.local.last - before, k.used("app").GetImages()}, [2]uint64{2, 25})
}
