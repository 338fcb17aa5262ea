package metadata

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func (k *keeper) refusal(repository, layer string) *QuotaError {
	k.t.Helper()
	full, ok := errors.AsType[*QuotaError](k.layer(repository, layer))
	if !ok {
		k.t.Fatalf("no quota has refused the layer %q", layer)
	}
	return full
}

func TestAbandonedLayersGiveWayToPushes(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	k.setPolicy(`quotas: [{repositories: ["team/**"], bytes: 4500}]`)
	deleted := k.image("team/app", "deleted")
	noError(t, k.DeleteManifest(ctx, "team/app", deleted, nil))
	k.image("team/app", "live", "v1")
	noError(t, errors.Join(k.layer("team/app", "abandoned"), k.layer("team/db", "asked for"), k.layer("team/db", "layer of live"), k.layer("other", "abandoned")))
	held, err := k.UnfinishedBytes(ctx, "team/**")
	noError(t, err)
	expect(t, "unfinished", fmt.Sprint(held), "map[team/**:2000 team/app:1000 team/app/**:1000 team/db:2000 team/db/**:2000]")

	k.advance(70 * time.Minute)
	_, err = k.RetainBlob(ctx, "team/db", digestOf("asked for"))
	noError(t, errors.Join(err, k.layer("team/web", "new")))
	for link, want := range map[[2]string]error{
		{"team/app", "abandoned"}: ErrBlobUnknown, {"other", "abandoned"}: nil, {"team/db", "asked for"}: nil, {"team/app", "layer of live"}: nil,
	} {
		_, err := k.Blob(ctx, link[0], digestOf(link[1]))
		expectError(t, fmt.Sprint(link), err, want)
	}
	expect(t, "history, which gives way only after them", k.used("team/**").GetHistoryBytes() > layerBytes, true)
}

func TestAdviceOfAQuota(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	advises := func(full *QuotaError, words string) {
		t.Helper()
		if text := full.Error() + ": " + full.Advice(); !strings.Contains(text, words) {
			t.Errorf("%s\nwant %q", text, words)
		}
	}
	k.setPolicy(`quotas: [{repositories: ["**"], bytes: 900}]`)
	advises(k.refusal("team/app", "first"), "this alone is more than the quota")

	const quota = `quotas: [{repositories: ["team/**"], bytes: 3500}]`
	k.setPolicy(quota)
	k.image("team-b/app", "outside", "latest")
	noError(t, errors.Join(k.layer("team/app", "layer of amd64"), k.layer("team/app", "layer of arm64"), k.layer("team/app", "layer of signature")))
	advises(k.refusal("team/app", "more"), "unfinished pushes hold 2.9 KiB of the quota: layers that no manifest names are dropped")
	k.signed("team/app", "v1")
	advises(k.refusal("team/app", "more"), "delete images")
	k.setPolicy(quota + "\n" + `immutable: [{repositories: ["**"], tags: ["v*"]}]`)
	advises(k.refusal("team/app", "more"), "every image there has an immutable tag")
	extents := 0
	noError(t, k.machine.view(func(v view) error {
		return v.Scan(bucketExtents, span{}, func(_, _ []byte) error { extents++; return nil })
	}))
	expect(t, "extents on record", extents, 4)
}

func TestUnfinishedRestoreHoldsCollectionBack(t *testing.T) {
	t.Parallel()
	for ending, end := range map[string]func(k *keeper) error{
		"complete":  func(k *keeper) error { return k.NoteRestore(t.Context(), "old", 7, true) },
		"abandoned": func(k *keeper) error { return k.AbandonRestore(t.Context()) },
	} {
		k, ctx := openKeeper(t, ServedLevel), t.Context()
		k.set(func(s *proto.Settings) { s.CollectUntaggedMs = new(day.Milliseconds()) })
		expectError(t, "abandon nothing", k.AbandonRestore(ctx), ErrNoRestore)
		noError(t, errors.Join(k.NoteRestore(ctx, "old", 7, false), k.layer("app", "layer of first")))
		k.pass(3 * day)
		noError(t, k.NoteRestore(ctx, "old", 7, false)) // It is resumed.
		k.pass(3 * day)
		_, err := k.CollectNow(ctx, 0)
		noError(t, err)
		expect(t, ending+": kept", k.stores("first") && k.UntaggedRule() == 0, true)
		noError(t, end(k))
		k.pass(time.Minute)
		expect(t, ending+": kept afterwards", k.stores("first") || k.UntaggedRule() == 0, false)
	}

	k := openKeeper(t, historyLevel)
	k.set(func(s *proto.Settings) { s.Restore = &proto.Restore{ClusterId: "old", LogIndex: 7} })
	raiseTo(t, k.Store, ServedLevel)
	expect(t, "a restore that an earlier release has left incomplete holds the cluster up", k.UnfinishedRestore() != nil, false)
}
