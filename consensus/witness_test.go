package consensus

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// formInPlaces forms a cluster of n nodes without zones, and returns a function that gives them places.
func formInPlaces(t *testing.T, n int) (*cluster, func(map[string]Place)) {
	var places atomic.Pointer[map[string]Place]
	places.Store(&map[string]Place{})
	c := form(t, n, func(cfg *Config) { cfg.Places = func() map[string]Place { return *places.Load() } })
	return c, func(next map[string]Place) { places.Store(&next) }
}

func TestLeaderGivesItsVoteToAWitnessOfItsZone(t *testing.T) {
	nettest.Run(t, testLeaderGivesItsVoteToAWitnessOfItsZone)
}

func testLeaderGivesItsVoteToAWitnessOfItsZone(t *testing.T) {
	c, place := formInPlaces(t, 4)
	old, others := c.leader(), c.followers()
	place(map[string]Place{
		old.id: {Zone: "a"}, others[0].id: {Zone: "a", Witness: true}, others[1].id: {Zone: "b"}, others[2].id: {Zone: "c"},
	})
	c.votersAre("the former leader has no vote", without(c.ids(), old.id)...)
	waittest.For(t, testTimeout, "the votes are settled", func() bool { return old.VotesSettled(nil) })
	old.kill()
	others[0].kill()
	c.insist(others[1], "add x")
}

func TestWitnessIsTheLastHeir(t *testing.T) { nettest.Run(t, testWitnessIsTheLastHeir) }

func testWitnessIsTheLastHeir(t *testing.T) {
	c, place := formInPlaces(t, 3)
	for _, id := range c.ids() {
		place(map[string]Place{id: {Witness: true}})
		waittest.For(t, testTimeout, "the witness "+id+" does not lead, and is the last of two heirs", func() bool {
			leader := c.leader()
			heirs, _ := leader.heirs(c.ctx())
			return len(heirs) == 2 && heirs[1].ID == raft.ServerID(id)
		})
	}
}

// The witness has a write that the only other node lacks, so nobody else can be elected.
func TestElectedWitnessHandsOver(t *testing.T) { nettest.Run(t, testElectedWitnessHandsOver) }

func testElectedWitnessHandsOver(t *testing.T) {
	c, place := formInPlaces(t, 3)
	leader, witness, behind := c.leader(), c.followers()[0], c.followers()[1]
	place(map[string]Place{witness.id: {Witness: true}})
	behind.kill()
	c.insist(leader, "add x")
	written := leader.Status().CommitIndex
	leader.kill()
	behind = c.start(behind.id)
	waittest.For(t, testTimeout, "the node that was behind leads", func() bool {
		status := behind.Status()
		return status.LeaderID == behind.id && status.AppliedIndex > written
	})
	if !slices.ContainsFunc(behind.Status().Members, func(m Member) bool { return m.ID == witness.id && m.Voter }) {
		t.Error("the witness has lost its vote")
	}
}

func TestWitnessPrefersTheZoneThatLed(t *testing.T) {
	// Each letter is a voter. With the witness there are five.
	servers := func(letters string) (servers []raft.Server) {
		for _, letter := range letters {
			servers = append(servers, raft.Server{ID: raft.ServerID(letter)})
		}
		return servers
	}
	for _, test := range []struct {
		name, caughtUp, answering, home string
		patient                         bool
		want                            string
	}{
		{"all have caught up", "cdab", "cdab", "ab", true, "ab"},
		{"one at home is behind", "cda", "cdab", "ab", true, ""},
		{"one at home restarts", "cda", "cda", "ab", true, ""},
		{"it stays away", "cda", "cda", "ab", false, "cda"},
		{"the zone is lost", "cd", "cd", "ab", true, "cd"},
		{"the zone is too small for a majority", "cdb", "cdab", "a", true, "cdb"},
		{"no predecessor is known", "cdab", "cdab", "", true, "cdab"},
	} {
		var home []raft.ServerID
		for _, server := range servers(test.home) {
			home = append(home, server.ID)
		}
		if got := preferHome(servers(test.caughtUp), servers(test.answering), home, 3, test.patient); !slices.Equal(got, servers(test.want)) {
			t.Errorf("%s: %v, want %s", test.name, got, test.want)
		}
	}
}
