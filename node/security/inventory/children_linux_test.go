package inventory

import (
	"context"
	"io"
	"runtime"
	"strconv"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
)

func TestChildrenFitTheNode(t *testing.T) {
	const gib, ample = 1 << 30, 1 << 40
	for have, want := range map[resources]int{
		{8, 8, ample, ample}:    8,
		{64, 64, ample, ample}:  maxChildren,
		{64, 4, ample, ample}:   2,
		{8, 8, gib + 1, ample}:  2,
		{8, 8, gib / 4, ample}:  1,
		{8, 8, ample, 16 * gib}: 3,
		{8, 1, 0, 0}:            1,
	} {
		if got := have.children(); got != want {
			t.Errorf("%+v: %d children, want %d", have, got, want)
		}
	}
}

// heldShards answers no read until it is released.
type heldShards struct {
	Shards
	released <-chan struct{}
}

func (h heldShards) Scan(ctx context.Context, blob *proto.Blob) (io.ReadCloser, error) {
	<-h.released
	return h.Shards.Scan(ctx, blob)
}

func TestLayersAreReadSideBySideAndOnce(t *testing.T) {
	t.Parallel()
	r, layers, _ := queueImage(t, make([]byte, smallLayerBytes+1), make([]byte, smallLayerBytes+2), make([]byte, smallLayerBytes+3))
	r.Memory = func() int64 { return 2 * childMemoryBytes }
	if r.resources().children() < 2 {
		t.Skipf("%d cores allow only one child", runtime.GOMAXPROCS(0))
	}
	held, release := context.WithCancel(t.Context())
	defer release()
	r.Inventory.shards = heldShards{r.Inventory.shards, held.Done()}
	dispatch := func(want bool) {
		t.Helper()
		if more, err := r.dispatch(t.Context()); err != nil || more != want {
			t.Fatalf("with %d children at work: %t, %v", len(r.children.busy), more, err)
		}
	}
	dispatch(true)
	dispatch(true)
	dispatch(false)
	release()
	r.children.takeBack(<-r.children.finished)
	dispatch(true)
	r.children.end()
	for _, layer := range layers {
		state, _, _ := r.Inventory.store.LocalLayer(layer.Digest)
		if state.GetPhase() != proto.LayerPhase_LAYER_PHASE_EXAMINED || state.GetTries() != 1 {
			t.Errorf("a layer's state is %v", state)
		}
	}
}

func TestAwaitedImageGoesFirst(t *testing.T) {
	t.Parallel()
	var flood [][]byte
	for i := range 2 * choices {
		flood = append(flood, filetest.Tar("file", strconv.Itoa(i)))
	}
	r, _, _ := queueImage(t, flood...)
	registry := r.Inventory.shards.(readOnlyShards)
	var late v1.Descriptor
	for _, repository := range []string{"app", "pay/app"} {
		late = registry.Blob(repository, v1.MediaTypeImageLayer, string(filetest.Tar("a", "b")))
		r.Inventory.Hurry(repository, registry.Manifest(repository, v1.Manifest{Layers: []v1.Descriptor{late}}, "2").Digest.String())
	}
	due, err := r.dueLayers()
	if err != nil || len(due) != 1 || due[0].Digest != late.Digest.String() {
		t.Fatalf("%d layers are due, want only the awaited one: %v", len(due), err)
	}
	r.hurried = maxHurried
	if others, err := r.dueLayers(); err != nil || len(others) != choices {
		t.Errorf("after many awaited batches, %d layers are due: %v", len(others), err)
	}
	registry.Must(r.begin(t.Context(), due))
	if due, err = r.dueLayers(); err != nil || len(due) != choices || len(r.Inventory.awaited.byProject) > 0 {
		t.Errorf("afterwards %d are due, and %v awaited: %v", len(due), r.Inventory.awaited.byProject, err)
	}
}
