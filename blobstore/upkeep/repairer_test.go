package upkeep

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep/upkeeptest"
	"github.com/atollregistry/atoll/proto"
)

// fourNodes are well and have room.
func fourNodes() (nodes []layout.NodeInfo) {
	for i := range 4 {
		nodes = append(nodes, layout.NodeInfo{ID: fmt.Sprint("node-", i), Healthy: true, FreeBytes: 1 << 40, CapacityBytes: 1 << 40})
	}
	return nodes
}

// work is what a repairer of these records and nodes works with.
func work(catalog Catalog, nodes func() []layout.NodeInfo) RepairWork {
	return RepairWork{
		Rules: layout.Rules{CellBytes: 4 << 10, SmallBlobBytes: 3000, MaxDataShards: 8, Parity: -1}, Nodes: nodes, Catalog: catalog,
		Log: zerolog.Nop(), RebalanceThreshold: 0.05, RebalanceMinBytes: 1,
	}
}

// TestRepairWaitsForANode: nothing is copied while a node may come back, nor after
// it has.
func TestRepairWaitsForANode(t *testing.T) {
	records := upkeeptest.NewRecords()
	for _, e := range mirrored("pair", 10, "node-0", "node-3") {
		records.Put(e)
	}
	nodes := fourNodes()
	r := NewRepairer(work(records, func() []layout.NodeInfo { return slices.Clone(nodes) }))
	nodes[3].Healthy = false
	if planned := r.Plan(context.Background()); len(planned) > 0 {
		t.Errorf("planned %v while a node is away", planned)
	}
	nodes[3].Down = true
	if planned := r.Plan(context.Background()); len(planned) == 0 {
		t.Error("planned nothing although a node is down")
	}
	nodes = fourNodes()
	r = NewRepairer(work(records, func() []layout.NodeInfo { return nodes }))
	if planned := r.Plan(context.Background()); len(planned) > 0 {
		t.Errorf("planned %v although the node is back", planned)
	}
}

// TestRepairMostUrgentFirst: of what a node is given, the extents with the fewest
// shards to spare come first, and those that can't be read last.
func TestRepairMostUrgentFirst(t *testing.T) {
	b := newBatches(layout.NewSurvey(layout.Rules{}, fourNodes()), map[string]bool{"node-0": true})
	task := &proto.RepairTask{Extent: mirrored("pair", 1, "node-2", "")[0]}
	jobs := []layout.Job{{Task: task, Node: "node-1"}}
	for _, spare := range []int{2, -2, 0, -1, 1} {
		jobs = append(jobs, layout.Job{Task: task, Node: "node-0", Spare: spare, Bytes: batchBytes / 4})
	}
	b.addMostUrgent(jobs)
	planned := b.jobs
	var order []int
	for _, j := range planned["node-0"] {
		order = append(order, j.Spare)
	}
	if !slices.Equal(order, []int{0, 1, 2, -1}) || len(planned) != 1 {
		t.Errorf("planned %v", planned)
	}
}

// pagedRecords are records whose lists are given, in order, so that long ones take
// no time.
type pagedRecords struct {
	*upkeeptest.Records
	degraded []*proto.Extent
	on       map[string][]*proto.Extent
}

func pageOf(all []*proto.Extent, after []byte, limit int) ([]*proto.Extent, error) {
	at, found := slices.BinarySearchFunc(all, after, func(e *proto.Extent, id []byte) int { return bytes.Compare(e.GetId(), id) })
	if found {
		at++
	}
	return all[at:min(len(all), at+limit)], nil
}

// DegradedExtents is Catalog's.
func (p *pagedRecords) DegradedExtents(after []byte, limit int) ([]*proto.Extent, error) {
	return pageOf(p.degraded, after, limit)
}

// ExtentsOn is Catalog's.
func (p *pagedRecords) ExtentsOn(node string, after []byte, limit int) ([]*proto.Extent, error) {
	return pageOf(p.on[node], after, limit)
}

// mirrored makes extents in two copies, whose ids begin with a word of four letters.
func mirrored(word string, count int, holders ...string) (extents []*proto.Extent) {
	for i := range count {
		extents = append(extents, &proto.Extent{
			Id: fmt.Appendf(nil, "%s%012d", word, i), Size: 100, Layout: &proto.Layout{DataShards: 1, ParityShards: 1, CellBytes: 4096}, Holders: holders,
		})
	}
	return extents
}

// plannedRepairer is a repairer of a cluster of four nodes, the last of which is
// down, with a clock of its own.
func plannedRepairer(lists *pagedRecords) (r *Repairer, clock *time.Time) {
	lists.Records = upkeeptest.NewRecords()
	nodes := fourNodes()
	nodes[3].Healthy, nodes[3].Down = false, true
	r = NewRepairer(work(lists, func() []layout.NodeInfo { return slices.Clone(nodes) }))
	now := time.Now()
	r.now = func() time.Time { return now }
	return r, &now
}

// TestRepairOfTheHopelessKeepsNobodyWaiting: extents that can't be read are many,
// and trying them costs whole batches their time. What can be saved is saved at once,
// and the others still have their turn.
func TestRepairOfTheHopelessKeepsNobodyWaiting(t *testing.T) {
	const hopeless = scanExtents + 1000
	on := append(mirrored("dead", hopeless, "", "node-3"), mirrored("save", 1, "node-0", "node-3")...)
	r, clock := plannedRepairer(&pagedRecords{on: map[string][]*proto.Extent{"node-3": on}})
	saved, tried := 0, make(map[extentKey]bool)
	const rounds = 5
	for range rounds {
		for node, jobs := range r.Plan(t.Context()) {
			bad := 0
			for _, j := range jobs {
				tried[keyOfExtent(j.Task.GetExtent())] = true
				if j.Hopeless() {
					bad++
				} else {
					saved++
				}
			}
			if bad > batchHopeless {
				t.Fatalf("%s gets %d extents that can't be read", node, bad)
			}
			*clock = clock.Add(5 * time.Minute)
			r.settle(batchResult{node: node, err: context.DeadlineExceeded})
		}
		*clock = clock.Add(nodeRest + time.Second)
	}
	if saved == 0 {
		t.Error("the extent with one copy left was given to nobody")
	}
	if len(tried) < rounds*batchHopeless {
		t.Errorf("%d extents were tried in all: those of a batch that failed as a whole do not rest", len(tried))
	}
}

// TestRepairAsksEveryNode: a task that fails goes round among those who could do it.
func TestRepairAsksEveryNode(t *testing.T) {
	r, clock := plannedRepairer(&pagedRecords{degraded: mirrored("lone", 1, "node-0", "")})
	for round := range 3 {
		asked := make(map[string]bool)
		for range 2 { // node-0 has a shard, node-3 is down
			for node, jobs := range r.Plan(t.Context()) {
				asked[node] = true
				r.settle(batchResult{node: node, errs: slices.Repeat([]error{disk.ErrDisk}, len(jobs))})
			}
			*clock = clock.Add(extentRestMax)
		}
		if len(asked) != 2 {
			t.Errorf("round %d: %v were asked, and two nodes could do it", round, asked)
		}
	}
}

// TestRepairLooksAtAllLists: a list that is full of what can't be helped keeps
// nobody from the lists behind it.
func TestRepairLooksAtAllLists(t *testing.T) {
	const count = 1000
	r, clock := plannedRepairer(&pagedRecords{
		degraded: mirrored("lost", 3*scanVain, "", ""),
		on:       map[string][]*proto.Extent{"node-3": mirrored("save", count, "node-0", "node-3")},
	})
	for _, resting := range []bool{false, true} {
		if resting {
			for _, e := range r.Catalog.(*pagedRecords).degraded {
				r.failed[keyOfExtent(e)] = layout.Failure{Attempts: 10, Until: clock.Add(extentRestMax)}
			}
		}
		saved := 0
		for node, jobs := range r.Plan(t.Context()) {
			for _, j := range jobs {
				delete(r.inWork, keyOfExtent(j.Task.GetExtent()))
				if !j.Hopeless() {
					saved++
				}
			}
			delete(r.busy, node)
		}
		if saved != count {
			t.Errorf("of %d extents with one copy left %d are given out, the others resting: %v", count, saved, resting)
		}
	}
}

// TestRebalanceGoesRoundTheFullest: a node that is the fullest, and has nothing that
// another could take, does not keep the others from being balanced.
func TestRebalanceGoesRoundTheFullest(t *testing.T) {
	records, nodes := upkeeptest.NewRecords(), fourNodes()
	for i := range 100 {
		records.Put(&proto.Extent{
			Id: fmt.Appendf(nil, "wide%012d", i), Size: 200_000, Layout: &proto.Layout{DataShards: 2, ParityShards: 2, CellBytes: 4096},
			Holders: []string{"node-0", "node-1", "node-2", "node-3"},
		})
	}
	r := NewRepairer(work(records, nil))
	idle := make(map[string]bool)
	for i := range nodes {
		nodes[i].CapacityBytes = 40_000_000
		idle[nodes[i].ID] = true
	}
	nodes[0].CapacityBytes = 11_000_000 // A small, old disk: 90 % of it are full.
	look := func() map[string][]layout.Job {
		b := newBatches(layout.NewSurvey(r.Rules, nodes), idle)
		if err := r.planRebalance(b.survey, b); err != nil {
			t.Fatal(err)
		}
		return b.jobs
	}
	if planned := look(); len(planned) > 0 || !r.rebalanceNotBefore.After(time.Now()) {
		t.Errorf("planned %v; looks again at %v", planned, r.rebalanceNotBefore)
	}
	r.rebalanceNotBefore = time.Time{}
	for _, e := range mirrored("pair", 100, "node-1", "node-2") {
		e.Size = 200_000
		records.Put(e)
	}
	if planned := look(); len(planned["node-3"]) == 0 {
		t.Errorf("nothing moves to the emptiest node: %v", planned)
	}
}

// TestReencodeWaitsForRoom: a request is not over while there is only no room for the
// better layout.
func TestReencodeWaitsForRoom(t *testing.T) {
	records := upkeeptest.NewRecords()
	records.Put(&proto.Extent{
		Id: []byte("0123456789abcdef"), Size: 500_000, Layout: &proto.Layout{DataShards: 1, ParityShards: 1, CellBytes: 4096}, Holders: []string{"a", "b"},
	})
	records.Settings.Reencode = true
	var nodes []layout.NodeInfo
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		nodes = append(nodes, layout.NodeInfo{ID: id, Healthy: true, FreeBytes: 10_000, CapacityBytes: 1 << 30})
	}
	r, clock := clockedRepairer(records, nodes)
	planned := r.Plan(t.Context())
	if status := statusOf(r); len(planned) > 0 || !records.Settings.Reencode || status.Waiting[WaitsForRoom] != 1 || status.MissingBytes == 0 {
		t.Errorf("without room: planned %v, and the status is %+v", planned, status)
	}
	for i := range nodes {
		nodes[i].FreeBytes = 1 << 30
	}
	if planned := r.Plan(t.Context()); len(planned) > 0 {
		t.Errorf("it looks again at once: %v", planned)
	}
	*clock = clock.Add(improveRest)
	if planned := r.Plan(t.Context()); len(planned) != 1 || !records.Settings.Reencode {
		t.Errorf("with room: planned %v", planned)
	}
}

// clockedRepairer returns a repairer with a clock of its own.
func clockedRepairer(records Catalog, nodes []layout.NodeInfo) (*Repairer, *time.Time) {
	r := NewRepairer(work(records, func() []layout.NodeInfo { return slices.Clone(nodes) }))
	now := time.Now()
	r.now = func() time.Time { return now }
	return r, &now
}

func statusOf(r *Repairer) (status RepairStatus) {
	r.Publish = func(published *RepairStatus) { status = *published }
	r.publish()
	return status
}

func countJobs(planned map[string][]layout.Job) (count int) {
	for _, jobs := range planned {
		count += len(jobs)
	}
	return count
}

// The space of a batch is not given out again, neither while it runs nor before the nodes have reported what it wrote.
func TestSpaceIsPromisedOnce(t *testing.T) {
	records, nodes := upkeeptest.NewRecords(), fourNodes()[:3]
	for _, e := range mirrored("wide", 20, "node-0", "node-1", "node-2") {
		e.Size, e.Layout.DataShards = 10_000, 2
		records.Put(e)
	}
	for i := range nodes {
		nodes[i].CapacityBytes, nodes[i].FreeBytes = 1_000_000, 135_000 // three new shards beyond the headroom
	}
	nodes[2].Healthy, nodes[2].Down = false, true
	r, clock := clockedRepairer(records, nodes)
	first := r.Plan(t.Context())
	if running := r.Plan(t.Context()); countJobs(first) != 3 || countJobs(running) != 0 {
		t.Fatalf("%d jobs, and %d more while these run", countJobs(first), countJobs(running))
	}
	for node, jobs := range first {
		r.settle(batchResult{node: node, errs: make([]error, len(jobs))})
	}
	if planned := r.Plan(t.Context()); len(planned) > 0 {
		t.Errorf("%d jobs by reports from before the batch", countJobs(planned))
	}
	*clock = clock.Add(reportLag)
	if planned := r.Plan(t.Context()); countJobs(planned) != 3 {
		t.Errorf("%d jobs once the reports are fresh", countJobs(planned))
	}

	nodes[0].FreeBytes, nodes[1].FreeBytes = 100_000, 100_000
	r, _ = clockedRepairer(records, nodes)
	r.Plan(t.Context())
	// On each of two nodes, 19 extents add 5,000 bytes, and the last one needs 10,000 beside its old shard. 5,000 are for errors.
	if status := statusOf(r); status.Waiting[WaitsForRoom] != 20 || status.MissingBytes != 2*(19*5000+10_000+5000) {
		t.Errorf("at the headroom, the status is %+v", status)
	}
}
