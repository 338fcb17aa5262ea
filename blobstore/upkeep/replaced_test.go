package upkeep

import (
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/proto"
)

// A replaced shard goes without the wait for eras, unless a move brings it back: one that has ended, has begun, or begins meanwhile.
func TestReplacedShardsGoUnlessTheyReturn(t *testing.T) {
	b := newSweepBench(t)
	s := NewSweeps(b.node, b.all, b.catalog, time.Hour, time.Hour, zerolog.Nop())
	var refs []*proto.ShardRef
	for extent := range byte(4) {
		id := disktest.NewShard(extent+1, 16, 40).ID()
		refs = append(refs, &proto.ShardRef{ExtentId: id.Extent[:], ShardNumber: id.Number, NodeId: b.node})
		copies := &proto.Layout{DataShards: 1, ParityShards: 1, CellBytes: 16}
		b.catalog.Put(&proto.Extent{Id: id.Extent[:], Size: 40, Layout: copies, Holders: []string{"next", "other"}})
	}
	b.catalog.set(1)
	move := []*proto.RepairTask{{Extent: &proto.Extent{Id: refs[1].GetExtentId()}, ShardNumber: refs[1].GetShardNumber()}}
	firstSettled, settled := s.Expect(move), s.Expect(move)
	s.Replaced(refs)
	files, bytes := s.findReplaced()
	if len(files) != 4 || bytes != 4*files[0].file.Bytes {
		t.Fatalf("%d files of %d bytes were found", len(files), bytes)
	}
	if err := b.all.Renew(files[2].id); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		when   string
		before func()
		left   []byte
	}{
		{"without an answer", func() { b.catalog.err = disk.ErrClosed }, []byte{1, 2, 3, 4}},
		{"while a move is expected", func() { b.catalog.err = nil }, []byte{1, 2, 3}},
		{"while a second batch has it", firstSettled, []byte{1, 2, 3}},
		{"after it has come to nothing", settled, []byte{1, 3}},
	} {
		step.before()
		_, err := s.deleteReplaced(t.Context(), files)
		if left := b.left(t); !slices.Equal(left, step.left) || (err == nil) != (b.catalog.err == nil) {
			t.Errorf("%s, %v are left, want %v: %v", step.when, left, step.left, err)
		}
	}
}
