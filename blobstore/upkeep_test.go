package blobstore

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
)

// mustPass has a node read all its shards once, and report.
func (n *testNode) mustPass() upkeep.ScrubPass {
	t := n.cluster.t
	t.Helper()
	if err := n.store.scrub.ReadAll(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := n.store.reports.Flush(context.Background()); err != nil {
		t.Fatal(err)
	}
	return n.store.ScrubStatus().Last
}

// TestScrubFindsDamage harms shards in every way: each is found once, and only these.
func TestScrubFindsDamage(t *testing.T) {
	c := startCluster(t, 3, nil)
	victim := c.nodes[1]
	var extents []*proto.Extent
	for i := range len(harms) + 3 {
		extents = append(extents, c.nodes[i%3].push(50_000, uint64(i+1)).extents...)
	}
	if last := victim.mustPass(); last.Damaged+last.Missing > 0 || last.Shards != uint64(len(extents)) {
		t.Fatalf("nothing is wrong, the scrub says %+v", last)
	}
	number := func(e *proto.Extent) int { return slices.Index(e.GetHolders(), victim.id) }
	var harmed []string
	for i, name := range slices.Sorted(maps.Keys(harms)) {
		path := c.shardPath(extents[i], number(extents[i]))
		content := filetest.ReadBytes(t, path)
		if err := harms[name](path, content); err != nil {
			t.Fatal(err)
		}
		harmed = append(harmed, string(extents[i].GetId()))
	}
	// A shard's place is taken by another's sound file.
	swapped := extents[len(harms)]
	content := filetest.ReadBytes(t, c.shardPath(extents[len(harms)+1], number(extents[len(harms)+1])))
	filetest.Write(t, c.shardPath(swapped, number(swapped)), content)
	harmed = append(harmed, string(swapped.GetId()))

	last := victim.mustPass()
	if last.Missing != 1 || last.Damaged != uint64(len(harmed)-1) || last.Shards != uint64(len(extents)-1) {
		t.Errorf("%d shards were harmed, one of them is gone; the scrub says %+v", len(harmed), last)
	}
	for _, e := range c.Now(extents) {
		expected := []uint32(nil)
		if slices.Contains(harmed, string(e.GetId())) {
			expected = []uint32{uint32(number(e))}
		}
		if !slices.Equal(e.GetDamagedShards(), expected) {
			t.Errorf("extent %x has damaged shards %v, not %v", e.GetId(), e.GetDamagedShards(), expected)
		}
	}
	// What is reported already is not missing anew.
	if last := victim.mustPass(); last.Missing != 0 {
		t.Errorf("the second pass says %+v", last)
	}
}

// TestScrubThenRepair: all that a scrub has found is mended.
func TestScrubThenRepair(t *testing.T) {
	c := startCluster(t, 3, nil)
	blobs := c.pushMany()
	victim := c.nodes[2]
	i := 0
	for _, b := range blobs {
		for _, e := range b.extents {
			path := c.shardPath(e, max(0, slices.Index(e.GetHolders(), victim.id)))
			if content, err := os.ReadFile(path); err == nil && slices.Contains(e.GetHolders(), victim.id) {
				names := slices.Sorted(maps.Keys(harms))
				if err := harms[names[i%len(names)]](path, content); err != nil {
					t.Fatal(err)
				}
				i++
			}
		}
	}
	victim.store.disks.All[0].CloseFiles()
	if last := victim.mustPass(); last.Damaged == 0 {
		t.Fatalf("of %d harmed shards, the scrub has found %+v", i, last)
	}
	defer c.nodes[0].lead()()
	c.waitWhole(c.nodes[1], blobs...)
}

// TestScrubSparesWhatIsGone: a shard that the sweep takes meanwhile is no damage.
func TestScrubSparesWhatIsGone(t *testing.T) {
	c := startCluster(t, 1, nil)
	n := c.nodes[0]
	e := n.push(10_000, 1).extents[0]
	id, err := layout.NewShardID(e.GetId(), 0)
	if err != nil {
		t.Fatal(err)
	}
	c.remove(e, 0)
	if _, err := n.store.disks.All[0].Verify(id, func(int) error { return nil }); !errors.Is(err, disk.ErrShardUnknown) {
		t.Errorf("verify a shard that is gone: %v", err)
	}
}

// TestReadersReportDamage: who meets rot has it repaired.
func TestReadersReportDamage(t *testing.T) {
	c := startCluster(t, 3, nil)
	b := c.nodes[0].push(50_000, 1)
	e := b.extents[0]
	c.remove(e, 0)
	reader := c.holderOf(e, 1) // It has no other choice than shard 0.
	reader.checkPull(b)
	if err := reader.store.reports.Flush(context.Background()); err != nil {
		t.Fatal(err)
	}
	if damaged := c.Now(b.extents)[0].GetDamagedShards(); !slices.Equal(damaged, []uint32{0}) {
		t.Errorf("damaged are %v", damaged)
	}
	defer reader.lead()()
	c.waitWhole(reader, b)
}

// A writer was held up between the last byte and the record, for so long that the
// holders have swept what it has stored: the record is refused.
func TestRecordAfterTheSweepIsRefused(t *testing.T) {
	c := startCluster(t, 3, func(cfg *Config) { cfg.SweepGrace = 0 })
	content := filetest.Noise(90_000, 1)
	_, stored, _, err := c.nodes[0].store.Append(t.Context(), Progress{UploadID: "u"}, bytes.NewReader(content), nil)
	if err != nil {
		t.Fatal(err)
	}
	round := func() (removed int) {
		for _, holder := range c.nodes[1:] { // the writer's own node is held up with it
			more, err := holder.store.sweeps.Round(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			removed += more
		}
		return removed
	}
	for range 3 {
		if removed := round(); removed > 0 {
			t.Fatalf("%d shards were removed while they could be recorded", removed)
		}
	}
	for range 2 {
		c.BeginEra()
	}
	if removed := round(); removed != 2 {
		t.Errorf("%d shards were removed, not 2", removed)
	}
	if err := c.Record(stored[0]); err == nil {
		t.Error("the extent was recorded")
	}
	b := c.nodes[0].push(90_000, 2)
	if err := c.Record(b.extents[0]); err != nil {
		t.Errorf("one stored now: %v", err)
	}
	c.nodes[1].checkPull(b)
}
