package upkeep

import (
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
)

// TestDroppedShards: what nobody reads goes at once, all else waits, is counted and swept in time. A record keeps its shard, and so
// does every one while nobody tells what is on record.
func TestDroppedShards(t *testing.T) {
	b := newSweepBench(t)
	b.catalog.set(1, 4)
	shard := func(extent byte, unread bool) droppedShard {
		return droppedShard{id: disktest.NewShard(extent, 16, 40).ID(), unread: unread}
	}
	shards := []droppedShard{shard(1, true), shard(2, true), shard(3, false), shard(4, false), shard(9, true)}
	b.catalog.err = disk.ErrClosed
	if err := b.handleDropped(t.Context(), shards); err == nil {
		t.Error("no error without an answer")
	}
	if left := b.left(t); !slices.Equal(left, []byte{1, 2, 3, 4}) {
		t.Errorf("without an answer %v are left", left)
	}
	b.catalog.err = nil
	for range 2 { // as after a crash
		if err := b.handleDropped(t.Context(), shards); err != nil {
			t.Fatal(err)
		}
		if left := b.left(t); !slices.Equal(left, []byte{1, 3, 4}) {
			t.Errorf("left are %v", left)
		}
		file, err := b.disk.Identify(shards[2].id)
		if err != nil || b.waiting.Load() != 1 || b.waitingBytes.Load() != file.Bytes {
			t.Errorf("%d shards wait, %d bytes; one does, of %d (%v)", b.waiting.Load(), b.waitingBytes.Load(), file.Bytes, err)
		}
	}
	b.clock = b.clock.Add(time.Hour)
	if done := b.mustRound(t); done != (swept{shards: 3, removed: 1}) {
		t.Errorf("after the grace: %+v", done)
	}
	if b.waiting.Load() != 0 || b.waitingBytes.Load() != 0 {
		t.Errorf("%d shards wait, %d bytes", b.waiting.Load(), b.waitingBytes.Load())
	}
}
