package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Followers get an entry while the leader writes it, but it counts only when the leader has it too.
func TestNothingIsCommittedBeforeTheLeaderHasIt(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			logs := map[string]*faultyLog{"n1": {}, "n2": {}}
			c := form(t, nodes, func(cfg *Config) { faulty(cfg.NodeID, logs[cfg.NodeID])(cfg); cfg.LogWriteTimeout = time.Minute })
			leader := c.leader()
			c.propose(leader, "add x")
			before, hang := leader.raft.LastIndex(), make(chan struct{})
			release := sync.OnceFunc(func() { close(hang) })
			defer release()
			logs[leader.id].hang.Store(&hang)
			future := leader.raft.Apply([]byte("add y"), 0)
			for _, node := range c.nodes {
				eventually(t, "the entry on "+node.id, func() bool { return node == leader || node.raft.LastIndex() > before })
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
