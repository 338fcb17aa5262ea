package consensus

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// parseSeats reads members such as "a1* a2+ b1? w1". The letter is the zone, except that x has none, and w is a witness without one.
// The marks are: * leader, + voter, ^ witness, ~ rising, ? failing, ! gone.
func parseSeats(text string) (members seats) {
	for word := range strings.FieldsSeq(text) {
		has := func(marks string) bool { return strings.ContainsAny(word[2:], marks) }
		s := seat{
			id: word[:2], voter: has("*+"), leader: has("*"),
			Zone: strings.Trim(word[:1], "xw"), Witness: word[0] == 'w' || has("^"),
		}
		for mark, c := range map[string]condition{"~": rising, "?": failing, "!": gone} {
			if has(mark) {
				s.condition = c
			}
		}
		members = append(members, s)
	}
	return members
}

// settle carries out steps until there is none, checks that each is safe, and returns them.
func settle(t *testing.T, rules voteRules, members seats) string {
	t.Helper()
	var steps []string
	before := slices.Clone(members)
	at := func(id string) *seat {
		return &members[slices.IndexFunc(members, func(s seat) bool { return s.id == id })]
	}
	check := func(ok bool, what string) {
		t.Helper()
		if !ok {
			t.Fatalf("%s: %+v with %+v, after %v", what, before, rules, steps)
		}
	}
	for change := rules.nextVoteChange(members); !change.isNone(); change = rules.nextVoteChange(members) {
		for _, id := range change.promote {
			check(!slices.Contains(steps, "-"+id), id+" gets its vote back")
			check(at(id).keepsUp() && !at(id).voter, id+" is promoted")
			steps, at(id).voter = append(steps, "+"+id), true
		}
		if id := change.demote; id != "" {
			check(!slices.Contains(steps, "+"+id), id+" loses its new vote")
			check(at(id).voter && !at(id).leader, id+" is demoted")
			steps, at(id).voter = append(steps, "-"+id), false
		}
		if change.handOver {
			heirs := members.where(func(s seat) bool { return s.voter && !s.leader && !s.Witness && s.keepsUp() })
			check(len(heirs) > 0, "nobody can take over")
			for i := range members {
				members[i].leader = members[i].id == heirs[0].id
			}
			steps = append(steps, ">"+heirs[0].id)
		}
		check(members.voters().haveQuorum(), "the quorum is lost")
		check(len(members.voters()) <= rules.maxVoters+1, "too many voters")
		check(len(steps) < 30, "no end")
	}
	return strings.Join(steps, " ")
}

func TestVoteChanges(t *testing.T) {
	for _, test := range []struct{ name, members, steps string }{
		{"no zones", "x1* x2 x3 x4 x5 x6", "+x2 +x3 +x4 +x5"},
		{"no zones, a voter is gone", "x1* x2+ x3+ x4+ x5+! x6", "-x5 +x6"},
		{"no zones, nobody to take over", "x1* x2+ x3+ x4+ x5+! x6~", ""},
		{"some nodes have no zone", "a1* a2+ a3+ b1+ x1+", ""},
		{"two zones", "a1* a2 a3 a4 b1 b2", "+b1 +a2 +b2 +a3"},
		{"two zones, a voter is gone", "a1* a2+ a3+ a4 b1+ b2+!", "-b2 +a4"},
		{"3+1+1", "a1* a2 a3 b1 c1", "+b1 +c1"},
		{"3+1+1, all vote", "a1+ a2* a3+ b1+ c1+", "-a1 -a3"},
		{"3+1+1, not while the third zone is away", "a1* a2+ a3+ b1+ c1+!", ""},
		{"2+1+1", "a1* a2+ b1+ c1+", "-a2"},
		{"1+1+1+1", "a1* b1 c1 d1", "+b1 +c1 +d1"},
		{"3+2+2, rack by rack", "a1* a2+ a3+ b1+ b2+ c1 c2", "+c1 -a3"},
		{"a third zone does not have to wait", "a1* a2+ a3+ b1+ b2+ c1~", "+c1 -a3"},
		{"all votes in one rack", "a1* a2+ a3+ a4+ a5+ b1 b2 c1", "+b1 -a3 +c1 -a4 +b2 -a5"},
		{"three become five together", "a1* a2 b1+ b2~ c1+", ""},
		{"three become five", "a1* a2 b1+ b2 c1+", "+a2 +b2"},
		{"2+2+witness", "a1* a2+ b1+ b2+ w1", "+w1"},
		{"3+3+witness", "a1* a2+ a3+ b1+ b2+ b3 w1", "+w1 -a3"},
		{"3+1+witness", "a1* a2+ a3+ b1+ w1", "+w1 -a2 -a3"},
		{"1+1+witness", "a1* b1 w1", "+w1 +b1"},
		{"a witness without zones", "x1* x2+ x3+ x4+ x5+ w1", "+w1 -x5"},
		{"a witness in the leader's zone", "a1* a2^ b1+ c1+", "+a2 >b1 -a1"},
		{"witnesses stay a minority", "x1* x2 x3 w1 w2 w3", "+w1 +w2 +x2 +x3"},
		{"a voter was removed", "a1* a2+ a3 b1+ b2+ b3 c2", "+c2"},
		{"the last node of a zone was removed", "a1* a2+ a3 b1+ b2+ b3", "+a3"},
		{"a node was removed from a zone of two", "a1* a2+ a3 b1+ c1+", "-a2"},
		{"a room is being removed", "a2+! b1* b2+ b3 w1+", ""},
		{"a restart moves nothing", "a1* a2+? a3 b1+ b2+ c1+", ""},
		{"a zone is away", "a1+! a2+! a3! b1* b2+ b3 c1+ c2 c3", "-a2 +c2"},
		{"the zone is back", "a1+ a2 a3 b1* b2+ b3 c1+ c2+ c3", ""},
		{"a room is away", "a1+! a2+! b1* b2+ b3 b4 w1+", ""},
		{"the witness is away", "a1* a2+ a3 b1+ b2+ b3 w1+!", ""},
		{"a node of a room is gone", "a1* a2+ b1+ b2+! w1+", "-b2 -a2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if steps := settle(t, voteRules{maxVoters: 5}, parseSeats(test.members)); steps != test.steps {
				t.Errorf("%s: the steps are %q, not %q", test.members, steps, test.steps)
			}
		})
	}
}

func TestKeepVoters(t *testing.T) {
	for members, want := range map[string]string{
		"a1* a2 a3 b1+ c1+":         "+a2 +a3",
		"a1* a2+ a3+ b1+ b2+ c1 c2": "+c1 -a3",
	} {
		if steps := settle(t, voteRules{maxVoters: 5, keepVoters: true}, parseSeats(members)); steps != want {
			t.Errorf("%s: the steps are %q, not %q", members, steps, want)
		}
	}
}

// largestSpread tries all subsets of the members, and returns the size of the largest one that survives the loss of any zone.
func largestSpread(members seats, most int) (largest int) {
	for subset := range 1 << len(members) {
		n, inZone := 0, map[string]int{}
		for i, s := range members {
			if subset>>i&1 == 1 {
				n++
				inZone[s.Zone]++
			}
		}
		survives := n <= most
		for _, lost := range inZone {
			survives = survives && n-lost > n/2
		}
		if survives {
			largest = max(largest, n)
		}
	}
	return largest
}

// Nodes fail, return and change zones at random. Each step is safe, and once all are back there are as many spread voters as
// there can be.
func TestVotesConverge(t *testing.T) {
	rules := voteRules{maxVoters: 5}
	var settled, spread, unspread int
	for seed := range uint64(1500) {
		random := rand.New(rand.NewPCG(seed, 0))
		zones := 1 + random.IntN(5)
		zone := func() string { return string(rune('a' + random.IntN(zones))) }
		members := seats{{id: "0", Zone: zone(), voter: true, leader: true}}
		for i := range random.IntN(8) {
			members = append(members, seat{id: fmt.Sprint(i + 1), Zone: zone(), voter: i < 4 && random.IntN(2) == 0})
		}
		if random.IntN(2) == 0 {
			members = append(members, seat{id: "w", Zone: []string{"w", zone()}[random.IntN(2)], Witness: true})
		}
		for range 6 {
			s := &members[random.IntN(len(members))]
			if s.leader || random.IntN(4) == 0 {
				s.Zone = zone()
			} else {
				s.condition = condition(random.IntN(int(gone) + 1))
			}
			if !members.voters().haveQuorum() {
				continue
			}
			settled++
			wasSpread := members.voters().areSpread()
			if steps := settle(t, rules, members); wasSpread && !members.voters().areSpread() && len(members.where(seat.keepsUp)) == len(members) {
				t.Fatalf("seed %d: %s has undone the spread: %+v", seed, steps, members)
			}
		}
		for i := range members {
			members[i].condition = steady
		}
		settle(t, rules, members)
		voters, want := members.voters(), largestSpread(members, rules.maxVoters)
		if want > 0 {
			spread++
		} else {
			unspread++
		}
		switch {
		case want > 0 && (len(voters) != want || largestSpread(voters, want) != want):
			t.Fatalf("seed %d: %d voters could be spread: %+v", seed, want, members)
		case want == 0 && len(voters) != min(len(members), rules.maxVoters):
			t.Fatalf("seed %d: votes are withheld for nothing: %+v", seed, members)
		case slices.ContainsFunc(members, func(s seat) bool { return s.Witness && !s.voter }):
			t.Fatalf("seed %d: the witness has no vote: %+v", seed, members)
		}
	}
	if min(settled, spread, unspread) < 100 {
		t.Errorf("too few cases: %d faults left a quorum, %d clusters can spread their votes and %d can't", settled, spread, unspread)
	}
}
