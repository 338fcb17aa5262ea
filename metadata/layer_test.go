package metadata

import (
	"errors"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// The invariants, which are checked after each test, cover the queue, the counters and the owners of extents.
func TestLayerStates(t *testing.T) {
	s, _ := openEmptyStore(t, StoreConfig{})
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	want := func(counts LayerCounts) {
		t.Helper()
		if got, err := s.LocalLayerCounts(); err != nil || got != counts {
			t.Fatalf("got %+v, %v; want %+v", got, err, counts)
		}
	}
	raiseTo(t, s, InventoryLevel) // There a client can delete a layer under its manifest.
	joinNodes(t, s, "n1", "n2", "n3")
	push := func(content, config, layerType string) string {
		manifest := manifestOf("of " + content)
		manifest.Blobs = []*proto.Descriptor{
			{MediaType: config, Digest: pushBlob(t, s, "app", "config", "n1", "n2", "n3")}, {MediaType: layerType, Digest: pushBlob(t, s, "app", content, "n1", "n2", "n3")},
		}
		must(s.PutManifest(ctx, &proto.PutManifest{Repository: "app", Manifest: manifest}))
		return digestOf(content)
	}
	const image, tar = "application/vnd.oci.image.config.v1+json", "application/vnd.oci.image.layer.v1.tar"
	old := push("old", image, tar)
	want(LayerCounts{})
	must(s.ChangeSettings(ctx, func(s *proto.Settings) { s.Inventory = new(true) }))
	push("new", image, tar)
	push("encrypted", image, tar+"+encrypted")
	push("attestation", image, "application/vnd.in-toto+json")
	push("file", "application/vnd.oci.empty.v1+json", tar)
	want(LayerCounts{Waiting: 1, CatchingUp: true})
	must(s.QueueOldLayers(ctx))
	want(LayerCounts{Waiting: 2})

	backlog, err := s.LocalLayerQueue(LayersBacklog, nil, 10)
	if err != nil || len(backlog) != 1 || backlog[0].Digest != old {
		t.Fatal(backlog, err)
	}
	state := pb.CloneOf(backlog[0].State)
	state.Phase, state.List = proto.LayerPhase_LAYER_PHASE_EXAMINED, &proto.StoredList{Size: 9}
	if err := s.PutLayerState(ctx, &proto.PutLayerState{Digest: old, State: state}); !errors.Is(err, ErrInvalid) {
		t.Errorf("a list without its bytes: %v", err)
	}
	list := extentOf("list", 9, "n1", "n2", "n3")
	before, err := s.CountBlobs(ctx, func(string) bool { return false }, nil)
	must(errors.Join(err, s.PutLayerState(ctx, &proto.PutLayerState{Digest: old, State: state, Extents: []*proto.Extent{list}})))
	if err := s.PutLayerState(ctx, &proto.PutLayerState{Digest: old, State: backlog[0].State}); !errors.Is(err, ErrChanged) {
		t.Errorf("a second reader: %v", err)
	}
	want(LayerCounts{Waiting: 1, Examined: 1})

	// A list that is lost is no lost blob, and is found.
	for number, holder := range list.GetHolders() {
		must(s.ReportShards(ctx, []*proto.ShardRef{{ExtentId: list.GetId(), ShardNumber: uint32(number), NodeId: holder}}))
	}
	after, err := s.CountBlobs(ctx, func(string) bool { return false }, nil)
	lost, _, lostErr := s.LocalLostLists(nil)
	if must(errors.Join(err, lostErr)); after != before || len(lost) != 1 || lost[0] != old {
		t.Errorf("blobs were %+v and are %+v; lost lists: %q", before, after, lost)
	}

	must(s.DeleteBlob(ctx, "app", old))
	if layered, err := s.LocalLayeredImage("app", digestOf("of old")); err != nil || layered.Layers[0].State != nil {
		t.Errorf("a repository without the blob shows its state: %v, %v", layered.Layers, err)
	}
	_, err = s.expireBefore(ctx, &proto.Expire{BlobsBeforeUnixMs: 1 << 60, Limit: expireLimit}, 1)
	must(err)
	want(LayerCounts{Waiting: 1})
}

func TestRequestsForAnIndexKeepItsPlatformsInUse(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	index := k.index("index", "used", "other")
	k.CountPull("", "app", "", digestOf("used"))
	noError(t, k.FlushPulls(t.Context()))
	k.advance(time.Hour)
	k.NoteUse("", "app", "index", index)
	noError(t, k.FlushPulls(t.Context()))
	for part, want := range map[string]time.Time{"used": k.now(), "other": k.now()} {
		if image, err := k.LocalLayeredImage("app", digestOf(part)); err != nil || !image.Pulled.Equal(want) {
			t.Errorf("%s was pulled at %s, want %s: %v", part, image.Pulled, want, err)
		}
	}
}
