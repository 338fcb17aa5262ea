package metadata

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestReplacedShardsAreToldAndFollowed(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	joinNodes(t, s, "n1", "n2", "n3")
	raiseTo(t, s, replacedLevel-1)
	ctx := t.Context()
	var told []string
	log.machine.cfg.Replaced = func(shards []*proto.ShardRef) {
		for _, shard := range shards {
			told = append(told, fmt.Sprintf("%s.%d@%s", strings.TrimSpace(string(shard.GetExtentId())), shard.GetShardNumber(), shard.GetNodeId()))
		}
	}
	upload, err := createUpload(ctx, s, "app", "", 0)
	noError(t, err)
	first, second := extentOf("first", 2, "n1", "n2"), extentOf("second", 3, "n1", "n2")
	noError(t, s.CommitBlob(ctx, &proto.CommitBlob{Repository: "app", Digest: digestOf("layer"), Size: 5, UploadId: upload.GetId(), Extents: []*proto.Extent{first, second}}))
	fromFirst, fromSecond := s.Follow("", first.GetId()), s.Follow("", second.GetId())
	move := func(from, to string) {
		t.Helper()
		_, err := s.MoveShards(ctx, []*proto.ShardMove{{ExtentId: second.GetId(), ShardNumber: 1, From: from, To: to}})
		noError(t, err)
	}
	move("n2", "n3") // Readers of the last release would not find it again.
	raiseTo(t, s, replacedLevel)
	move("n3", "n3")
	move("n1", "n2") // It is not there.
	move("n3", "n2")
	noError(t, s.ReplaceExtent(ctx, first.GetId(), []*proto.Extent{extentOf("a", 1, "n3", "n2"), extentOf("b", 1, "n3", "n2")}))
	if want := []string{"second.1@n3", "first.0@n1", "first.1@n2"}; !slices.Equal(told, want) {
		t.Errorf("told of %q, want %q", told, want)
	}

	all, err := fromFirst(ctx)
	noError(t, err)
	if late, err := s.Follow(digestOf("layer"), first.GetId())(ctx); err != nil || len(late) != 3 {
		t.Errorf("by its digest, the blob has %v: %v", late, err)
	}
	rest, err := fromSecond(ctx)
	noError(t, err)
	if len(all) != 3 || len(rest) != 1 || rest[0].GetSize() != 3 || s.Follow("", first.GetId()) != nil {
		t.Errorf("the blob has %v, and %v from its second extent on", all, rest)
	}
}

func TestSnapshotTellsOfReplacedShards(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	joinNodes(t, s, "n1", "n2", "n3")
	raiseTo(t, s, replacedLevel)
	ctx := t.Context()
	upload, err := createUpload(ctx, s, "app", "", 0)
	noError(t, err)
	extents := []*proto.Extent{extentOf("kept", 1, "n1", "n2"), extentOf("moved", 1, "n1", "n2"), extentOf("replaced", 1, "n2", "n1")}
	noError(t, s.CommitBlob(ctx, &proto.CommitBlob{Repository: "app", Digest: digestOf("layer"), Size: 3, UploadId: upload.GetId(), Extents: extents}))

	var told []string
	absent := openMachine(t, t.TempDir())
	absent.cfg.NodeID = "n2"
	absent.cfg.Replaced = func(shards []*proto.ShardRef) {
		for _, shard := range shards {
			told = append(told, fmt.Sprintf("%s.%d", bytes.TrimSpace(shard.GetExtentId()), shard.GetShardNumber()))
		}
	}
	noError(t, absent.Restore(bytes.NewReader(snapshotOf(t, log.machine))))

	_, err = s.MoveShards(ctx, []*proto.ShardMove{{ExtentId: extents[1].GetId(), ShardNumber: 1, From: "n2", To: "n3"}})
	noError(t, err)
	noError(t, s.ReplaceExtent(ctx, extents[2].GetId(), []*proto.Extent{extentOf("anew", 1, "n1", "n3")}))
	var sent bytes.Buffer
	noError(t, log.machine.SendState(ctx, &sent))
	received, err := absent.ReceiveState(&sent)
	noError(t, err)
	noError(t, received.Install())
	if want := []string{"moved.1", "replaced.0"}; !slices.Equal(told, want) {
		t.Errorf("told of %q, want %q", told, want)
	}
}
