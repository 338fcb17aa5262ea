package consensus

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/proto"
)

func TestIsLagging(t *testing.T) {
	for _, test := range []struct {
		name                           string
		last, applied, first, recorded uint64
		want                           bool
	}{
		{"new, and the log is whole", 0, 0, 1, 0, false},
		{"new, and the log was cut", 0, 0, 2, 5, true},
		{"it ends before the log", 98, 98, 100, 200, true},
		{"it ends just before the log", 99, 99, 100, 200, true},
		{"it ends just before the log, where the record is", 99, 99, 100, 99, false},
		{"it has the log's first entry", 100, 100, 100, 200, false},
		{"it has more in its log, and has applied less", 150, 99, 100, 200, true},
	} {
		if got := isLagging(&proto.RaftStatsResponse{LastLogIndex: test.last, AppliedIndex: test.applied}, test.first, test.recorded); got != test.want {
			t.Errorf("%s: %v", test.name, got)
		}
	}
}

// A node whose log ends just where the leader's begins gets the state, also while another one is away.
func TestNodeJustBehindTheLogGetsTheState(t *testing.T) {
	nettest.Run(t, testNodeJustBehindTheLogGetsTheState)
}

func testNodeJustBehindTheLogGetsTheState(t *testing.T) {
	c := form(t, 3, func(cfg *Config) { cfg.MaxVoters = 1 })
	leader := c.nodes["n1"]
	for range 10 {
		c.propose(leader, "add x")
	}
	last := leader.raft.LastIndex()
	waittest.For(t, testTimeout, "n2 has the log", func() bool { return c.nodes["n2"].applied.index() == last })
	c.nodes["n2"].kill()
	c.nodes["n3"].kill()
	for range 10 {
		c.propose(leader, "add x")
	}
	if err := leader.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	if err := leader.storage.Cache.DeleteRange(1, last); err != nil {
		t.Fatal(err)
	}
	node := c.start("n2")
	waittest.For(t, testTimeout, "n2 has the state", func() bool { return node.machine.count("x") == 20 })
}

// The leader gives up on a snapshot that the follower then installs after all. The follower no longer looks as if it needed one, but the
// library sends it nothing else. A node that is away must not keep it waiting.
func TestSnapshotIsRepeatedAfterALateInstall(t *testing.T) {
	nettest.Run(t, testSnapshotIsRepeatedAfterALateInstall)
}

func testSnapshotIsRepeatedAfterALateInstall(t *testing.T) {
	c := form(t, 3, eager)
	c.followers()[0].kill()
	leader := c.leader()
	waittest.For(t, testTimeout, "the log is truncated", func() bool {
		c.insist(leader, "add x")
		first, _ := leader.storage.FirstIndex()
		return first > 1
	})
	var stoodStill atomic.Bool
	c.wrapMachine = func(j *diary) {
		j.beforeRestore = func() error {
			if !stoodStill.Swap(true) {
				c.callDelay.Store(int64(2 * probeTimeout))
				time.Sleep(2 * leader.cfg.NetworkTimeout)
			}
			return nil
		}
	}
	late := c.start("n4")
	c.add("n4")
	waittest.For(t, testTimeout, "the snapshot is installed", func() bool { return late.raft.LastIndex() > 0 })
	if !stoodStill.Load() {
		t.Fatal("the machine has not stood still while it was restored")
	}
	c.callDelay.Store(0)
	c.insist(leader, "add y")
	c.agree()
}
