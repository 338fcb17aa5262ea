package consensus

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Followers get an entry while the leader writes it, but it counts only when it is on the disks of a majority.
func TestNothingIsCommittedBeforeItIsDurable(t *testing.T) {
	for name, test := range map[string]struct{ nodes, slow int }{"alone": {1, 0}, "slow leader": {2, 0}, "slow follower": {2, 1}} {
		t.Run(name, func(t *testing.T) {
			logs := map[string]*faultyLog{"n1": {}, "n2": {}}
			c := form(t, test.nodes, func(cfg *Config) { faulty(cfg.NodeID, logs[cfg.NodeID])(cfg); cfg.LogWriteTimeout = time.Minute })
			leader := c.leader()
			c.propose(leader, "add x")
			before, hang := leader.raft.LastIndex(), make(chan struct{})
			release := sync.OnceFunc(func() { close(hang) })
			defer release()
			slow := append([]*testNode{leader}, c.followers()...)[test.slow]
			logs[slow.id].hang.Store(&hang)
			future := leader.raft.Apply([]byte("add y"), 0)
			for _, node := range c.nodes {
				eventually(t, "the entry on "+node.id, func() bool { return node == slow || node.raft.LastIndex() > before })
			}
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			if leader.applied.wait(ctx, before+1) == nil || leader.raft.CommitIndex() > before {
				t.Error("the entry is committed without a majority of disks")
			}
			release()
			if err := future.Error(); err != nil {
				t.Error(err)
			}
		})
	}
}

// memoryLog is a disk that needs no time.
type memoryLog struct{ *raft.InmemStore }

func (memoryLog) Close() error { return nil }

func TestDiskWaitsForTheRunningAppend(t *testing.T) {
	uses := map[string]func(s *logStore) error{
		"a later term":     func(s *logStore) error { return (&stableStore{s.disk}).SetUint64([]byte(termKey), 2) },
		"the next append":  func(s *logStore) error { return s.StoreLogs(entries(3, 3, 1)) },
		"a deletion":       func(s *logStore) error { return s.DeleteRange(2, 2) },
		"reading an entry": func(s *logStore) error { return s.GetLog(2, new(raft.Log)) },
		"an answer":        func(s *logStore) error { return s.disk.awaitDurable(1) },
	}
	for name, use := range uses {
		for _, fault := range []error{nil, errors.New("input/output error")} {
			synctest.Test(t, func(t *testing.T) {
				log, hang, done := &faultyLog{diskLog: memoryLog{raft.NewInmemStore()}}, make(chan struct{}), false
				s := &logStore{disk: &disk{diskLog: log, timeout: time.Hour, life: newLife(nil)}, mayOverlap: func() bool { return true }}
				log.hang.Store(&hang)
				_ = s.StoreLogs(entries(1, 2, 1))
				synctest.Wait()
				log.hang.Store(nil)
				go func() { done = use(s) == nil }()
				if synctest.Wait(); done {
					t.Errorf("%s has not waited", name)
				}
				log.err.Store(&fault)
				close(hang)
				if synctest.Wait(); done != (fault == nil) {
					t.Errorf("%s after an append with error %v: done is %v", name, fault, done)
				}
			})
		}
	}
}

// A configuration may leave the leader as the only voter, who commits without an answer.
func TestConfigurationsDoNotOverlap(t *testing.T) {
	d := &disk{diskLog: memoryLog{raft.NewInmemStore()}, timeout: time.Hour, life: newLife(nil)}
	d.append([]*raft.Log{{Index: 1, Type: raft.LogConfiguration}}, func() bool { t.Error("it may overlap"); return false })
}

// While Raft's main loop is busy, only heartbeats that change nothing are handled beside it.
func TestHeartbeatOfANewLeaderWaitsInLine(t *testing.T) {
	log := &faultyLog{}
	c := form(t, 1, func(cfg *Config) { faulty("n1", log)(cfg); cfg.LogWriteTimeout = time.Minute })
	leader, other, hang := c.leader(), c.start("n2"), make(chan struct{})
	c.propose(leader, "add x")
	release, before := sync.OnceFunc(func() { close(hang) }), leader.storage.disk.appending.Load()
	defer release()
	log.hang.Store(&hang)
	leader.raft.Apply([]byte("add y"), 0)
	eventually(t, "the append", func() bool { return leader.storage.disk.appending.Load() != before })
	from := raft.NewNetworkTransport(promptStreams{other.streams, time.Minute}, 0, time.Second, io.Discard)
	defer from.Close()
	heartbeat := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte(other.cfg.Address)}, Term: 100,
	}
	err := from.AppendEntries("n1", nodeAt("n1", raft.ServerAddress(leader.cfg.Address)), heartbeat, &raft.AppendEntriesResponse{})
	if err == nil || !leader.IsLeader() {
		t.Errorf("the heartbeat was handled in the middle of an append (%v)", err)
	}
	release()
	eventually(t, "the new term", func() bool { return leader.raft.CurrentTerm() >= heartbeat.Term })
}
