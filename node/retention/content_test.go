package retention

import (
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
)

// Retention spares an unread image, since it may have a label that keeps it.
func TestWhatCannotBeReadIsUnread(t *testing.T) {
	t.Parallel()
	r := storetest.Open(t)
	layers := []v1.Descriptor{r.Blob("app", v1.MediaTypeImageLayer, "layer")}
	small := r.Manifest("app", v1.Manifest{Layers: layers})
	large := r.Manifest("app", v1.Manifest{Layers: layers, Annotations: map[string]string{"a": strings.Repeat("a", 130<<10)}})
	expect := func(name string, blobs Blobs, image v1.Descriptor, unread bool) {
		t.Helper()
		var content retention.Content
		reader := contentReader{&Keeper{store: r.Store, blobs: blobs}, "app", &policy.Retention{}}
		r.Must(reader.image(t.Context(), image.Digest.String(), &content))
		if content.Unread != unread {
			t.Errorf("%s: unread is %t", name, content.Unread)
		}
	}
	expect("all is there", r, large, false)
	expect("no access to shards", nil, small, true)
	r.Overwrite(large, make([]byte, large.Size))
	expect("a damaged manifest", r, large, true)
	r.Overwrite(v1.Descriptor{Digest: digest.FromString("{}")}, []byte("[]"))
	expect("a damaged config", r, small, true)
}
