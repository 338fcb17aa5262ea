package layout

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// spaceSurvey returns nodes of 1,000 bytes with so many free. A letter of zones is each one's zone, and all else is shards.
func spaceSurvey(zones string, redundancy proto.Redundancy, parity int, free ...uint64) *Survey {
	nodes := make([]NodeInfo, len(free))
	for i, bytes := range free {
		nodes[i] = NodeInfo{ID: fmt.Sprint(i), Healthy: true, CapacityBytes: 1000, FreeBytes: bytes, HeldBytes: 1000 - bytes}
		if zones != "" {
			nodes[i].Zone = zones[i : i+1]
		}
	}
	return NewSurvey(Rules{CellBytes: 4096, MaxDataShards: 8, Parity: parity, Redundancy: redundancy}, nodes)
}

// Placement goes by chance, so it is tried out: with one blob that fills the cluster, and with many small ones.
func TestWhatIsPushableFits(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 2000 {
		free := make([]uint64, 3+random.IntN(11))
		for i := range free {
			free[i] = uint64(max(0, random.IntN(1200)-200))
		}
		v := spaceSurvey([]string{"", "abcabcabcabca"}[round%2], auto, -1, free...)
		promised, oneBlob := v.Pushable(), round%4 < 2
		var pushed uint64
		for l, err := Choose(v.Nodes, false, 0, v.Rules); err == nil; l, err = Choose(v.Nodes, false, 0, v.Rules) {
			key, shard := fmt.Sprint(pushed), uint64(20)
			if oneBlob {
				key = ""
			}
			holders, _ := Place(v.Nodes, key, int(l.GetDataShards()+l.GetParityShards())) // Choose has found that many.
			for _, id := range holders {
				shard = min(shard, v.ByID[id].FreeBytes)
			}
			for _, id := range holders {
				v.ByID[id].FreeBytes -= shard
			}
			pushed += shard * uint64(l.GetDataShards())
		}
		if pushed < promised {
			t.Fatalf("round %d: %d bytes are said to fit on nodes with %v free, but only %d do", round, promised, free, pushed)
		}
	}
}

func TestPushable(t *testing.T) {
	for _, test := range []struct {
		name string
		v    *Survey
		want uint64
	}{
		{"one node", spaceSurvey("", auto, -1, 9), 9},
		{"equal disks", spaceSurvey("", auto, -1, 9, 9, 9), 18},
		{"a large disk", spaceSurvey("", auto, -1, 9, 9, 900), 18},
		{"a full disk, so two copies", spaceSurvey("", auto, -1, 9, 9, 0), 9},
		{"small disks fill up first", spaceSurvey("", auto, -1, 10, 10, 500, 500), 30 + 490 - 5},
		{"a small zone, less a fifth for chance", spaceSurvey("aabbc", byZone, 1, 9, 9, 9, 9, 3), 21 - 4},
		{"too few nodes", spaceSurvey("", auto, 1, 9), 0},
	} {
		if got := test.v.Pushable(); got != test.want {
			t.Errorf("%s: %d bytes, want %d", test.name, got, test.want)
		}
	}
}

// The margin of these nodes is 50 bytes.
func TestEviction(t *testing.T) {
	with := func(v *Survey, change func(last *NodeInfo)) *Survey {
		change(&v.Nodes[len(v.Nodes)-1])
		return v
	}
	const history = 200
	for _, test := range []struct {
		name     string
		v        *Survey
		from, to uint64
	}{
		{"room everywhere", spaceSurvey("", auto, -1, 500), 0, 0},
		{"the only node", spaceSurvey("", auto, -1, 20), 31, 32},
		{"one of three", spaceSurvey("", auto, -1, 500, 500, 20), 0, 0},
		{"one that the parity needs", spaceSurvey("", auto, 2, 500, 500, 20), 20, 32},
		{"two of three", spaceSurvey("", auto, -1, 500, 20, 20), 50, 64},
		{"two of four, beside two that take pushes", spaceSurvey("", auto, -1, 900, 900, 0, 0), 0, 0},
		{"one of two zones", spaceSurvey("aab", byZone, 1, 500, 500, 20), 30, 64},
		{"pushes go to the other zone", spaceSurvey("aab", auto, 1, 500, 500, 20), 0, 0},
		{"replaced shards are about to go", with(spaceSurvey("", auto, -1, 20), func(n *NodeInfo) { n.ReturningBytes = 40 }), 0, 0},
		{"pushes lack a node, not space", with(spaceSurvey("", auto, -1, 20, 20), func(n *NodeInfo) { n.Healthy = false }), 0, 0},
		{"other files have taken more than history has", with(spaceSurvey("", auto, -1, 0), func(n *NodeInfo) { n.OverdrawnBytes = 300 }), 0, 0},
		{"the node holds no shards", with(spaceSurvey("", auto, -1, 500, 0), func(n *NodeInfo) { n.HeldBytes = 0 }), 0, 0},
		{"all of it makes some room", with(spaceSurvey("", auto, -1, 0), func(n *NodeInfo) { n.OverdrawnBytes = 180 }), history, history},
		{"the margin is out of reach, and pushes work", with(spaceSurvey("", auto, -1, 0), func(n *NodeInfo) { n.FreeBytes, n.CapacityBytes = 3<<30, 1<<40 }), 0, 0},
		{"a small share of a large disk", with(spaceSurvey("", auto, -1, 0), func(n *NodeInfo) { n.FreeBytes, n.CapacityBytes = 20<<30, 20<<40 }), 0, 0},
	} {
		if got := test.v.Eviction(history); got < test.from || got > test.to {
			t.Errorf("%s: %d bytes are evicted, want %d to %d", test.name, got, test.from, test.to)
		}
		if safe := test.v.PushableBeforeEviction(); safe > 0 && test.to > 0 || test.name == "room everywhere" && safe != 450-4 {
			t.Errorf("%s: %d bytes are said to cost no history", test.name, safe)
		}
	}
}

// Only work that gives its space back may use the headroom.
func TestHeadroomIsForPushes(t *testing.T) {
	for _, test := range []struct {
		name, nodes, extent string
		lostDisk            bool
		why                 error
	}{
		{name: "a node is down", nodes: "a b c:down", extent: "2+1 a b c", why: ErrNoSpace},
		{name: "a drain", nodes: "a b c:draining d", extent: "2+1 a b c", why: ErrNoSpace},
		{name: "more parity", nodes: "a b c d e", extent: "2+1 a b c", why: ErrNoSpace},
		{name: "a lost disk", nodes: "a b c", extent: "2+1 a b! c", lostDisk: true, why: ErrNoSpace},
		{name: "a damaged shard", nodes: "a b c", extent: "2+1 a b! c"},
		{name: "a layout that takes less on each holder", nodes: "a b c", extent: "1+1 a b"},
	} {
		v, e := surveyOf(t, test.nodes), extentOn(t, test.extent)
		for i, n := range v.Nodes {
			if test.why != nil || holds(n.ID, []*proto.Extent{e}) {
				v.Nodes[i].FreeBytes = uint64(headroom(n))
			}
			if test.lostDisk {
				v.Nodes[i].HeldBytes = n.CapacityBytes
			}
		}
		_, todo, why := v.Plan(e, Failure{})
		if todo == nil && why == nil {
			todo, why = v.Improve(e, Failure{})
		}
		if !errors.Is(why, test.why) || why == nil && (todo == nil || !v.Reserve(todo)) {
			t.Errorf("%s: the job is %v: %v", test.name, todo, why)
		}
	}
}

// While replaced shards stay, each job takes free space for hours, whatever it replaces.
func TestBorrowingEndsAtTheMarginWhileReplacedShardsStay(t *testing.T) {
	v, e := surveyOf(t, "a b c"), extentOn(t, "1+1 a b")
	for i, n := range v.Nodes[:2] {
		v.Nodes[i].FreeBytes = uint64(headroom(n))
		v.Nodes[i].KeepsReplaced = true
	}
	for todo, _ := v.Improve(e, Failure{}); todo != nil; todo, _ = v.Improve(e, Failure{}) {
		nodes, bytes := todo.Writes()
		for _, id := range nodes {
			v.ByID[id].FreeBytes -= uint64(bytes)
		}
	}
	if a := v.Nodes[0]; int64(a.FreeBytes) <= margin(a) || int64(a.FreeBytes) > margin(a)+int64(e.GetSize()) {
		t.Errorf("%d bytes are left, and the margin is %d", a.FreeBytes, margin(a))
	}
}

// A sample's share of the free space is small, and must still take its large extents.
func TestForecastOfASmallSample(t *testing.T) {
	for spare, fits := range map[uint64]bool{100 << 30: true, 1 << 30: false} {
		v, e := surveyOf(t, "a b c:down d e f g h i j k l m n o p"), extentOn(t, "2+1 a b c")
		for i := range v.Nodes {
			v.Nodes[i].CapacityBytes, v.Nodes[i].FreeBytes = 10<<40, maxHeadroom+spare
		}
		e.Size = 1 << 30
		forecast := v.Forecast(0.001)
		if err := forecast.Add(e); err != nil || (forecast.MissingBytes() == 0) != fits {
			t.Errorf("with %d bytes to spare on each node, %d are missing: %v", spare, forecast.MissingBytes(), err)
		}
	}
}

// A machine is swapped in a cluster of four: the fifth node must not leave all blobs at twice their size.
func TestSwappedMachineCostsNoSpace(t *testing.T) {
	for _, nodes := range []string{"a b c d:draining e", "a b c d:down e"} {
		if surveyOf(t, nodes).IsExposed(extentOn(t, "3+1 a b c e")) {
			t.Errorf("%s: the extent is to get a second parity shard", nodes)
		}
	}
	for nodes, want := range map[string]string{"a b c d:draining e": "3+1", "a b c d:down e": "2+2", "a b c:away d:draining e": "1+2"} {
		_, todo, why := surveyOf(t, nodes).Plan(extentOn(t, "3+2 a b c d e"), Failure{})
		if why != nil {
			t.Fatal(why)
		}
		if got := fmt.Sprintf("%d+%d", todo.Task.GetLayout().GetDataShards(), todo.Task.GetLayout().GetParityShards()); got != want {
			t.Errorf("%s: 3+2 becomes %s, want %s", nodes, got, want)
		}
	}
}

func TestRepairDoesNotFloodTheDiskWithTheMetadata(t *testing.T) {
	extent := &proto.Extent{Size: 20, Layout: &proto.Layout{DataShards: 2, ParityShards: 1, CellBytes: 10}, Holders: []string{"0", "1", "2"}, DamagedShards: []uint32{0}}
	l, err := Of(extent)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		onlyFirstDisk bool
		held          uint64
		takes         bool
	}{{false, 5000, true}, {true, 500, true}, {true, 501, false}} {
		n := NodeInfo{ID: "0", Healthy: true, CapacityBytes: 1000, FreeBytes: 900, HeldBytes: test.held, OnlyFirstDisk: test.onlyFirstDisk}
		if CanTake(n, extent, l) != test.takes {
			t.Errorf("%+v is wrong", test)
		}
	}
}

func TestRefillBorrowsAllButTheMargin(t *testing.T) {
	nodes := ForRefill([]NodeInfo{
		{CapacityBytes: 1000, FreeBytes: 80}, {CapacityBytes: 1000, FreeBytes: 40}, {CapacityBytes: 1000, FreeBytes: 400, HeldBytes: 600, OnlyFirstDisk: true},
	})
	if nodes[0].FreeBytes != 30 || nodes[1].FreeBytes != 0 || nodes[2].FreeBytes != 0 {
		t.Errorf("the nodes are %+v", nodes)
	}
}
