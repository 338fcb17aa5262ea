package upkeep

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// Extent 1 was stored again, the shard of extent 2 has moved, and extent 3 has the size of a lost blob. So has extent 4, whose
// blob was deleted.
func TestSweepTakesOnlyWhatIsSpare(t *testing.T) {
	b := newSweepBench(t)
	mirrored := &proto.Layout{DataShards: 1, ParityShards: 1, CellBytes: 16}
	replacement := &proto.Extent{Id: layout.ReplacementID(disktest.ExtentID(1), 0), Size: 40, Layout: mirrored, Holders: []string{"a", "b"}}
	b.catalog.Put(replacement)
	b.catalog.Put(&proto.Extent{Id: disktest.ExtentID(2), Size: 40, Layout: mirrored, Holders: []string{"away", "a"}})
	has := map[string]bool{}
	b.sweeps.Holders = func(_ context.Context, node string, shards []*proto.ShardRef, _ int64) ([]bool, error) {
		if sound, answers := has[node]; answers {
			return slices.Repeat([]bool{sound}, len(shards)), nil
		}
		return nil, errors.New("no answer")
	}
	b.sweeps.Keep(map[uint64]bool{40: true})
	if err := b.handleDropped(t.Context(), []droppedShard{{id: disktest.NewShard(4, 16, 40).ID()}}); err != nil {
		t.Fatal(err)
	}
	b.mustRound(t)
	for _, step := range []struct {
		when   string
		before func()
		left   []byte
	}{
		{"without answers", func() {}, []byte{1, 2, 3}},
		{"once the new holder has the moved shard", func() { has["a"] = true }, []byte{1, 3}},
		{"while a holder lacks a shard of the replacement", func() { has["b"] = false }, []byte{1, 3}},
		{"once all have theirs", func() { has["b"] = true }, []byte{3}},
		{"once nothing is lost", func() { b.sweeps.Keep(nil) }, nil},
	} {
		step.before()
		b.clock = b.clock.Add(time.Hour)
		if b.mustRound(t); !slices.Equal(b.left(t), step.left) {
			t.Errorf("%s, %v are left, want %v", step.when, b.left(t), step.left)
		}
	}
}
