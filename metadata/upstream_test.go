package metadata

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestCachedRepositories(t *testing.T) {
	s, log := openEmptyStore(t, StoreConfig{HistoryAge: time.Hour})
	ctx := t.Context()
	want := func(want, got error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		checkInvariants(t, log.machine)
	}
	wantBytes := func(bytes uint64) {
		t.Helper()
		if used, err := s.Usage(ctx, "hub/**"); err != nil || used.GetBytes() != bytes {
			t.Fatalf("usage %v, %v, want %d bytes", used, err, bytes)
		}
	}
	want(ErrLevel, s.PutUpstream(ctx, &proto.Upstream{Name: "hub"}))
	want(nil, s.InitCluster(ctx, "the-cluster"))
	joinNodes(t, s, "a")
	layer := pushBlob(t, s, "own/app", "layer", "a")
	want(ErrInvalid, s.PutUpstream(ctx, &proto.Upstream{Name: "own"}))
	want(nil, s.PutUpstream(ctx, &proto.Upstream{Name: "hub", Default: true}))
	want(ErrChanged, s.PutUpstream(ctx, &proto.Upstream{Name: "hub"}))
	want(ErrInvalid, s.PutUpstream(ctx, &proto.Upstream{Name: "other", Default: true}))

	put := &proto.PutManifest{Repository: "hub/app", Manifest: manifestOf("image"), Tags: []string{"v1"}}
	put.Manifest.Blobs = []*proto.Descriptor{{Digest: digestOf("config"), Size: 7}, {Digest: layer, Size: 7}}
	cache := s.AsCacheOf(s.LocalUpstream("hub"))
	want(ErrCached, s.PutManifest(ctx, put))
	want(ErrCached, s.MountBlob(ctx, "hub/app", "own/app", layer))
	want(ErrCached, s.CommitBlob(ctx, &proto.CommitBlob{Repository: "hub/app", Digest: digestOf("")}))
	want(nil, cache.PutManifest(ctx, put))
	wantBytes(5)
	want(nil, cache.MountBlob(ctx, "hub/app", "own/app", layer))
	wantBytes(5 + 7)
	if rest, err := s.RestOfImage(ctx, "hub/app", layer); err != nil || len(rest) != 1 || rest[0].GetDigest() != digestOf("config") {
		t.Errorf("the rest is %v, %v", rest, err)
	}

	deleted, err := s.RemoveUpstream(ctx, s.LocalUpstream("hub"))
	if want(nil, err); deleted != 1 {
		t.Errorf("%d repositories deleted", deleted)
	}
	wantBytes(0)
	want(ErrChanged, cache.PutManifest(ctx, put))
	want(ErrReferenceUnknown, s.PutManifest(ctx, put))
}
