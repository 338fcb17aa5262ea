package timeline

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

// epoch is the second 0 of these tests.
const epoch = 1_000_000_000

// healthySight has three nodes that have run for a day.
func healthySight(second int64) sight {
	now := epoch + 1000*second
	seen := sight{now: now, elected: now, leader: "n1", term: 2, level: 5, addresses: []*proto.FloatingAddress{{Address: "192.0.2.1", NodeId: "n2"}}}
	for _, name := range []string{"n1", "n2", "n3"} {
		seen.members = append(seen.members, member{
			Node: &proto.Node{Id: name, Name: name}, stats: &proto.HeartbeatResponse{Release: "v1", FreeBytes: 1},
			memory: &proto.Recollection{Process: 1, StartedAgoMs: 86_400_000}, recalled: now,
		})
	}
	return seen
}

func TestPlan(t *testing.T) {
	type step struct {
		second int64
		change func(*sight)
	}
	well := func(*sight) {}
	silent := func(s *sight) { s.members[1].silence = 5 * time.Second }
	unserved := func(reason string) func(*sight) {
		return func(s *sight) {
			s.members[1].unserved = reason
			s.addresses[0].NodeId = "n3"
		}
	}
	deadAddress := func(s *sight) {
		s.deadAddresses = map[string]occurrence{"192.0.2.1": {since: epoch + 10_000, reason: "no helper"}}
	}
	gaps := func(term uint64, nodes int) func(*sight) {
		return func(s *sight) {
			s.term = term
			for _, m := range s.members[:nodes] {
				m.memory.Gap = &proto.QuorumGap{SinceAgoMs: 60_000, UntilAgoMs: 1000, Term: 3}
			}
		}
	}
	twoReturn := func(s *sight) {
		gaps(3, 3)(s)
		s.leader = "n2"
		for _, m := range s.members[:2] {
			m.memory.Process, m.memory.StartedAgoMs, m.memory.StoppedAgoMs, m.memory.Gap.SinceAgoMs = 2, 3000, 80_000, 80_000
		}
		s.members[2].memory.Lost = map[string]*proto.LastAnswer{"n1": {AgoMs: 59_000}, "n2": {AgoMs: 61_000, Closing: true}}
	}
	for name, c := range map[string]struct {
		steps []step
		want  []string
	}{
		"a flapping node": {[]step{{10, silent}, {20, well}, {100, silent}, {110, well}, {800, silent}}, []string{
			"95 15s 2x node n2 was away: " + reasonRanOn, "795 ongoing 1x node n2 was away: ",
		}},
		"another cause": {[]step{{10, unserved("timeout after 5s")}, {20, unserved("")}, {30, unserved("timeout after 6s")}, {40, unserved("")}, {50, unserved("refused")}}, []string{
			"30 10s 2x clients could not connect to node n2: timeout after 6s",
			"10  1x address 192.0.2.1 went to node n3: it took over from n2, to which clients could not connect",
			"50 ongoing 1x clients could not connect to node n2: refused",
		}},
		"a cause that only the end shows": {[]step{{10, silent}, {20, well}, {100, silent}, {110, func(s *sight) {
			s.members[1].memory.Process, s.members[1].memory.StartedAgoMs = 2, 1000
		}}}, []string{"5 15s 1x node n2 was away: " + reasonRanOn, "95 14s 1x node n2 was away: " + reasonRestarted}},
		"the first reason stays": {[]step{{10, unserved("timeout")}, {11, unserved("refused")}, {20, unserved("")}}, []string{
			"10 10s 1x clients could not connect to node n2: timeout",
			"10  1x address 192.0.2.1 went to node n3: it took over from n2, to which clients could not connect",
		}},
		"disks of a node that is away": {[]step{
			{10, func(s *sight) {
				s.members[1].stats.Disks = []*proto.DiskReport{{Folder: "/a"}, {Folder: "/b", Fault: "gone"}}
			}}, {20, silent},
		}, []string{
			"10 ongoing 1x node n2 had a full disk: there was no room for shards in /a",
			"10 ongoing 1x node n2 had a disk out of service: /b: gone", "15 ongoing 1x node n2 was away: ",
		}},
		"an address that moves": {[]step{{11, deadAddress}, {12, well}}, nil},
		"an address that nobody holds": {[]step{{12, deadAddress}, {30, well}}, []string{
			"10 20s 1x clients could not connect to address 192.0.2.1: no helper",
		}},
		"an upgrade": {[]step{{10, func(s *sight) { s.members[0].stats.Release, s.level = "v2", 6 }}}, []string{
			"10  1x node n1 began to run release v2: it ran v1 before", "10  1x the cluster began to use the features of its release (level 6): ",
		}},
		"a replaced node": {[]step{{10, func(s *sight) { s.members[2].Node = &proto.Node{Id: "n4", Name: "n4"} }}}, []string{
			"10  1x node n4 joined: ", "10  1x node n3 was removed: ",
		}},
		"a clock that goes back":      {[]step{{100, silent}, {10, well}}, []string{"95  1x node n2 was away: " + reasonRanOn}},
		"only the leader was cut off": {[]step{{100, gaps(3, 1)}}, nil},
		"a later leader hears of the same outage": {[]step{{100, gaps(3, 3)}, {101, gaps(4, 3)}}, []string{
			"40 59s 1x the cluster had no quorum: all nodes kept running, so some hung or were cut off from each other",
		}},
		"one of two that died leads": {[]step{{100, twoReturn}}, []string{
			"41 56s 1x node n1 was away: " + reasonRestarted, "39 58s 1x node n2 was away: " + reasonShutDown,
			"40 59s 1x the cluster had no quorum: nodes n1, n2 were away",
			"100  1x node n2 became the leader: it took over from n1, which was restarted",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := storetest.Open(t)
			stored, err := r.Store.LocalTimeline()
			r.Must(err)
			for _, step := range append([]step{{0, well}}, c.steps...) {
				seen := healthySight(step.second)
				step.change(&seen)
				if change := plan(stored, seen); change != nil {
					r.Must(r.Store.PutTimeline(t.Context(), change))
				}
				stored, err = r.Store.LocalTimeline()
				r.Must(err)
				if again := plan(stored, seen); again != nil {
					t.Errorf("the same sight at second %d writes again: %v", step.second, again)
				}
			}
			var got []string
			for _, entry := range stored.Entries[3:] { // after the first level, leader and address
				e := describe(entry, 0)
				got = append(got, fmt.Sprintf("%d %s %dx %s: %s", (entry.SinceUnixMs-epoch)/1000, e.Lasted(), e.Count, e.Summary, e.Reason))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
		})
	}
}
