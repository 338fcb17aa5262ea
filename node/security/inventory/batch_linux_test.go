package inventory

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

// readOnlyShards is enough for lists that fit into the state.
type readOnlyShards struct{ *storetest.Registry }

func (readOnlyShards) WriteShards(context.Context, io.Reader) ([]*proto.Extent, error) {
	return nil, io.ErrShortWrite
}

func (s readOnlyShards) Scan(ctx context.Context, blob *proto.Blob) (io.ReadCloser, error) {
	return s.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
}

func (readOnlyShards) IsPrefetchedElsewhere(*proto.Blob) bool { return false }

// awayShards have their homes on other nodes.
type awayShards struct{ Shards }

func (awayShards) IsPrefetchedElsewhere(*proto.Blob) bool { return true }

func TestNewLayerIsLeftToItsHomeBriefly(t *testing.T) {
	t.Parallel()
	r, due, image := queueImage(t, filetest.Tar("a", "b"))
	r.Inventory.shards = awayShards{r.Inventory.shards}
	queued := time.UnixMilli(due[0].State.GetTimeUnixMs())
	for waited, want := range map[time.Duration]int{0: 0, homesTurn - time.Millisecond: 0, homesTurn: 1, -time.Hour: 1} {
		r.Now = func() time.Time { return queued.Add(waited) }
		if due, err := r.dueLayers(); err != nil || len(due) != want {
			t.Errorf("after %s, %d layers are due: %v", waited, len(due), err)
		}
	}
	r.Now = func() time.Time { return queued }
	r.Inventory.Hurry("app", image)
	if due, err := r.dueLayers(); err != nil || len(due) != 1 {
		t.Errorf("while a client waits at a gate, %d layers are due: %v", len(due), err)
	}
}

// queueImage pushes an image. It returns a reader, the layers that are due, and the image's digest.
func queueImage(t *testing.T, layers ...[]byte) (r *Reader, due []metadata.QueuedLayer, image string) {
	t.Helper()
	registry := storetest.Open(t)
	registry.Must(registry.Store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.Inventory = new(true) }))
	var manifest v1.Manifest
	for _, layer := range layers {
		manifest.Layers = append(manifest.Layers, registry.Blob("app", v1.MediaTypeImageLayer, string(layer)))
	}
	image = registry.Manifest("app", manifest, "1").Digest.String()
	r = &Reader{
		Inventory: New(registry.Store, readOnlyShards{registry}), Self: storetest.NodeID, Now: time.Now,
		Metrics: NewMetrics(registry.Store), Program: childProgram, Dir: t.TempDir(), Room: func() uint64 { return 1 << 40 },
	}
	r.children = r.newChildren()
	t.Cleanup(r.children.end)
	due, err := r.dueLayers()
	registry.Must(err)
	return r, due, image
}

func TestSmallLayersShareCommands(t *testing.T) {
	t.Parallel()
	empty := filetest.Tar("a", "b")
	r, due, image := queueImage(t, filetest.Tar("a/package.json", npm("a", "1")), empty, []byte("no tar"))
	if err := r.begin(t.Context(), r.pickBatch(due)); err != nil {
		t.Fatal(err)
	}
	r.children.end()
	contents, err := r.Inventory.Of(t.Context(), "app", image)
	if err != nil || len(contents.Packages) != 1 {
		t.Fatalf("got %+v, %v", contents, err)
	}
	for i, want := range []packages.State{packages.Examined, packages.Examined, packages.NotExamined} {
		state, _, _ := r.Inventory.store.LocalLayer(contents.Layers[i].Digest)
		if commands := state.GetRevision() - due[0].State.GetRevision(); contents.Layers[i].State != want || commands != 2 {
			t.Errorf("layer %d is %+v after %d commands", i, contents.Layers[i], commands)
		}
	}
	if state, _, _ := r.Inventory.store.LocalLayer(digestOf(empty)); state.GetList().GetDigest() != "" {
		t.Errorf("an empty list is stored: %v", state)
	}
}

func TestWhichLayersShareABatch(t *testing.T) {
	t.Parallel()
	r, due, _ := queueImage(t, make([]byte, smallLayerBytes+1), make([]byte, smallLayerBytes+2))
	if batch := r.pickBatch(due); len(batch) != 1 {
		t.Errorf("%d large layers share a batch", len(batch))
	}
	var layers [][]byte
	for i := range metadata.MaxBatchedLayers + 1 {
		layers = append(layers, fmt.Append(nil, i))
	}
	r, due, _ = queueImage(t, layers...)
	if batch := r.pickBatch(due); len(batch) != metadata.MaxBatchedLayers {
		t.Errorf("%d small layers share a batch", len(batch))
	}
}

func TestUnfinishedLayersOfABatchAreReadAlone(t *testing.T) {
	t.Parallel()
	r, due, _ := queueImage(t, filetest.Tar("a", ""), filetest.Tar("b", ""), filetest.Tar("c", ""))
	rival := &Reader{Inventory: r.Inventory, Self: "n2", Now: time.Now}
	taken, err := rival.claim(t.Context(), due[:1])
	if err != nil {
		t.Fatal(err)
	}
	claimed, err := r.claim(t.Context(), due)
	if err != nil || len(claimed) != 2 {
		t.Fatalf("beside another node's claim: %v, %v", claimed, err)
	}
	late, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := r.record(t.Context(), append(r.readBatch(late, r.children.next(), claimed), rival.failure(taken[0], errNoTar))...); err != nil {
		t.Fatal(err)
	}
	if due, err = r.dueLayers(); err != nil || len(due) != 2 || len(r.pickBatch(due)) != 1 {
		t.Errorf("due afterwards: %v, %v", due, err)
	}
}

func TestProjectsTakeTurnsInTheQueue(t *testing.T) {
	t.Parallel()
	var flood [][]byte
	for i := range 3 * choices {
		flood = append(flood, filetest.Tar("file", strconv.Itoa(i)))
	}
	r, _, _ := queueImage(t, flood...)
	registry := r.Inventory.shards.(readOnlyShards)
	late := registry.Blob("pay/app", v1.MediaTypeImageLayer, string(filetest.Tar("a", "b")))
	registry.Manifest("pay/app", v1.Manifest{Layers: []v1.Descriptor{late}}, "1")
	due, err := r.dueLayers()
	if err != nil || len(due) != choices || due[0].Digest != late.Digest.String() && due[1].Digest != late.Digest.String() {
		t.Errorf("the other project's layer is not among the first two of %d: %v", len(due), err)
	}
}
