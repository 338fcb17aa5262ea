package operator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/node/operator/internal/tally"
	atoll "github.com/atollregistry/atoll/proto"
)

func TestRestsDoNotLengthenAMarginsLife(t *testing.T) {
	for _, paced := range []bool{false, true} {
		measured := tally.Result[measuredMargin]{Value: measuredMargin{paced: paced}, At: time.Now().Add(-time.Hour), Took: time.Minute}
		if got := marginLasts(measured); got == paced {
			t.Errorf("an hour after a measurement of a minute (paced: %v), it lasts: %v", paced, got)
		}
	}
}

func TestBlobIsStillReadOnlyFromHoldersThatAnswer(t *testing.T) {
	r := storetest.Open(t)
	self := storetest.NodeID
	for _, id := range []string{"down", "dead"} {
		r.Must(r.Store.PutNode(t.Context(), &atoll.Node{Id: id, Name: id}, ""))
	}
	var writtenOff []*atoll.ShardRef
	push := func(holders ...string) string {
		name := digest.FromString(fmt.Sprint(holders))
		shards := &atoll.Layout{DataShards: uint32(len(holders) - 1), ParityShards: 1, CellBytes: 4096}
		extent := &atoll.Extent{Id: []byte(name.Encoded()[:16]), Size: 10, Layout: shards, Holders: holders}
		commit := &atoll.CommitBlob{Repository: "app", Digest: name.String(), Size: 10, Extents: []*atoll.Extent{extent}}
		r.Must(r.Store.CommitBlob(t.Context(), commit))
		writtenOff = append(writtenOff, &atoll.ShardRef{ExtentId: extent.Id, NodeId: self})
		return name.String()
	}
	mirrored, striped := push(self, "down"), push(self, "down", "dead")
	r.Must(r.Store.ReportShards(t.Context(), writtenOff))
	down := slices.IndexFunc(r.Store.LocalNodes(), func(n *atoll.Node) bool { return n.Id == "down" })
	r.Must(r.Store.SetLiveness(t.Context(), r.Store.LocalNodes()[down], atoll.Liveness_LIVENESS_DOWN))
	r.Must(r.Store.ReviewLosses(t.Context(), []string{mirrored, striped}))
	if losses, err := r.Store.AllLocalLosses(); err != nil || len(losses) != 2 {
		t.Fatalf("the losses are %v: %v", losses, err)
	}

	watcher := peers.New(self, nil, r.Store.LocalNodes, zerolog.Nop())
	store := metadata.NewStore(r.Log.Machine, r.Log, metadata.StoreConfig{LackingDisks: watcher.LackingDisks})
	readOnly := &atoll.DiskReport{State: string(layout.DiskReadOnly), Fault: "read-only file system"}
	watcher.OwnHeartbeat = func() *atoll.HeartbeatResponse {
		return &atoll.HeartbeatResponse{Disks: []*atoll.DiskReport{readOnly}}
	}
	if readable, err := StillRead(store, watcher); err != nil || !readable[mirrored] || readable[striped] {
		t.Errorf("the copy is read: %v, one of two data shards is enough: %v: %v", readable[mirrored], readable[striped], err)
	}
}
