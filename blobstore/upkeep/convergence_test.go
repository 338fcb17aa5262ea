package upkeep

import (
	"fmt"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep/upkeeptest"
	"github.com/atollregistry/atoll/proto"
)

// twoRooms returns a repairer for four nodes in two zones, and records of extents that are all in the first zone.
func twoRooms(extents int) (*Repairer, *upkeeptest.Records, []layout.NodeInfo) {
	records, nodes := upkeeptest.NewRecords(), fourNodes()
	records.Settings.Redundancy = proto.Redundancy_REDUNDANCY_ZONE
	for i := range nodes {
		nodes[i].Zone = fmt.Sprint("room-", i/2)
	}
	for _, e := range mirrored("pair", extents, "node-0", "node-1") {
		records.Put(e)
	}
	return NewRepairer(work(records, func() []layout.NodeInfo { return slices.Clone(nodes) })), records, nodes
}

func TestAlignmentWaitsForItsTime(t *testing.T) {
	t.Run("setting", func(t *testing.T) {
		r, records, _ := twoRooms(10)
		records.Settings.Redundancy = proto.Redundancy_REDUNDANCY_UNSPECIFIED
		wantJobsAfter(t, r, func() { records.Settings.Redundancy = proto.Redundancy_REDUNDANCY_ZONE })
	})
	t.Run("node", func(t *testing.T) {
		r, _, nodes := twoRooms(10)
		nodes[3].Healthy = false
		wantJobsAfter(t, r, func() { nodes[3].Healthy = true })
	})
}

// wantJobsAfter checks that nothing is planned before a change, and the move of all ten extents right after it.
func wantJobsAfter(t *testing.T, r *Repairer, change func()) {
	t.Helper()
	if planned := r.Plan(t.Context()); len(planned) > 0 {
		t.Fatalf("planned %v too early", planned)
	}
	change()
	if planned := r.Plan(t.Context()); len(planned["node-2"])+len(planned["node-3"]) != 10 {
		t.Errorf("planned %v, want ten moves to the second zone", planned)
	}
}

// There are more extents than fit into a page or a batch.
func TestAlignmentReachesEveryExtent(t *testing.T) {
	const extents = 2*MaxRepairTasks + 100
	r, records, _ := twoRooms(extents)
	moved := 0
	for planned := r.Plan(t.Context()); len(planned) > 0 && moved <= extents; planned = r.Plan(t.Context()) {
		for node, jobs := range planned {
			for _, j := range jobs {
				e, number := j.Task.GetExtent(), j.Task.GetShardNumber()
				move := &proto.ShardMove{ExtentId: e.GetId(), ShardNumber: number, From: e.GetHolders()[number], To: node}
				n, _ := records.MoveShards(t.Context(), []*proto.ShardMove{move})
				moved += n
			}
			r.settle(batchResult{node: node, errs: make([]error, len(jobs))})
		}
	}
	usage, err := records.ShardUsage()
	if inSecond := usage["node-2"].GetShards() + usage["node-3"].GetShards(); err != nil || moved != extents || inSecond != extents {
		t.Errorf("after %d moves the second zone has %d shards, want %d of each: %v", moved, inSecond, extents, err)
	}
}

func TestRebalanceKeepsTheZoneRule(t *testing.T) {
	r, records, nodes := twoRooms(0)
	for _, e := range mirrored("pair", 10, "node-0", "node-2") {
		records.Put(e)
	}
	r.RebalanceThreshold = 0
	nodes[3].FreeBytes = 0 // Only the other zone could relieve node-2.
	nodes[2].CapacityBytes /= 2
	planned := r.Plan(t.Context())
	if len(planned) == 0 {
		t.Fatal("nothing is moved to the empty node")
	}
	for node, jobs := range planned {
		for _, j := range jobs {
			if from := j.Task.GetExtent().GetHolders()[j.Task.GetShardNumber()]; from != "node-0" || node != "node-1" {
				t.Errorf("a shard moves from %s to %s", from, node)
			}
		}
	}
}

// A cluster has grown from one node to five, by way of three.
func grownCluster() (*upkeeptest.Records, []layout.NodeInfo) {
	records := upkeeptest.NewRecords()
	for word, holders := range map[string][]string{"aaaa": {"node-0", "node-1", "node-2"}, "bbbb": {"node-0", "node-1"}, "cccc": {"node-0"}} {
		for _, e := range mirrored(word, 600, holders...) {
			e.Size, e.Layout.ParityShards = 100_000, uint32(len(holders)-1)
			records.Put(e)
		}
	}
	return records, append(fourNodes(), layout.NodeInfo{ID: "node-4", Healthy: true, FreeBytes: 1 << 40, CapacityBytes: 1 << 40})
}

func TestLeastProtectedConvergeFirst(t *testing.T) {
	records, nodes := grownCluster()
	records.Settings.RebalancePaused = true
	r, _ := clockedRepairer(records, nodes)
	if planned := r.Plan(t.Context()); len(planned) > 0 {
		t.Fatalf("%d jobs while rebalancing is paused", countJobs(planned))
	}
	records.Settings.RebalancePaused = false
	r, _ = clockedRepairer(records, nodes)
	var order []uint32
	for planned := r.Plan(t.Context()); len(planned) > 0 && len(order) < 1800; planned = r.Plan(t.Context()) {
		for node, jobs := range planned {
			for _, j := range jobs {
				old := j.Task.GetExtent()
				order = append(order, old.GetLayout().GetParityShards())
				fresh := &proto.Extent{Id: old.GetId(), Size: old.GetSize(), Holders: j.Task.GetHolders(), Layout: &proto.Layout{DataShards: 3, ParityShards: 2, CellBytes: 4096}}
				records.Put(fresh)
			}
			r.settle(batchResult{node: node, errs: make([]error, len(jobs))})
		}
	}
	if len(order) != 1800 || !slices.IsSorted(order) {
		t.Errorf("%d extents were converted, by their parity in the order %v", len(order), slices.Compact(order))
	}
}

// While a node is down, only protection is worth the work, which may have to be done again.
func TestOnlyExposedExtentsConvergeWithoutANode(t *testing.T) {
	records, nodes := grownCluster()
	nodes[4].Healthy, nodes[4].Down = false, true
	r, _ := clockedRepairer(records, nodes)
	if planned := r.Plan(t.Context()); countJobs(planned) == 0 || statusOf(r).Outdated != 600 {
		t.Errorf("%d jobs, and the status is %+v", countJobs(planned), statusOf(r))
	}
}

// A maintenance may last for days, which single copies must not wait for.
func TestExposedExtentsConvergeWhileANodeIsAway(t *testing.T) {
	for away, wantsJobs := range map[int]bool{4: true, 0: false} {
		records, nodes := grownCluster()
		nodes[away].Healthy = false
		r, _ := clockedRepairer(records, nodes)
		var single int
		for _, jobs := range r.Plan(t.Context()) {
			for _, j := range jobs {
				if j.Task.GetExtent().GetLayout().GetParityShards() == 0 {
					single++
				}
			}
		}
		if status := statusOf(r); (single > 0) != wantsJobs || status.Outdated != 1200 || (len(status.Waiting) == 0) != wantsJobs {
			t.Errorf("without node %d, %d single copies are converted, and the status is %+v", away, single, status)
		}
	}
}
