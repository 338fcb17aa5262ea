package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

func TestTimeouts(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	cfg := DefaultConfig()
	for _, test := range []struct {
		sync                time.Duration
		elections           uint64
		heartbeat, election time.Duration
	}{
		{ms, 0, s, s}, {ms, 1, s, s}, {ms, 2, 2 * s, 2 * s}, {ms, 4, 8 * s, 8 * s}, {ms, 1000, 8 * s, 8 * s},
		{250 * ms, 0, s, 3 * s}, {250 * ms, 1, 3 * s, 3 * s}, {250 * ms, 2, 6 * s, 6 * s},
		{s, 0, s, 12 * s}, {s, 3, 16 * s, 16 * s}, {time.Hour, 0, s, 16 * s},
	} {
		if heartbeat, election := cfg.timeouts(raft.Follower, test.sync, test.elections); heartbeat != test.heartbeat || election != test.election {
			t.Errorf("%+v: got %s and %s", test, heartbeat, election)
		}
		if heartbeat, election := cfg.timeouts(raft.Candidate, test.sync, test.elections); heartbeat/5 >= cfg.LeaderLease || election != test.election {
			t.Errorf("%+v: a candidate gets %s and %s, so that its lease could end before its first heartbeat", test, heartbeat, election)
		}
	}
}

func TestScaleTimeouts(t *testing.T) {
	for election, network := range map[time.Duration]time.Duration{
		500 * time.Millisecond: 5 * time.Second, 1100 * time.Millisecond: 5500 * time.Millisecond, time.Minute: 5 * time.Minute,
	} {
		cfg := DefaultConfig()
		cfg.NodeID, cfg.Address, cfg.Dir, cfg.Fatal = "n1", "a", "d", func(error) {}
		cfg.ScaleTimeouts(election)
		if err := cfg.validate(); err != nil || (cfg.HeartbeatTimeout-election).Abs() > 1 || (cfg.NetworkTimeout-network).Abs() > 1 {
			t.Errorf("%s: heartbeat timeout %s, network timeout %s, error %v", election, cfg.HeartbeatTimeout, cfg.NetworkTimeout, err)
		}
	}
}

// Each vote takes longer than the longest election timeout that is configured, and the disks turn slow without a warning.
func TestElectionOnSlowDisks(t *testing.T) { nettest.Run(t, testElectionOnSlowDisks) }

func testElectionOnSlowDisks(t *testing.T) {
	logs := map[string]*slowVotes{"n1": {}, "n2": {}, "n3": {}}
	c := form(t, 3, func(cfg *Config) { cfg.wrapLog = logs[cfg.NodeID].wrap })
	c.propose(c.leader(), "add x")
	c.agree()
	for _, log := range logs {
		log.takes.Store(int64(400 * time.Millisecond))
		log.writes.Store(0)
	}
	c.leader().kill()
	leader := c.leader()
	if logs[leader.id].writes.Load() == 0 {
		t.Error("the new leader has written no vote to its slow disk")
	}
	c.insist(leader, "add y")
	waittest.For(t, testTimeout, "the leader's heartbeats are as frequent as before", func() bool {
		return leader.raft.ReloadableConfig().HeartbeatTimeout == leader.cfg.HeartbeatTimeout
	})
}

// Each pre-vote is answered after the longest election timeout that is configured.
func TestElectionOnSlowLinks(t *testing.T) { nettest.Run(t, testElectionOnSlowLinks) }

func testElectionOnSlowLinks(t *testing.T) {
	c := form(t, 3, func(cfg *Config) { cfg.ConfirmTimeout = 5 * time.Second })
	c.propose(c.leader(), "add x")
	c.agree()
	old := c.leader()
	c.callDelay.Store(int64(2*old.cfg.ElectionTimeout + 100*time.Millisecond))
	old.kill()
	c.leader()
}
