package chain

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	fast = 1000
	far  = 100 * leadBytes
)

// scene is a swarm with a clock. The first letter of an edge's name is its rack.
type scene struct {
	Swarm
	t   *testing.T
	now time.Time
}

func begin(t *testing.T, edges string) *scene {
	s := &scene{t: t, now: time.Unix(1, 0)}
	s.say(edges, Report{})
	return s
}

func (s *scene) say(edges string, r Report) {
	for id := range strings.FieldsSeq(edges) {
		r.Zone, r.Address = id[:1], id
		s.Report(id, r, s.now)
	}
}

// crawl has edges report a low rate for long enough to count.
func (s *scene) crawl(edges string) {
	s.say(edges, Report{Rate: 1})
	s.now = s.now.Add(slowFor)
	s.say(edges, Report{Rate: 1})
}

func (s *scene) expect(want ...string) {
	s.t.Helper()
	var chains []string
	for _, m := range s.members {
		if m.placed && m.parent == nil {
			var ids []string
			for ; m != nil; m = m.child {
				ids = append(ids, m.id)
			}
			chains = append(chains, strings.Join(ids, " "))
		}
	}
	if !slices.Equal(chains, want) {
		s.t.Fatalf("the chains are %q, want %q", chains, want)
	}
}

func TestRacksStayTogether(t *testing.T) {
	begin(t, "a1 b1 c1 b2 a2 c2 a3").expect("a1 a2 a3 b1 b2 c1 c2")
}

func TestLatecomersDelayNobody(t *testing.T) {
	s := begin(t, "a1 b1")
	s.now = s.now.Add(cutInWindow)
	s.say("a2", Report{})
	s.expect("a1 b1 a2")
}

func TestEdgesThatAreDoneFeedTheirRack(t *testing.T) {
	s := begin(t, "a1 b1")
	s.say("a1 b1", Report{Offset: far, Done: true})
	s.now = s.now.Add(time.Hour)
	s.say("a2 b2", Report{})
	s.expect("a1 a2", "b1 b2")
}

func TestAnEdgeThatResumesWaitsForNobody(t *testing.T) {
	s := begin(t, "a1")
	s.say("a2", Report{Offset: far})
	s.expect("a1", "a2")
	s.say("a1", Report{})
	s.expect("a2 a1")
}

func TestAFailedParentGoesToTheEnd(t *testing.T) {
	s := begin(t, "a1 a2 a3 a4")
	s.say("a3 a3", Report{Parent: Parent{ID: "a2"}, Fault: Gone})
	s.expect("a1 a3 a4")
	s.say("a2 b1", Report{})
	s.expect("a1 a3 a4 b1 a2")
}

func TestAWrongParentFeedsNobody(t *testing.T) {
	s := begin(t, "a1 a2 a3 a4")
	s.say("a2", Report{Parent: Parent{ID: "a1"}, Fault: Wrong})
	s.say("a4", Report{Parent: Parent{ID: "a3"}, Fault: Gone})
	s.say("a1 a3", Report{})
	s.expect("a2 a4 a3 a1")
}

func TestAnEdgeThatReachesNobodyTakesTheCluster(t *testing.T) {
	s := begin(t, "a1 a2 a3 a4 a5 a6 a7 a8 a9")
	for i := range maxFaults {
		s.say("a9", Report{Parent: Parent{ID: fmt.Sprint("a", 8-i)}, Fault: Gone})
	}
	s.say("a1 a2 a9", Report{Offset: 1})
	if s.byID["a9"].parent != nil {
		t.Error("a9 was given yet another neighbour")
	}
}

func TestFewEdgesThatHaveVanishedAreTried(t *testing.T) {
	s := begin(t, "")
	s.say("a1 a2 a3 a4", Report{Offset: far, Done: true})
	s.now = s.now.Add(time.Hour)
	s.say("a5", Report{})
	s.say("a5", Report{Parent: Parent{ID: "a4"}, Fault: Gone})
	s.say("a5", Report{Parent: Parent{ID: "a3"}, Fault: Gone})
	s.say("a5", Report{Offset: 1})
	s.expect("a1", "a2", "a5")
	s.say("a1", Report{Offset: far, Done: true})
	s.say("a5", Report{Offset: 2})
	s.expect("a1 a5", "a2")
}

func TestBothEndsOfASlowStreamAreTried(t *testing.T) {
	s := begin(t, "a1 a2 a3 a4")
	s.say("a1 a2", Report{Offset: far, Rate: fast})
	s.crawl("a3 a4")
	s.expect("a1 a3 a4")
	s.crawl("a3 a4")
	s.expect("a1 a4 a3")
}

func TestASlowNetworkIsNobodysFault(t *testing.T) {
	s := begin(t, "a1 a2 a3")
	s.say("a1", Report{Offset: far, Rate: 1})
	s.crawl("a2 a3")
	s.expect("a1 a2 a3")
}

func TestASlowFirstEdgeIsFound(t *testing.T) {
	s := begin(t, "a1 a2 a3")
	s.now = s.now.Add(compareAfter)
	s.crawl("a1 a2 a3")
	s.expect("a2 a1 a3")
	s.say("a2", Report{Offset: far, Rate: fast})
	s.crawl("a1 a3")
	s.crawl("a1 a3")
	s.say("a1", Report{})
	s.expect("a3 a1")
}

func TestANewTrackerKeepsTheChain(t *testing.T) {
	s := begin(t, "")
	s.say("a3", Report{Offset: 1, Parent: Parent{ID: "a2"}})
	s.say("a1", Report{Offset: 3})
	s.say("a2", Report{Offset: 2, Parent: Parent{ID: "a1"}})
	s.expect("a1 a2 a3")
}

func TestSilentEdgesAreForgotten(t *testing.T) {
	s := begin(t, "a1 a2 a3")
	for range missedReports + 1 {
		s.now = s.now.Add(minInterval)
		s.say("a1 a3", Report{})
	}
	s.expect("a1 a3")
}

func TestNoReportsMakeACycle(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	name := func() string { return fmt.Sprintf("%c%d", 'a'+random.IntN(3), random.IntN(3)) }
	longest := 0
	for range 300 {
		s := begin(t, "")
		for range 200 {
			s.now = s.now.Add(time.Duration(random.IntN(1000)) * time.Millisecond)
			s.say(name(), Report{
				Offset: random.Uint64N(3) * far, Done: random.IntN(9) == 0, Rate: random.Uint64N(2) * fast,
				Parent: Parent{ID: []string{"", name()}[random.IntN(2)]}, Fault: []Fault{4: Gone, 5: Wrong}[random.IntN(6)],
			})
			for _, m := range s.members {
				for steps := 0; m.parent != nil; m, steps = m.parent, steps+1 {
					if steps > s.Len() || m.parent.child != m || s.byID[m.parent.id] != m.parent {
						t.Fatalf("%s and its parent %s are in no proper chain", m.id, m.parent.id)
					}
					longest = max(longest, steps+1)
				}
			}
		}
	}
	if longest < 4 {
		t.Errorf("the longest chain has only %d links", longest)
	}
}

func TestNobodyChangesPlacesNearTheEnd(t *testing.T) {
	s := begin(t, "a1 a2 a3")
	s.now = s.now.Add(compareAfter)
	s.say("a1 a2 a3", Report{Offset: far, Size: far + fast, Rate: fast})
	s.expect("a1 a2 a3")
}

func TestAPositionCountsFromWhereTheBlobIs(t *testing.T) {
	s := begin(t, "a1 a2 a3 a4 a5")
	s.say("a2", Report{Offset: far, Rate: fast, Done: true})
	s.say("a3", Report{Rate: fast / 2})
	for id, want := range map[string]Position{
		"unknown": {BestRate: fast},
		"a3":      {Ahead: 1, BestRate: fast, ChainRate: fast},
		"a5":      {Ahead: 3, BestRate: fast, ChainRate: fast * 3 / 4},
	} {
		if got := s.Position(id); got != want {
			t.Errorf("%s gets %+v, want %+v", id, got, want)
		}
	}
}
