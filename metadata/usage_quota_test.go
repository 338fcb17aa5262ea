package metadata

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestQuotaHoldsFor100Clients(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	for n := range 10 {
		k.image("team/old", fmt.Sprint("old ", n))
	}
	noError(t, k.DeleteRepository(t.Context(), "team/old"))
	k.setPolicy(`quotas: [{repositories: ["team/**"], bytes: 30000}]`)
	var accepted, discarded atomic.Int64
	k.machine.cfg.Dropped = func(extents []DroppedExtent) { discarded.Add(int64(len(extents))) }
	var clients sync.WaitGroup
	for n := range 100 {
		clients.Go(func() {
			if err := k.layer(fmt.Sprint("team/", n%7), fmt.Sprint(n)); err == nil {
				accepted.Add(1)
			} else {
				expectError(t, "push", err, ErrQuota)
			}
			if usage, err := k.LocalUsage("team/**"); err != nil || usage.GetBytes() > 30000 {
				t.Errorf("usage %v, %v", usage, err)
			}
		})
	}
	clients.Wait()
	expect(t, "layers accepted, and discarded at once", [2]int64{accepted.Load(), discarded.Load()}, [2]int64{30, 70})
}

func TestQuotaRefusesOnlyGrowth(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	k.image("team/app", "a", "v1")
	k.image("team-b/app", "b", "v1")
	k.setPolicy(`quotas: [{repositories: ["team/**"], bytes: 500, tags: 1}]`)
	k.image("team/app", "a", "v1")
	noError(t, k.layer("team/other", "layer of a"))
	expectError(t, "a further tag", k.put("team/app", manifestOf("a"), "v2"), ErrQuota)
	var refused *QuotaError
	if err := k.MountBlob(t.Context(), "team", "team-b/app", digestOf("layer of b")); !errors.As(err, &refused) {
		t.Fatal(err)
	}
	expect(t, "refusal", fmt.Sprintln(refused.Scope, refused.Used, refused.Adds, refused.Largest[0].Scope), "team/** 1001 1000 team/app\n")
}

func TestHistoryGivesWayOldestFirst(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	kept := func(repository string) (names string) {
		images, _, err := k.DeletedImages(ctx, repository, "", 10)
		noError(t, err)
		for _, name := range []string{"a", "b", "c"} {
			if slices.ContainsFunc(images, func(i DeletedImage) bool { return i.Manifest.GetDigest() == digestOf(name) }) {
				names += name
			}
		}
		return names
	}
	for _, repository := range []string{"other", "app"} {
		for _, name := range []string{"a", "b", "c"} {
			noError(t, k.DeleteManifest(ctx, repository, k.image(repository, name), nil))
		}
	}
	k.setPolicy(`quotas: [{repositories: [app], bytes: 3500}]`)
	expectError(t, "what can't fit", k.put("app", manifestOf(strings.Repeat("x", 3501))), ErrQuota)
	expect(t, "history after a refusal", kept("app"), "abc")
	k.image("app", "d")
	expect(t, "history after a push", kept("app")+" "+kept("other"), "bc abc")
	released, err := k.GiveWay(ctx, "**", 500)
	noError(t, err)
	expect(t, "after a full disk", fmt.Sprintln(released, kept("app"), kept("other")), "1001 bc bc\n")
}

func TestCollectNowSparesPushes(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	for _, name := range []string{"garbage", "asked for", "mounted", "in history"} {
		k.image("app", name, strings.Fields(name)[0])
	}
	k.advance(2 * time.Hour)
	_, err := k.RetainBlob(ctx, "app", digestOf("layer of asked for"))
	noError(t, errors.Join(err, k.MountBlob(ctx, "other", "app", digestOf("layer of mounted")), k.layer("app", "pushed")))
	k.advance(59 * time.Minute)
	for _, tag := range []string{"garbage", "asked", "mounted"} {
		noError(t, k.DeleteForever(ctx, "app", tag, nil))
	}
	noError(t, k.DeleteManifest(ctx, "app", digestOf("in history"), nil))
	atOnce := false
	k.machine.cfg.Dropped = func(extents []DroppedExtent) { atOnce = extents[0].Unread }
	foreseen, dryErr := k.FreedNow(ctx, DefaultSpare)
	done, err := k.CollectNow(ctx, DefaultSpare)
	noError(t, errors.Join(dryErr, err))
	expect(t, "collected", done, Collected{Blobs: 1, Bytes: foreseen, ShardBytes: 2 * shardBytes(extentOf("", layerBytes, "n1", "n2")), SparedBytes: 3 * layerBytes, PushingBytes: 2 * layerBytes})
	expect(t, "the garbage and its shards go", atOnce && !k.stores("garbage"), true)
}

func TestSpaceOfNewImagesComesBack(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	going := []string{k.image("app", "retired"), k.image("app", "asked for")}
	noError(t, k.DeleteManifest(ctx, "app", k.image("app", "deleted"), nil))
	_, headErr := k.RetainBlob(ctx, "app", digestOf("layer of asked for"))
	_, retireErr := k.Retire(ctx, k.inventory("app"), going, RetireOptions{Now: true, Forever: true})
	_, giveErr := k.GiveWay(ctx, "**", 1)
	_, err := k.CollectNow(ctx, DefaultSpare)
	noError(t, errors.Join(headErr, retireErr, giveErr, err))
	expect(t, "stored", [3]bool{k.stores("retired"), k.stores("deleted"), k.stores("asked for")}, [3]bool{false, false, true})
}

func TestBlobsKeptByHEADCount(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	k.set(func(s *proto.Settings) { s.HistoryMs = new(int64) })
	noError(t, k.DeleteManifest(t.Context(), "app", k.image("app", "a"), nil))
	expect(t, "after the deletion", k.used("app").GetBytes(), 0)
	_, err := k.RetainBlob(t.Context(), "app", digestOf("layer of a"))
	noError(t, err)
	expect(t, "after a HEAD", k.used("app").GetBytes(), layerBytes)
}
