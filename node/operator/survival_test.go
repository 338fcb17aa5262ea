package operator

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// margin is that of extents which survive so many nodes, and not the given zones.
func margin(nodes int, zones ...string) *metadata.Margin {
	m := &metadata.Margin{Nodes: nodes, ByZone: map[string]uint64{}, ByParity: map[int]uint64{nodes: 7}}
	for _, zone := range zones {
		m.ByZone[zone], m.Exposed = 7, 7
	}
	return m
}

func TestSurvival(t *testing.T) {
	for _, test := range []struct {
		name, nodes string
		stored      *metadata.Margin
		nextParity  int
		nextExposed []string
		want        cluster.Survival
		text        string
	}{
		{"alone", "_*", margin(0), 0, nil, cluster.Survival{}, "nothing more"},
		{"two have copies, but no vote to spare", "a* b", margin(1), 1, nil, cluster.Survival{}, "nothing more"},
		{"three without zones", "_* _ _", margin(1), 1, nil, cluster.Survival{Nodes: 1}, "any one node"},
		{"three zones", "a* b c", margin(1), 1, nil, cluster.Survival{Nodes: 1, Zone: true}, "any one zone"},
		{"one of them is away", "a* b c-", margin(1), 1, nil, cluster.Survival{}, "nothing more"},
		{"one of them is rolled back", "a* b cr", margin(1), 1, nil, cluster.Survival{}, "nothing more"},
		{"one of them has no zone", "a* b _", margin(1), 1, nil, cluster.Survival{Nodes: 1}, "any one node"},
		{"no parity", "a* b c", margin(0, "a", "b", "c"), 0, nil, cluster.Survival{}, "nothing more"},
		{"blobs are lost already", "a* b c", margin(-1), 1, nil, cluster.Survival{}, "nothing more"},
		{
			"seven in three zones", "a* b c a b cn an", margin(2), 2, nil, cluster.Survival{Nodes: 2, Zone: true},
			"any one zone, or any 2 nodes",
		},
		{
			"three of five votes in a zone", "a* a a b c", margin(2), 2, nil, cluster.Survival{Nodes: 2},
			"any 2 nodes, but not zone a",
		},
		{
			"stored extents depend on a zone", "a* an b c", margin(1, "a"), 1, nil, cluster.Survival{Nodes: 1},
			"any one node, but not zone a",
		},
		{
			"the next push would", "a* an b c", margin(1), 1, []string{"a"}, cluster.Survival{Nodes: 1},
			"any one node, but not zone a",
		},
		{
			"two rooms and a witness", "a* a b b _w", margin(1), 1, nil, cluster.Survival{Nodes: 1, Zone: true},
			"any one zone",
		},
		{"a room stays unready", "a* a bu bu _w", margin(2), 2, nil, cluster.Survival{}, "nothing more"},
		{
			"the witness does not reach a room", "a* a b< b< _w>", margin(2), 2, nil, cluster.Survival{Nodes: 1},
			"any one node, but not zone a",
		},
		{
			"nor one node of it", "a* a b b< _w>", margin(2), 2, nil, cluster.Survival{Nodes: 1},
			"any one node, but not zone a",
		},
		{"two of three don't reach each other", "a* b< c>", margin(1), 1, nil, cluster.Survival{}, "nothing more"},
		{
			"the witness is away", "a* a b b _w-", margin(1), 1, nil, cluster.Survival{Nodes: 1},
			"any one node, but not zone a or b",
		},
	} {
		s := &assessment{Nodes: sketch(test.nodes)}
		s.judgeSurvival(prospects{nodes: s.Nodes, quorum: true, stored: test.stored, nextParity: test.nextParity, nextExposed: test.nextExposed})
		if *s.Survives != test.want || s.SurvivesText != test.text {
			t.Errorf("%s: %+v, %q; want %+v, %q", test.name, *s.Survives, s.SurvivesText, test.want, test.text)
		}
	}
}

func TestSurvivalIsNotGuessed(t *testing.T) {
	p := prospects{nodes: sketch("a* b c"), quorum: true, nextParity: 1}
	if now, _ := p.survival(); now != nil {
		t.Errorf("before the extents are counted, the cluster survives %+v", *now)
	}
	p.quorum, p.stored = false, margin(1)
	if now, _ := p.survival(); *now != (cluster.Survival{}) {
		t.Errorf("without a quorum, the cluster survives %+v", *now)
	}
}

func TestThinExtentsAreAProblemUnlessTheyConverge(t *testing.T) {
	for _, test := range []struct {
		nodes    string
		settings *atoll.Settings
		health   cluster.Health
		said     string
	}{
		{"_* _ _ _ _", nil, cluster.HealthOK, "they are being converted"},
		{
			"_* _ _ _ _", &atoll.Settings{RebalancePaused: true}, cluster.HealthDegraded,
			"their conversion is paused",
		},
		{
			"_* _ _ _ _", &atoll.Settings{RebalancePaused: true, Reencode: true}, cluster.HealthOK,
			"they are being converted",
		},
		{
			"_* _ _ _ _-", &atoll.Settings{RebalancePaused: true}, cluster.HealthDegraded,
			"their conversion is paused",
		},
	} {
		s := &assessment{Nodes: sketch(test.nodes), Health: cluster.HealthOK}
		s.judgeConvergence(prospects{nodes: s.Nodes, stored: margin(1), lastingParity: 2}, test.settings)
		said := strings.Join(append(s.Problems, s.Notes...), "\n")
		if s.Health != test.health || !strings.HasPrefix(said, "7 extents have fewer parity") || !strings.Contains(said, test.said) {
			t.Errorf("%+v: the health is %s: %s", test, s.Health, said)
		}
	}
}

func TestNotesOnZones(t *testing.T) {
	const auto, node, zone = atoll.Redundancy_REDUNDANCY_UNSPECIFIED, atoll.Redundancy_REDUNDANCY_NODE, atoll.Redundancy_REDUNDANCY_ZONE
	protected := layout.Protection{Zones: true, Data: 2, Parity: 1, ZoneData: 2}
	costly := layout.Protection{Why: "it costs", Data: 3, Parity: 1, ZoneData: 1}
	for _, test := range []struct {
		name, nodes string
		setting     atoll.Redundancy
		protection  layout.Protection
		stored      *metadata.Margin
		expected    cluster.Survival
		// said has words of the problems and then of the notes, one each.
		said []string
	}{
		{"no zones", "_* _ _", auto, layout.Protection{Parity: 1}, margin(1), cluster.Survival{Nodes: 1}, nil},
		{"protected", "a* b c", auto, protected, margin(1), cluster.Survival{Nodes: 1, Zone: true}, nil},
		{
			"too costly", "a* a b b _w", auto, costly, margin(1, "a"), cluster.Survival{Nodes: 1, Zone: true},
			[]string{"take 2 times their size instead of 1.33"},
		},
		{"declined", "a* a b b _w", node, costly, margin(1, "a"), cluster.Survival{Nodes: 1}, nil},
		{
			"two rooms", "a* a b bn", zone, protected, margin(1), cluster.Survival{Nodes: 1, Zone: true},
			[]string{"run a witness"},
		},
		{
			"asked for in vain", "a* a a", zone, costly, margin(1), cluster.Survival{Nodes: 1, Zone: true},
			[]string{"redundancy is zone, but"},
		},
		{
			"a zone is not set", "a* b _", auto, costly, margin(1), cluster.Survival{Nodes: 1},
			[]string{"no zone is set on n3"},
		},
		{
			"a slip of the shift key", "a* A b", auto, protected, margin(1), cluster.Survival{Nodes: 1, Zone: true},
			[]string{"zones A and a differ only in case"},
		},
		{
			"old extents", "a* an b c", auto, protected, margin(1, "a"), cluster.Survival{Nodes: 1, Zone: true},
			[]string{"brought into line in the background"},
		},
		{
			"old votes", "a* a b cn", auto, protected, margin(1), cluster.Survival{Nodes: 1, Zone: true},
			[]string{"zone a has 2 of the 3 votes"},
		},
	} {
		s := &assessment{Nodes: sketch(test.nodes)}
		p := prospects{nodes: s.Nodes, quorum: true, setting: test.setting, protection: test.protection, stored: test.stored}
		s.judgeZones(p)
		s.noteAlignment(p)
		if said := append(s.Problems, s.Notes...); !slices.EqualFunc(said, test.said, strings.Contains) || p.expected() != test.expected {
			t.Errorf("%s: %q, and %+v is expected; want %q, %+v", test.name, said, p.expected(), test.said, test.expected)
		}
	}
}

func TestRefusedPushesAreAnnounced(t *testing.T) {
	needsTwo := func(nodes []assessedNode) func(...string) error {
		return func(without ...string) error {
			left := slices.DeleteFunc(slices.Clone(nodes), func(n assessedNode) bool {
				return n.Witness ||
					slices.Contains(without, n.UUID)
			})
			if len(left) < 2 {
				return errors.New("too few")
			}
			return nil
		}
	}
	for nodes, want := range map[string][]string{
		"a* b c":      nil,
		"a* b cw":     {"without zone a or zone b,"},
		"a* an b cw":  {"without zone a,"},
		"_* _ _w":     {"without node n1 or node n2,"},
		"a* a b b cw": nil,
	} {
		s := &assessment{Nodes: sketch(nodes)}
		s.judgeSurvival(prospects{nodes: s.Nodes, quorum: true, stored: margin(1), nextParity: 1, noPushesWithout: pushStoppers(s.Nodes, needsTwo(s.Nodes))})
		if !slices.EqualFunc(s.Notes, want, strings.Contains) {
			t.Errorf("%s: %q, want %q", nodes, s.Notes, want)
		}
	}
}

func TestDeparture(t *testing.T) {
	protected, exposed := layout.Protection{Zones: true}, layout.Protection{Why: "it costs"}
	for name, test := range map[string]struct {
		d                departure
		refusal, warning string
	}{
		"never protected":  {departure{before: exposed, after: exposed, placesBefore: 3, placesAfter: 2}, "", ""},
		"still protected":  {departure{before: protected, after: protected, placesBefore: 3, placesAfter: 3, demanded: true}, "", ""},
		"last of its zone": {departure{before: protected, after: protected, placesBefore: 3, placesAfter: 2}, "", "ends the quorum"},
		"auto gives up":    {departure{before: protected, after: exposed, placesBefore: 3, placesAfter: 3}, "", "since it costs"},
		"zone can't be kept": {
			departure{before: protected, after: exposed, placesBefore: 3, placesAfter: 2, demanded: true}, "redundancy is zone", "ends the quorum",
		},
		"two rooms without a witness": {
			departure{before: protected, after: layout.Protection{Zones: true, NoPushesWithout: []string{"b"}}, placesBefore: 2, placesAfter: 2},
			"", "the loss of zone b would stop pushes",
		},
		"the witness": {departure{before: protected, after: protected, placesBefore: 3, placesAfter: 2, witness: true}, "", "add a witness"},
		"pushes would stop": {
			departure{before: protected, after: layout.Protection{Zones: true, NoPushesWithout: []string{"b"}}, placesBefore: 3, placesAfter: 3},
			"", "the loss of zone b would stop pushes",
		},
	} {
		for _, pair := range [][2]string{{test.d.drainRefusal(), test.refusal}, {test.d.warning(), test.warning}} {
			if got, want := pair[0], pair[1]; !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
		}
	}
}
