package metadata

import (
	"bytes"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/proto"
)

// TestFreed holds what is said to be freed against what goes, now and in the end.
func TestFreed(t *testing.T) {
	for _, untagged := range []time.Duration{0, 2 * time.Hour} {
		now := time.UnixMilli(1_000_000_000)
		var said bytes.Buffer
		s, log := openStore(t, StoreConfig{
			Now: func() time.Time { return now }, BlobGrace: time.Hour, UntaggedAge: untagged, Logger: zerolog.New(&said),
		})
		joinNodes(t, s, "n1")
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		put := func(manifest *proto.Manifest, tags ...string) {
			t.Helper()
			must(s.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Manifest: manifest, Tags: tags}))
		}
		shared := pushBlob(t, s, "app", "shared", "n1")
		must(s.MountBlob(t.Context(), "copy", "app", shared))
		image, old := imageOf("image", pushBlob(t, s, "app", "live", "n1")), imageOf("old image", pushBlob(t, s, "app", "old", "n1"))
		put(image, "latest")
		signature := imageOf("signature", pushBlob(t, s, "app", "signed", "n1"))
		signature.Subject = image.GetDigest()
		put(signature)
		put(old)
		index := manifestOf("index")
		index.Manifests = []*proto.Descriptor{{Digest: old.GetDigest()}}
		put(index)

		stored := func() (sum uint64) {
			t.Helper()
			blobs, err := s.Blobs("", 100)
			must(err)
			for _, blob := range blobs {
				sum += blob.GetSize()
			}
			return sum
		}
		expect := func(wantNow, wantLater uint64) {
			t.Helper()
			if now, later, err := s.Freed(t.Context()); err != nil || now != wantNow || later != wantLater {
				t.Errorf("untagged manifests after %s: %d bytes go now and %d later, not %d and %d (%v)", untagged, now, later, wantNow, wantLater, err)
			}
		}
		later := uint64(0)
		if untagged > 0 {
			later = 7 // the old image's layer
		}
		expect(0, 7+later)
		now = now.Add(time.Hour + time.Millisecond)
		expect(7, later)
		before := stored()
		_, err := s.ExpireAll(t.Context())
		must(err)
		if gone := before - stored(); gone != 7 {
			t.Errorf("%d bytes went", gone)
		}
		line := `{"level":"info","dropped":{"unreferenced blob":2,"blob":1},"bytes":7,"first":["unreferenced blob app@` + shared +
			`","unreferenced blob copy@` + shared + `","blob ` + shared + `"],"message":"collected garbage"}` + "\n"
		if said.String() != line {
			t.Errorf("the log says\n%swant\n%s", said.String(), line)
		}
		before = stored()
		for range 4 { // the index, the image, its layer
			now = now.Add(3 * time.Hour)
			_, err := expireWithUntagged(t.Context(), s)
			must(err)
		}
		if gone := before - stored(); gone != later {
			t.Errorf("%d bytes went in the end, not %d", gone, later)
		}
		expect(0, 0)
		checkInvariants(t, log.machine)
	}
}
