package layout

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// zoneCase is an extent in a cluster, and what is to become of it.
type zoneCase struct {
	nodes      string
	redundancy proto.Redundancy
	extent     string
	// to has the nodes of which one is to get a shard, and again is the layout in which the extent is to be stored again.
	to, again string
	why       error
}

func (test zoneCase) check(t *testing.T, plan func(*Survey, *proto.Extent) (*Job, error)) {
	t.Helper()
	v, e := zonedSurvey(t, test.nodes, test.redundancy, -1), extentOn(t, test.extent)
	todo, why := plan(v, e)
	to, again := "", ""
	switch {
	case todo == nil:
	case todo.Task.GetReencode():
		again = shape(carryOut(t, v, todo).GetLayout())
	default:
		to = todo.Node
	}
	if !errors.Is(why, test.why) || again != test.again || to != test.to && !slices.Contains(strings.Fields(test.to), to) {
		t.Errorf("%+v: a shard goes to %q, stored again as %q, waits for %v", test, to, again, why)
	}
}

// carryOut returns what a job makes of its extent. It fails the test if the node that does the work would refuse it.
func carryOut(t *testing.T, v *Survey, todo *Job) *proto.Extent {
	t.Helper()
	e := todo.Task.GetExtent()
	if !todo.Task.GetReencode() {
		holders := slices.Clone(e.GetHolders())
		holders[todo.Task.GetShardNumber()] = todo.Node
		return &proto.Extent{Id: e.GetId(), Size: e.GetSize(), Layout: e.GetLayout(), Holders: holders}
	}
	l, err := Of(e)
	if err != nil {
		t.Fatal(err)
	}
	next, err := v.Replacement(e, l)
	if err != nil || !v.Gains(e, l, next) {
		t.Fatalf("%s %v is stored again in vain as %s %v: %v", shape(e.GetLayout()), e.GetHolders(), shape(next.GetLayout()), next.GetHolders(), err)
	}
	next.Id = e.GetId()
	return next
}

func TestPlanKeepsTheZoneRule(t *testing.T) {
	const spread = "4+2 a1 a2 b1 b2 c1 c2"
	for _, test := range []zoneCase{
		{nodes: "a1:down a2 a3 b1 b2 c1 c2", extent: spread, to: "a3"},
		{nodes: "a1:draining a2 a3 b1 b2 c1 c2", extent: spread, to: "a3"},
		{nodes: threeRacks, extent: "4+2 a1 a2 b1 - c1 c2", to: "b2"},
		// The only free node is in a zone that has m shards.
		{nodes: "a1 a2 a3 b1:down b2 c1 c2", extent: spread, again: "3+2"},
		{nodes: "a1 a2 a3 b1:down b2 c1 c2", redundancy: byNode, extent: spread, to: "a3"},
		{nodes: "a1 a2 a3 b1:draining b2 c1 c2", redundancy: byZone, extent: spread, again: "3+2"},
		// A lost shard is better in a crowded zone than nowhere, but one that merely leaves waits.
		{nodes: "a1 a2 b1:down b2:full", redundancy: byZone, extent: "1+1 a1 b1", to: "a2"},
		{nodes: "a1 a2 b1:draining b2:full", redundancy: byZone, extent: "1+1 a1 b1", why: ErrNoSpace},
		{nodes: "a1 a2 b1:draining b2:away", redundancy: byZone, extent: "1+1 a1 b1", why: ErrZoneAway},
		// While a zone is away, extents are made to survive the loss of a node, and then left alone.
		{nodes: "a1:down a2:down a3:down b1 b2 c1 c2", extent: spread, again: "2+2"},
		{nodes: "a1 a2 a3 b1:down b2:down b3:down", redundancy: byZone, extent: "2+2 a1 a2 b1 b2", to: "a3"},
		{nodes: "a1 a2 a3 b1:down b2:down b3:down", redundancy: byZone, extent: "2+2 a1 a2 a3 b2", why: ErrZoneAway},
		{nodes: "a1:down a2:down a3:down b1 b2", redundancy: byZone, extent: "2+2 a1 a2 b1 b2", again: "1+1"},
	} {
		test.check(t, func(v *Survey, e *proto.Extent) (*Job, error) {
			_, todo, why := v.Plan(e, Failure{})
			return todo, why
		})
	}
}

func TestAlign(t *testing.T) {
	for _, test := range []zoneCase{
		{nodes: threeRacks, extent: "4+2 a1 a2 b1 b2 c1 c2"},
		{nodes: threeRacks, extent: "2+1 a1 b1 c1"},                    // More parity is for Improve.
		{nodes: threeRacks, extent: "5+2 a1 a2 a3 b1 b2 c1 -"},         // Repair comes first.
		{nodes: threeRacks, extent: "4+2 a1 a2 a3 b1 b2 c1", to: "c2"}, // One move is enough.
		{nodes: threeRacks, extent: "5+2 a1 a2 a3 b1 b2 c1 c2", again: "4+2"},
		{nodes: threeRacks, extent: "2+1 a1 a2 a3", again: "4+2"},
		{nodes: "a1 a2 b1 b2", redundancy: byZone, extent: "3+1 a1 a2 b1 b2", again: "1+1"},
		// These were written while a zone was away.
		{nodes: threeRacks, extent: "2+2 b1 b2 c1 c2", again: "4+2"},
		{nodes: "a1 a2 b1 b2", redundancy: byZone, extent: "1+1 a1 a2", to: "b1 b2"},
		{nodes: "a1 a2 a3 b1 c1", redundancy: byZone, extent: "1+1 b1 c1", again: "2+2"},
		{nodes: "a1 a2 b1:full b2:full", redundancy: byZone, extent: "1+1 a1 a2", why: ErrNoSpace},
	} {
		test.check(t, func(v *Survey, e *proto.Extent) (*Job, error) { return v.PlanAlignment(e, Failure{}) })
	}
}

func TestAlignLeavesRoomForPushes(t *testing.T) {
	for _, extent := range []string{"4+2 a1 a2 a3 b1 b2 c1", "5+2 a1 a2 a3 b1 b2 c1 c2"} {
		v, e := zonedSurvey(t, threeRacks, auto, -1), extentOn(t, extent)
		tight := v.ByID["c2"]
		tight.FreeBytes = tight.CapacityBytes/headroomShare + 3*e.GetSize()/4 + 1000 // room for three shards of 4+2
		jobs := 0
		for ; jobs < 10; jobs++ {
			if job, why := v.PlanAlignment(e, Failure{}); errors.Is(why, ErrNoSpace) || job != nil && !v.Reserve(job) {
				break
			}
		}
		if jobs != 3 {
			t.Errorf("%s: %d jobs are planned, want 3", extent, jobs)
		}
	}
}

// The capacity on record may be that of a node's first disk, which may be a small one for the metadata.
func TestAlignLeavesRoomOnANodeWithSeveralDisks(t *testing.T) {
	v := zonedSurvey(t, threeRacks, auto, -1)
	n := v.ByID["c2"]
	n.CapacityBytes, n.HeldBytes, n.FreeBytes = 1<<30, 95<<30, 5<<30
	if todo, why := v.PlanAlignment(extentOn(t, "5+2 a1 a2 a3 b1 b2 c1 c2"), Failure{}); why != nil || slices.Contains(todo.Task.GetHolders(), "c2") {
		t.Errorf("with a twentieth of a node free, the job is %v: %v", todo, why)
	}
}

// To make up for a zone can take twice the space in the others. That must not fill them, nor keep them full afterwards.
func TestOutageLeavesRoomForPushes(t *testing.T) {
	const withoutA = "a1:down a2:down a3:down b1 b2 c1 c2"
	cramp := func(v *Survey) {
		for i, n := range v.Nodes {
			v.Nodes[i].FreeBytes = uint64(headroom(n))
		}
	}
	for _, test := range []zoneCase{
		{nodes: withoutA, extent: "4+2 a1 a2 b1 b2 c1 c2", why: ErrNoSpace},
		{nodes: withoutA, extent: "1+2 a1 b1 c1", why: ErrNoSpace},
		// A damaged shard's successor takes no more space.
		{nodes: withoutA, extent: "2+2 b1! b2 c1 c2", to: "b1"},
		{nodes: "a1:down a2 a3 b1 b2 c1 c2", extent: "4+2 a1 a2 b1 b2 c1 c2", why: ErrNoSpace},
	} {
		test.check(t, func(v *Survey, e *proto.Extent) (*Job, error) {
			cramp(v)
			_, todo, why := v.Plan(e, Failure{})
			return todo, why
		})
	}
	v, e := zonedSurvey(t, withoutA, auto, -1), extentOn(t, "4+2 a1 a2 b1 b2 c1 c2")
	v.ByID["b1"].FreeBytes = uint64(headroom(*v.ByID["b1"])) + e.GetSize() + 1 // room for two shards of 2+2
	for i, want := range []bool{true, true, false} {
		if _, todo, why := v.Plan(e, Failure{}); why != nil || v.Reserve(todo) != want {
			t.Errorf("extent %d of one search gets its space: %t, want %t (%v)", i+1, !want, want, why)
		}
	}
	zoneCase{nodes: threeRacks, extent: "2+2 b1 b2 c1 c2", again: "4+2"}.check(t, func(v *Survey, e *proto.Extent) (*Job, error) {
		cramp(v)
		for _, id := range []string{"a1", "a2"} { // Only the nodes that gain a shard need room beyond their headroom.
			v.ByID[id].FreeBytes += e.GetSize()
		}
		return v.PlanAlignment(e, Failure{})
	})
}

func TestMayAlign(t *testing.T) {
	for nodes, want := range map[string]bool{
		threeRacks:                            true,
		"a1:down a2 a3 b1 b2 c1 c2":           true,
		"a1:away a2 a3 b1 b2 c1 c2":           false,
		"a1:down a2:down a3:down b1 b2 c1 c2": false,
		"a1 a2 b1 b2":                         false,
	} {
		if got := zonedSurvey(t, nodes, auto, -1).MayAlign(); got != want {
			t.Errorf("%s: %v", nodes, got)
		}
	}
}

// model is a cluster in which extents are written, repaired and brought into line, all without bytes.
type model struct {
	t       *testing.T
	random  *rand.Rand
	rules   Rules
	nodes   []NodeInfo
	extents []*proto.Extent
}

// newModel returns two to five zones of one to four nodes.
func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, random: rand.New(rand.NewPCG(seed, 0)), rules: testRules()}
	m.rules.Parity = []int{-1, -1, -1, 1, 2, 3}[m.random.IntN(6)]
	for _, zone := range "abcde"[:2+m.random.IntN(4)] {
		for i := range 1 + m.random.IntN(4) {
			m.nodes = append(m.nodes, NodeInfo{
				ID: fmt.Sprintf("%c%d", zone, i), Zone: string(zone), Healthy: true, FreeBytes: 1 << 40, CapacityBytes: 1 << (38 + m.random.IntN(3)),
			})
		}
	}
	return m
}

func (m *model) survey() *Survey { return NewSurvey(m.rules, slices.Clone(m.nodes)) }

// write adds a small and a large extent, and reports whether that was possible.
func (m *model) write() bool {
	for _, size := range []uint64{1000, 1 << 20} {
		l, err := Choose(m.nodes, size == 1000, 0, m.rules)
		if err != nil {
			return false
		}
		id := fmt.Sprintf("%016x", m.random.Uint64())
		holders, err := Place(m.nodes, id, int(l.GetDataShards()+l.GetParityShards()))
		if err != nil || l.GetParityShards() == 0 || m.rules.Parity >= 0 && int(l.GetParityShards()) != m.rules.Parity {
			m.t.Fatalf("a new extent is %s on %v: %v", shape(l), holders, err)
		}
		m.extents = append(m.extents, &proto.Extent{Id: []byte(id), Size: size, Layout: l, Holders: holders})
	}
	return true
}

// settle carries out jobs until there is none.
func (m *model) settle() {
	for i, e := range m.extents {
		for jobs := 0; ; jobs++ {
			v := m.survey()
			need, todo, _ := v.Plan(e, Failure{})
			if need == NeedNothing && v.MayAlign() {
				todo, _ = v.PlanAlignment(e, Failure{})
			}
			if todo == nil {
				break
			}
			if jobs > 2*(MaxDataShards+MaxParityShards) {
				m.t.Fatalf("the work on %s %v does not end", shape(e.GetLayout()), e.GetHolders())
			}
			e = carryOut(m.t, v, todo)
		}
		m.extents[i] = e
	}
}

// setDown makes the nodes whose ids begin with prefix be down, or healthy.
func (m *model) setDown(prefix string, down bool) {
	for i, n := range m.nodes {
		if strings.HasPrefix(n.ID, prefix) {
			m.nodes[i].Healthy, m.nodes[i].Down = !down, down
		}
	}
}

// wantSurvival checks that every extent can be read without any one of the groups of nodes.
func (m *model) wantSurvival(when string, group func(NodeInfo) string) {
	m.t.Helper()
	for _, e := range m.extents {
		for _, lost := range m.nodes {
			left := 0
			for _, n := range m.nodes {
				if n.Healthy && !n.Draining && group(n) != group(lost) && slices.Contains(e.GetHolders(), n.ID) {
					left++
				}
			}
			if left < int(e.GetLayout().GetDataShards()) {
				m.t.Fatalf("%s, %s %v is lost with %s; rules %+v, nodes %+v", when, shape(e.GetLayout()), e.GetHolders(), group(lost), m.rules, m.nodes)
			}
		}
	}
}

func itsZone(n NodeInfo) string { return n.Zone }
func itself(n NodeInfo) string  { return n.ID }

// loseZone takes a zone away for long, and brings it back.
func (m *model) loseZone(zone string, p Protection) {
	m.setDown(zone, true)
	wrote := m.write()
	if wrote == slices.Contains(p.NoPushesWithout, zone) {
		m.t.Fatalf("without zone %s, pushes work: %v; but the protection was %+v", zone, wrote, p)
	}
	if m.settle(); wrote {
		m.wantSurvival("without zone "+zone, itself)
	}
	m.setDown(zone, false)
	m.settle()
	m.wantSurvival("after the return of zone "+zone, itsZone)
	for _, e := range m.extents {
		if int(e.GetLayout().GetParityShards()) < p.Parity {
			m.t.Fatalf("after the return of zone %s, an extent stays %s; protection is %+v", zone, shape(e.GetLayout()), p)
		}
	}
}

// loseNode lets a node die or drains it, if the cluster can keep the zone rule without it.
func (m *model) loseNode(i int) {
	gone := m.nodes[i]
	rest := slices.Delete(slices.Clone(m.nodes), i, i+1)
	if !Protect(rest, m.rules).Zones || len(rest) <= ParityShards(len(m.nodes), m.rules.Parity) {
		return
	}
	if m.random.IntN(2) == 0 {
		m.nodes[i].Draining = true
	} else {
		m.setDown(gone.ID, true)
	}
	if v := m.survey(); v.MayAlign() {
		m.write()
		m.settle()
		m.wantSurvival("without node "+gone.ID, itsZone)
	}
	m.nodes[i] = gone
	m.settle()
	m.wantSurvival("after the return of node "+gone.ID, itsZone)
}

// Random clusters begin without the zone rule, get it, and lose zones and nodes in turn.
func TestZoneRuleHoldsInRandomClusters(t *testing.T) {
	var tried, zoned int
	for seed := range uint64(200) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			tried++
			m := newModel(t, seed)
			m.rules.Redundancy = byNode
			m.write()
			m.rules.Redundancy = []proto.Redundancy{auto, byZone}[seed%2]
			p := Protect(m.nodes, m.rules)
			if !p.Zones {
				if m.rules.Redundancy == byZone && len(m.nodes) > p.Parity {
					t.Fatalf("the setting zone is not followed: %+v", p)
				}
				return
			}
			zoned++
			m.settle()
			if !m.write() {
				t.Fatal("pushes are refused")
			}
			if large := m.extents[len(m.extents)-1].GetLayout(); shape(large) != fmt.Sprintf("%d+%d", p.Data, p.Parity) {
				t.Fatalf("a new extent is %s, but the protection is %+v", shape(large), p)
			}
			m.wantSurvival("at first", itsZone)
			for range 2 {
				m.loseZone(m.nodes[m.random.IntN(len(m.nodes))].Zone, p)
				m.loseNode(m.random.IntN(len(m.nodes)))
			}
		})
	}
	if zoned < tried/4 {
		t.Errorf("only %d of %d clusters protect zones, and have lost some", zoned, tried)
	}
}
