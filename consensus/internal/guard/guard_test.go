package guard

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/proto"
)

// testNode is a guard on a real log. It stands in for Raft, in term 3 with ten entries of which eight are applied.
type testNode struct {
	*Guard
	commitIndex uint64
}

func (n *testNode) CurrentTerm() uint64 { return 3 }
func (n *testNode) CommitIndex() uint64 { return n.commitIndex }
func (n *testNode) LastIndex() uint64   { return 10 }

func command(term, index uint64, data string) *raft.Log {
	return &raft.Log{Term: term, Index: index, Data: []byte(data), AppendedAt: time.Unix(1, 0)}
}

func openNode(t *testing.T) *testNode {
	t.Helper()
	cfg := Config{
		NodeID: "n1", Dir: t.TempDir(), HeartbeatTimeout: time.Millisecond, Life: life.New(nil),
		GroupID:        func() string { return "group" },
		GuardRollbacks: func() bool { return true },
		CaughtUp:       func() {},
		Applied:        func() (index, term uint64) { return 8, 3 },
		LastEntry:      func() (index, term uint64) { return 10, 3 },
		Servers:        func() []raft.Server { return nil },
		IsLed:          func() bool { return true },
	}
	var err error
	if cfg.Log, err = logstore.Open(logstore.Config{Dir: cfg.Dir, WriteTimeout: time.Minute}, 0, cfg.Life); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cfg.Log.Close() })
	for index := range uint64(10) {
		_ = cfg.Log.StoreLog(command(3, index+1, "first")) // It returns nil or not at all.
	}
	n := &testNode{commitIndex: 8}
	if n.Guard, err = Open(cfg); err != nil {
		t.Fatal(err)
	}
	n.Raft = n
	t.Cleanup(n.Close)
	return n
}

// rollBack tells the node of a start that it does not remember.
func (n *testNode) rollBack() {
	n.Answer(&proto.CompareHistoryRequest{CallerId: "n2", Watermarks: []*proto.Watermark{{NodeId: "n1", Start: 9}}})
}

// refusal returns the error with which the node refuses a message; nil if it admits it.
func (n *testNode) refusal(message any) error {
	answer := make(chan raft.RPCResponse, 1)
	if n.Admits(raft.RPC{Command: message, RespChan: answer}) {
		return nil
	}
	return (<-answer).Error
}

// mustFail waits until the guard has ended the replica with that error.
func (n *testNode) mustFail(t *testing.T, want error) {
	t.Helper()
	waittest.For(t, time.Minute, "the replica ends with: "+want.Error(), func() bool { return n.cfg.Life.Failure() == want })
}

func TestClearanceDecidesWhatPasses(t *testing.T) {
	follow := &proto.Clearance{Term: 5, Last: position(4, 20)}
	vote := &proto.Clearance{Term: 5, Last: position(4, 20), MayVote: true}
	for name, test := range map[string]struct {
		clearance *proto.Clearance
		message   any
		want      error
	}{
		"a leader, without a clearance":  {nil, &raft.AppendEntriesRequest{Term: 5}, errRolledBack},
		"a deposed leader":               {follow, &raft.AppendEntriesRequest{Term: 4}, errRolledBack},
		"the present leader":             {follow, &raft.AppendEntriesRequest{Term: 5}, nil},
		"a vote while a voter is silent": {follow, &raft.RequestVoteRequest{Term: 6, LastLogTerm: 4, LastLogIndex: 20}, errRolledBack},
		"a vote for the best log":        {vote, &raft.RequestVoteRequest{Term: 6, LastLogTerm: 4, LastLogIndex: 20}, nil},
		"a vote for a shorter log":       {vote, &raft.RequestVoteRequest{Term: 6, LastLogTerm: 4, LastLogIndex: 19}, errRolledBack},
		"a vote in a known term":         {vote, &raft.RequestVoteRequest{Term: 5, LastLogTerm: 4, LastLogIndex: 20}, errRolledBack},
		"a pre-vote in a known term":     {vote, &raft.RequestPreVoteRequest{Term: 5, LastLogTerm: 4, LastLogIndex: 20}, nil},
		"a handover":                     {vote, &raft.TimeoutNowRequest{}, errRolledBack},
	} {
		n := openNode(t)
		n.rollBack()
		n.Answer(&proto.CompareHistoryRequest{Process: n.process, Clearance: test.clearance})
		if err := n.refusal(test.message); err != test.want {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

func TestRollbackEndsWhenTheClearanceIsCommitted(t *testing.T) {
	n := openNode(t)
	n.rollBack()
	n.takeClearance(&proto.Clearance{Term: 3, Last: position(3, 10)})
	n.settle()
	if !n.IsRolledBack() {
		t.Error("the node counts before it has caught up")
	}
	n.commitIndex = 10
	n.settle()
	n.rollBack() // That watermark is void now.
	if err := n.CheckSound(); err != nil {
		t.Errorf("after the node has caught up: %v", err)
	}
}

func TestLeaderMustCheckTheLogFirst(t *testing.T) {
	n := openNode(t)
	for _, step := range []struct {
		name    string
		process uint64
		verdict *proto.LogVerdict
		want    error
	}{
		{"no verdict", n.process, nil, errUnchecked},
		{"a verdict for another process", n.process + 1, &proto.LogVerdict{Term: 3}, errUnchecked},
		{"a former leader's verdict", n.process, &proto.LogVerdict{Term: 2, LostWrites: true}, errUnchecked},
		{"the leader has all", n.process, &proto.LogVerdict{Term: 3}, nil},
		{"the next leader lacks writes", n.process, &proto.LogVerdict{Term: 4, LostWrites: true}, ErrWritesLost},
	} {
		n.Answer(&proto.CompareHistoryRequest{Process: step.process, Verdict: step.verdict})
		for _, message := range []any{&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10}, &raft.InstallSnapshotRequest{Term: 3}} {
			if err := n.refusal(message); err != step.want {
				t.Errorf("%s, %T: %v, want %v", step.name, message, err, step.want)
			}
		}
	}
	n.mustFail(t, ErrWritesLost)
	if lost, err := HasLostWrites(n.cfg); !lost || err != nil {
		t.Errorf("the file does not tell of the lost writes (%v)", err)
	}
}

// Only a leader that was reset within its term sends another entry with the same term and log index.
func TestFollowerRefusesAFork(t *testing.T) {
	n := openNode(t)
	for name, test := range map[string]struct {
		term  uint64
		entry *raft.Log
		want  error
	}{
		"the same entry again":                  {3, command(3, 8, "first"), nil},
		"another entry":                         {3, command(3, 8, "second"), errFork},
		"another term for a committed entry":    {3, command(4, 8, "second"), errUnchecked},
		"the same from a deposed leader":        {2, command(4, 8, "second"), nil},
		"another term for an uncommitted entry": {4, command(4, 9, "second"), nil},
	} {
		if err := n.checkEntries(test.term, []*raft.Log{test.entry}); err != test.want {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

func TestLeaderDropsItsFork(t *testing.T) {
	n := openNode(t)
	_, _ = n.SendEntries(raft.Server{ID: "n2"}, 3, &raft.AppendEntriesResponse{}, func() error { return errors.New(errFork.Error()) })
	n.mustFail(t, errProcessRolledBack)
	cfg := n.cfg
	cfg.Life = life.New(nil)
	next, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if last, _ := cfg.Log.LastStored(); last != 8 || !next.IsRolledBack() {
		t.Errorf("the next process has a log up to %d, and is rolled back: %t", last, next.IsRolledBack())
	}
}

// A refusal would make the sender compare histories, which turns the guard on.
func TestGuardThatIsOffRefusesNothing(t *testing.T) {
	n := openNode(t)
	n.cfg.GuardRollbacks = func() bool { return false }
	if err := n.refusal(&raft.AppendEntriesRequest{Term: 3, Entries: []*raft.Log{command(1, 8, "second")}}); err != nil {
		t.Errorf("the guard refuses entries: %v", err)
	}
}
