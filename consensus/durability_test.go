package consensus

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/logtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// An entry counts only when it is on the disks of a majority, and followers get it only when it is on the leader's.
func TestNothingIsCommittedBeforeItIsDurable(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ nodes, slow int }{"alone": {1, 0}, "slow leader": {2, 0}, "slow follower": {2, 1}} {
		nettest.Subtest(t, name, func(t *testing.T) {
			logs := map[string]*logtest.Faulty{"n1": {}, "n2": {}}
			c := form(t, test.nodes, func(cfg *Config) { faulty(cfg.NodeID, logs[cfg.NodeID])(cfg); cfg.LogWriteTimeout = time.Minute })
			leader := c.leader()
			c.propose(leader, "add x")
			before, hang := leader.raft.LastIndex(), make(chan struct{})
			release := sync.OnceFunc(func() { close(hang) })
			defer release()
			slow := append([]*testNode{leader}, c.followers()...)[test.slow]
			logs[slow.id].Hang.Store(&hang)
			future := leader.raft.Apply([]byte("add y"), 0)
			waittest.For(t, testTimeout, "the slow node writes the entry", func() bool {
				return logs[slow.id].Hanging.Load() > 0
			})
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			if leader.applied.wait(ctx, before+1) == nil || leader.raft.CommitIndex() > before {
				t.Error("the entry is committed without a majority of disks")
			}
			for _, node := range c.nodes {
				if slow == leader && node.raft.LastIndex() > before {
					t.Errorf("%s has an entry that is not on the leader's disk", node.id)
				}
			}
			release()
			if err := future.Error(); err != nil {
				t.Error(err)
			}
		})
	}
}

// While Raft's main loop is busy, only heartbeats that change nothing are handled beside it.
func TestHeartbeatOfANewLeaderWaitsInLine(t *testing.T) {
	nettest.Run(t, testHeartbeatOfANewLeaderWaitsInLine)
}

func testHeartbeatOfANewLeaderWaitsInLine(t *testing.T) {
	log := &logtest.Faulty{}
	c := form(t, 1, func(cfg *Config) { faulty("n1", log)(cfg); cfg.LogWriteTimeout = time.Minute })
	leader, other, hang := c.leader(), c.start("n2"), make(chan struct{})
	c.propose(leader, "add x")
	release := sync.OnceFunc(func() { close(hang) })
	defer release()
	log.Hang.Store(&hang)
	leader.raft.Apply([]byte("add y"), 0)
	waittest.For(t, testTimeout, "the append", func() bool { return log.Hanging.Load() > 0 })
	from := raft.NewNetworkTransport(promptStreams{other.streams, time.Minute}, 0, time.Second, io.Discard)
	defer from.Close()
	heartbeat := &raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte(other.cfg.Address), Term: 100,
	}
	err := from.AppendEntries("n1", nodeAt("n1", raft.ServerAddress(leader.cfg.Address)), heartbeat, &raft.AppendEntriesResponse{})
	if err == nil || !leader.IsLeader() {
		t.Errorf("the heartbeat was handled in the middle of an append (%v)", err)
	}
	release()
	waittest.For(t, testTimeout, "the new term", func() bool { return leader.raft.CurrentTerm() >= heartbeat.Term })
}
