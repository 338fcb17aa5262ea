package consensus

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/consensus/internal/logtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// The files in Config.Dir that tests read or damage.
const (
	committedFile = "committed"
	logFile       = "raft.db"
	journalFile   = "journal"
	recordFile    = "snapshot"
	recordTemp    = "snapshot.new"
)

// testStorage opens the log without Raft.
func testStorage(t *testing.T, dir string, sm StateMachine) (*logstore.Store, *life.Life) {
	t.Helper()
	cfg := DefaultConfig()
	cfg.Dir = dir
	l := life.New(nil)
	s, err := openStorage(&cfg, sm, l)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s, l
}

func testMachine(t *testing.T) *diary {
	t.Helper()
	j, err := openDiary(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close() })
	return j
}

// isolated runs f, which may end its goroutine.
func isolated(f func()) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	<-done
}

func entries(from, to, term uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: term, Type: raft.LogCommand, Data: fmt.Appendf(nil, "command %d", i), AppendedAt: time.Unix(1, 0)})
	}
	return logs
}

// faulty gives one node of a cluster a log that can be made to fail.
func faulty(id string, f *logtest.Faulty) func(cfg *Config) {
	return func(cfg *Config) {
		if cfg.NodeID == id {
			cfg.LogWriteTimeout = 3 * time.Second
			cfg.wrapLog = func(d logstore.Disk) logstore.Disk { f.Disk = d; return f }
		}
	}
}

// Heartbeats alone would keep a leader with a hung disk in office for ever.
// Raft never answers a command that is in its queue when it shuts down, so a goroutine may remain, which virtual time does not allow.
func TestHungDiskUnderTheLeader(t *testing.T) {
	log := &logtest.Faulty{}
	c := form(t, 3, faulty("n1", log))
	leader, follower := c.leader(), c.nodes["n2"]
	if leader.id != "n1" {
		t.Fatalf("%s leads", leader.id)
	}
	release := make(chan struct{})
	log.Hang.Store(&release)
	c.insist(follower, "add x")
	leader.mustFail(t, ErrLogWriteTimeout)
	close(release)
	log.Hang.Store(nil)
	leader.kill()
	c.configure = nil
	c.start("n1")
	c.agree()
}

func TestFailedDiskUnderAFollower(t *testing.T) { nettest.Run(t, testFailedDiskUnderAFollower) }

func testFailedDiskUnderAFollower(t *testing.T) {
	log := &logtest.Faulty{}
	c := form(t, 3, faulty("n3", log))
	eio := errors.New("input/output error")
	log.Err.Store(&eio)
	c.insist(c.nodes["n2"], "add x")
	c.nodes["n3"].mustFail(t, eio)
	c.nodes["n3"].kill()
	c.configure = nil
	c.start("n3")
	c.insist(c.nodes["n3"], "add x")
	c.agree()
}

// An error of the state machine is never an answer to a command.
// Raft never answers the command's future, so a goroutine remains, which virtual time does not allow.
func TestFailedApply(t *testing.T) {
	c := form(t, 1, nil)
	node := c.nodes["n1"]
	if _, _, err := node.Propose(c.ctx(), []byte("fail")); !errors.Is(err, ErrOutcomeUnknown) {
		t.Fatalf("err %v", err)
	}
	node.mustFail(t, nil)
	if err := node.ReadIndex(c.ctx()); !errors.Is(err, ErrNoQuorum) {
		t.Fatalf("err %v", err)
	}
}

func TestDamagedLogIsFoundAtStart(t *testing.T) { nettest.Run(t, testDamagedLogIsFoundAtStart) }

func testDamagedLogIsFoundAtStart(t *testing.T) {
	c := form(t, 1, nil)
	for range 5 {
		c.propose(c.nodes["n1"], "add x")
	}
	c.nodes["n1"].kill()
	db, err := raftboltdb.NewBoltStore(filepath.Join(c.dir, "n1", "raft", logFile))
	if err != nil {
		t.Fatal(err)
	}
	var raw raft.Log
	if err := db.GetLog(4, &raw); err != nil {
		t.Fatal(err)
	}
	raw.Data[0] ^= 1
	if err := errors.Join(db.StoreLog(&raw), db.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.open("n1"); !errors.Is(err, ErrChecksum) {
		t.Fatalf("err %v", err)
	}
}

// slowVotes counts the writes of terms and votes, and lets each take a time.
type slowVotes struct {
	logstore.Disk
	writes atomic.Int32
	takes  atomic.Int64
}

func (s *slowVotes) wrap(d logstore.Disk) logstore.Disk {
	s.Disk = d
	return s
}

func (s *slowVotes) Set(key, value []byte) error {
	s.writes.Add(1)
	<-time.After(time.Duration(s.takes.Load()))
	return s.Disk.Set(key, value)
}

// Nodes may swap addresses, and the library tells candidates apart only by those.
func TestOneVoteInATerm(t *testing.T) { nettest.Run(t, testOneVoteInATerm) }

func testOneVoteInATerm(t *testing.T) {
	c := form(t, 3, nil)
	voter, candidates := c.followers()[0], c.others(c.followers()[0])
	for _, id := range candidates {
		c.nodes[id].kill()
	}
	term := voter.raft.CurrentTerm() + 10
	for i, id := range candidates {
		answer := make(chan raft.RPCResponse, 1)
		voter.commitNotices.inbox <- raft.RPC{RespChan: answer, Command: &raft.RequestVoteRequest{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte("one address"),
			Term: term, LastLogTerm: term - 1, LeadershipTransfer: true,
		}}
		if granted := (<-answer).Response.(*raft.RequestVoteResponse).Granted; granted != (i == 0) {
			t.Errorf("request %d in one term: granted: %v", i+1, granted)
		}
	}
}
