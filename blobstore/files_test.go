package blobstore

import (
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
)

// The files that a shard replaces go on its holder's word, and may be the last copy.
func TestHolderConfirmsNoNewShardWithRot(t *testing.T) {
	c := startCluster(t, 3, nil)
	extent := c.nodes[0].push(900_000, 1).extents[0]
	shard := &proto.ShardRef{ExtentId: extent.GetId(), NodeId: extent.GetHolders()[0]}
	isConfirmed := func() bool {
		sound, err := c.nodes[0].store.confirmOn(t.Context(), shard.GetNodeId(), []*proto.ShardRef{shard}, 0)
		if err != nil {
			t.Fatal(err)
		}
		return sound[0]
	}
	if !isConfirmed() {
		t.Fatal("a sound shard is not confirmed")
	}
	content := filetest.ReadBytes(t, c.shardPath(extent, 0))
	content[len(content)/2] ^= 1
	filetest.Write(t, c.shardPath(extent, 0), content)
	if isConfirmed() {
		t.Error("a shard with a rotten cell is confirmed")
	}
}
