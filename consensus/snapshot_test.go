package consensus

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/guard"
	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// eager takes a snapshot every few entries and keeps little of the log.
func eager(cfg *Config) {
	cfg.SnapshotInterval, cfg.SnapshotThreshold, cfg.TrailingLogs = 20*time.Millisecond, 10, 5
}

// cut waits until a node's log begins behind a log index.
func (n *testNode) cut(t testing.TB, index uint64) {
	t.Helper()
	waittest.For(t, testTimeout, "the log of "+n.id+" is cut", func() bool {
		first, _ := n.storage.FirstIndex()
		return first > index
	})
}

// leaveBehind kills a node and commits until the others' logs no longer reach
// back to it.
func (c *cluster) leaveBehind(id string) {
	c.t.Helper()
	node := c.nodes[id]
	node.kill()
	behind := node.applied.index()
	for range 60 {
		c.insist(c.leader(), "add x")
	}
	for _, other := range c.ids() {
		if other != id {
			c.nodes[other].cut(c.t, behind+20)
		}
	}
}

func TestSnapshotCostsNothing(t *testing.T) { nettest.Run(t, testSnapshotCostsNothing) }

func testSnapshotCostsNothing(t *testing.T) {
	c := form(t, 1, eager)
	node := c.nodes["n1"]
	for range 50 {
		c.propose(node, "add x")
	}
	node.cut(t, 20)
	waittest.For(t, testTimeout, recordTemp+" is gone, unless the next snapshot makes it", func() bool {
		_, err := os.Stat(filepath.Join(node.cfg.Dir, recordTemp))
		return errors.Is(err, os.ErrNotExist)
	})
	info, err := os.Stat(filepath.Join(node.cfg.Dir, recordFile))
	if err != nil || info.Size() > 1000 {
		t.Fatalf("record: %v, %v", info, err)
	}
	before := node.machine.dump()
	node.kill()
	node = c.start("n1")
	if got := c.propose(node, "add x"); got != "51" {
		t.Fatalf("after the restart %s, before it\n%s", got, before)
	}
}

func TestLaggingFollowerGetsTheState(t *testing.T) { nettest.Run(t, testLaggingFollowerGetsTheState) }

func testLaggingFollowerGetsTheState(t *testing.T) {
	c := form(t, 3, eager)
	lagging := without(c.ids(), c.leader().id)[0]
	c.leaveBehind(lagging)
	node := c.start(lagging)
	c.agree()
	waittest.For(t, testTimeout, "the snapshot is recorded", func() bool { return node.storage.Record() != nil })
	for range 5 {
		c.insist(node, "add y")
	}
	if err := node.ReadIndex(c.ctx()); err != nil || node.machine.count("y") < 5 {
		t.Fatalf("count %d, err %v", node.machine.count("y"), err)
	}
	node.kill()
	c.start(lagging)
	c.insist(c.nodes[lagging], "add y")
	c.agree()
}

// TestLaggingFollowerUnderLoad has the leader cut its log while the state is on
// its way.
func TestLaggingFollowerUnderLoad(t *testing.T) { nettest.Run(t, testLaggingFollowerUnderLoad) }

func testLaggingFollowerUnderLoad(t *testing.T) {
	c := form(t, 3, eager)
	leader := c.leader()
	lagging := without(c.ids(), leader.id)[0]
	c.leaveBehind(lagging)
	stop := make(chan struct{})
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			for !isClosed(stop) {
				_, _, _ = leader.Propose(c.ctx(), []byte("add z"))
			}
		})
	}
	node := c.start(lagging)
	waittest.For(t, testTimeout, "the lagging node keeps up under load", func() bool {
		return node.applied.index()+50 > leader.applied.index() && node.machine.count("z") > 0
	})
	close(stop)
	running.Wait()
	c.agree()
}

// A crash after each step of an installation, as the disk would be found.
func TestCrashWhileInstalling(t *testing.T) {
	t.Parallel()
	// restore swaps the leader's state in, and returns the leader's record.
	restore := func(t *testing.T, c *cluster, id string) *logstore.Record {
		leader := c.leader()
		r := leader.storage.Record()
		state, _, _, err := leader.machine.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		j, err := openDiary(filepath.Join(c.dir, id, "state"))
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(logstore.BeginInstall(filepath.Join(c.dir, id, "raft")), j.Restore(state), j.Close()); err != nil {
			t.Fatal(err)
		}
		return r
	}
	// commit also records the snapshot, and drops so many entries from the end of the log.
	commit := func(t *testing.T, c *cluster, id string, dropped uint64) {
		s, err := logstore.Open(logstore.Config{Dir: c.nodes[id].cfg.Dir, WriteTimeout: testTimeout}, c.nodes[id].applied.index(), life.New(nil))
		if err != nil {
			t.Fatal(err)
		}
		installed := *restore(t, c, id)
		installed.Installed = true
		last, err := s.LastStored()
		if err := errors.Join(err, s.SaveRecord(&installed), s.DeleteRange(last+1-dropped, last), s.Close()); err != nil {
			t.Fatal(err)
		}
	}
	steps := []struct {
		name  string
		crash func(t *testing.T, c *cluster, id string)
	}{
		{"while it comes in", func(t *testing.T, c *cluster, id string) {
			filetest.Write(t, filepath.Join(c.dir, id, "raft", incomingFile), "half a sta")
		}},
		{"after the state was swapped", func(t *testing.T, c *cluster, id string) { restore(t, c, id) }},
		{"while the record is written", func(t *testing.T, c *cluster, id string) {
			restore(t, c, id)
			filetest.Write(t, filepath.Join(c.dir, id, "raft", recordTemp), "half a rec")
		}},
		{"after the record was written", func(t *testing.T, c *cluster, id string) { commit(t, c, id, 0) }},
		{"while the log is dropped", func(t *testing.T, c *cluster, id string) { commit(t, c, id, 3) }},
	}
	for _, step := range steps {
		nettest.Subtest(t, step.name, func(t *testing.T) {
			c := form(t, 3, eager)
			lagging := without(c.ids(), c.leader().id)[0]
			c.leaveBehind(lagging)
			step.crash(t, c, lagging)
			node := c.start(lagging)
			c.agree()
			c.insist(node, "add y")
			node.kill()
			c.start(lagging)
			c.agree()
		})
	}
}

// A state machine that can't restore keeps the old state, and gets another try.
func TestFailedRestoreIsTriedAgain(t *testing.T) { nettest.Run(t, testFailedRestoreIsTriedAgain) }

func testFailedRestoreIsTriedAgain(t *testing.T) {
	c := form(t, 3, eager)
	lagging := without(c.ids(), c.leader().id)[0]
	c.leaveBehind(lagging)
	failures := 0
	dir := filepath.Join(c.dir, lagging, "state")
	c.wrapMachine = func(j *diary) {
		if j.dir == dir {
			j.beforeRestore = func() error {
				if failures++; failures <= 2 {
					return errors.New("no space left on device")
				}
				return nil
			}
		}
	}
	node := c.start(lagging)
	c.agree()
	if failures != 3 || node.failure() != nil {
		t.Fatalf("%d tries, failure %v", failures, node.failure())
	}
}

// The tail of a cut-off leader goes beyond the snapshot that it then gets. The
// library would fetch that snapshot again and again.
func TestDivergedLogGivesWay(t *testing.T) { nettest.Run(t, testDivergedLogGivesWay) }

func testDivergedLogGivesWay(t *testing.T) {
	c := form(t, 3, func(cfg *Config) {
		eager(cfg)
		if cfg.NodeID == "n3" {
			cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLease = time.Minute, time.Minute, time.Minute
		}
	})
	stale := c.nodes["n3"]
	if err := c.leader().raft.LeadershipTransferToServer("n3", raft.ServerAddress(stale.address)).Error(); err != nil {
		t.Fatal(err)
	}
	waittest.For(t, testTimeout, "n3 leads an open term", func() bool { term, _ := stale.lead.get(); return stale.leads(term) })
	c.network.partition(c.ids(), []string{"n1", "n2"})
	base := stale.raft.LastIndex()
	for range 300 {
		stale.raft.Apply([]byte("add never"), 0)
	}
	waittest.For(t, testTimeout, "n3 has its tail", func() bool { return stale.raft.LastIndex() == base+300 })
	for range 60 {
		c.insist(c.nodes["n1"], "add x")
	}
	c.nodes["n1"].cut(t, base+20)
	c.nodes["n2"].cut(t, base+20)
	c.network.heal()
	// If a message from before the cut gets through first, the tail goes without a
	// snapshot.
	waittest.For(t, testTimeout, "n3 has the others' state", func() bool {
		return stale.failure() != nil || stale.machine.count("x") >= 60
	})
	c.insist(c.nodes["n1"], "add y")
	waittest.For(t, testTimeout, "n3 goes on, or not", func() bool {
		return stale.failure() != nil || stale.machine.count("y") > 0
	})
	node := stale
	if stale.failure() != nil {
		stale.mustFail(t, ErrLogDiverged)
		stale.kill()
		c.configure = eager
		node = c.start("n3")
	}
	c.agree()
	if node.machine.count("never") != 0 || node.machine.count("x") < 60 {
		t.Fatalf("state of n3:\n%s", node.machine.dump())
	}
	c.insist(node, "add x")
	c.agree()
}

// Of a log that a snapshot replaced nothing stays, and Raft does not go on if it
// remembers too much of it.
func TestReplacedLogIsDropped(t *testing.T) {
	for _, test := range []struct {
		last  uint64 // of the log, in term 3
		index uint64 // of the snapshot, in term 4
		ends  bool
	}{{5, 10, false}, {10, 10, true}, {20, 10, true}} {
		dir, sm := t.TempDir(), testMachine(t)
		s, life := testStorage(t, dir, sm)
		_ = s.Cache.StoreLogs(entries(1, test.last, 3))
		if _, err := sm.Apply([]Entry{{test.index, 4, []byte("add x")}}); err != nil {
			t.Fatal(err)
		}
		store := testSnapshots(s, dir, sm)
		sink, _ := store.Create(1, test.index, 4, raft.Configuration{}, 1, nil)
		if _, err := io.WriteString(sink, sentAhead); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
		_, incoming, err := store.Open(incomingID)
		if err != nil {
			t.Fatal(err)
		}
		machine := &fsm{sm: sm, applied: &progress{}, snapshots: store, logs: s, life: life, guard: &guard.Guard{}}
		isolated(func() {
			if err := machine.Restore(incoming); err != nil || test.ends {
				t.Errorf("last %d: err %v", test.last, err)
			}
		})
		if errors.Is(life.Failure(), ErrLogDiverged) != test.ends {
			t.Errorf("last %d: failure %v", test.last, life.Failure())
		}
		if last, err := s.LastStored(); last != 0 || err != nil {
			t.Errorf("the log still ends at %d, err %v", last, err)
		}
		for i := uint64(1); i < test.index; i++ {
			if err := s.Cache.GetLog(i, new(raft.Log)); err != raft.ErrLogNotFound {
				t.Errorf("log index %d: err %v", i, err)
			}
		}
		if machine.applied.index() != test.index {
			t.Errorf("applied %d", machine.applied.index())
		}
	}
}

func testSnapshots(s *logstore.Store, dir string, sm StateMachine) *snapshotStore {
	return &snapshotStore{dir: dir, sm: sm, logs: s, outgoing: make(map[*outgoing]struct{}), stall: testTimeout, onStall: func() {}, awaited: func() {}}
}

// A snapshot that arrives late must not drop what this node acknowledged, and one
// that it has to the last entry is as good as installed.
func TestNeedlessSnapshot(t *testing.T) {
	for _, test := range []struct {
		name         string
		record, last uint64 // what the node has, all of term 3
		index, term  uint64 // what comes
		refused      bool
		known        bool
	}{
		{"before the record", 10, 20, 5, 3, true, false},
		{"at the record, more in the log", 10, 20, 10, 3, true, false},
		{"at the record, nothing more", 10, 10, 10, 3, false, true},
		{"at a record of the first entry, more in the log", 1, 20, 1, 3, true, false},
		{"in the middle of the log", 10, 20, 15, 3, true, false},
		{"in the middle of another log", 10, 20, 15, 4, false, false},
		{"at the end of the log", 10, 20, 20, 3, false, false},
		{"behind the log", 10, 20, 21, 3, false, false},
		{"to an empty node", 0, 0, 21, 3, false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir, sm := t.TempDir(), testMachine(t)
			s, _ := testStorage(t, dir, sm)
			store := testSnapshots(s, dir, sm)
			_ = s.StoreLogs(entries(1, max(test.last, 1), 3))
			if test.record > 0 {
				if err := store.keep((&logstore.Record{Index: test.record, Term: 3}).Meta()); err != nil {
					t.Fatal(err)
				}
			}
			_ = s.DeleteRange(1, max(test.record, 1))
			made, err := store.Create(1, test.index, test.term, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			sink := made.(*snapshotSink)
			if _, err = sink.Write([]byte("state")); errors.Is(err, errNotNeeded) != test.refused || sink.known != test.known {
				t.Errorf("known %v, err %v", sink.known, err)
			}
			if !test.known {
				if err := sink.Cancel(); err != nil {
					t.Error(err)
				}
				return
			}
			if err := sink.Close(); err != nil {
				t.Fatal(err)
			}
			if _, _, err := store.Open(incomingID); err != nil {
				t.Fatal(err)
			}
			if r, err := store.install(); r != nil || err != nil {
				t.Fatal(r, err)
			}
		})
	}
}

// What the library makes of each answer: after a success it drops the log and goes on from where the
// snapshot ends. So nothing that this node has acknowledged may be behind that, and it has to start again.
func TestLateSnapshotTakesNothingBack(t *testing.T) { nettest.Run(t, testLateSnapshotTakesNothingBack) }

func testLateSnapshotTakesNothingBack(t *testing.T) {
	c := newCluster(t, func(cfg *Config) { cfg.TrailingLogs = 5 })
	node := c.start("n1") // The test is its leader.
	ask := func(command any, data string) (any, error) {
		answer := make(chan raft.RPCResponse, 1)
		node.commitNotices.inbox <- raft.RPC{Command: command, Reader: strings.NewReader(data), RespChan: answer}
		a := <-answer
		return a.Response, a.Error
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader:1")}
	store := func(from, to uint64) {
		t.Helper()
		request := &raft.AppendEntriesRequest{RPCHeader: header, Term: 3, PrevLogEntry: from - 1, LeaderCommitIndex: to}
		if from > 1 {
			request.PrevLogTerm = 3
		}
		for i := from; i <= to; i++ {
			request.Entries = append(request.Entries, &raft.Log{Index: i, Term: 3, Type: raft.LogCommand, Data: []byte("add x")})
		}
		answer, err := ask(request, "")
		if err != nil || !answer.(*raft.AppendEntriesResponse).Success {
			t.Fatalf("entries %d to %d: %+v, %v", from, to, answer, err)
		}
		waittest.For(t, testTimeout, "they are applied", func() bool { return node.applied.index() == to })
	}
	install := func(index uint64) bool {
		answer, err := ask(&raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: 3, LastLogIndex: index, LastLogTerm: 3,
			Configuration: raft.EncodeConfiguration(raft.Configuration{}), Size: 5,
		}, "state")
		return err == nil && answer.(*raft.InstallSnapshotResponse).Success
	}
	snapshot := func() {
		t.Helper()
		if err := node.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
	}
	store(1, 10)
	snapshot()
	store(11, 20)
	for _, index := range []uint64{3, 10, 15} {
		if install(index) {
			t.Errorf("the snapshot at %d was taken", index)
		}
		if last, err := node.storage.LastStored(); last != 20 || err != nil || node.raft.LastIndex() != 20 {
			t.Fatalf("after the snapshot at %d the log ends at %d, Raft's at %d, err %v", index, last, node.raft.LastIndex(), err)
		}
	}
	snapshot()
	if !install(20) {
		t.Error("the snapshot of just what the node has was refused")
	}
	node.kill()
	node = c.start("n1")
	store(21, 22)
	if count := node.machine.count("x"); count != 22 {
		t.Errorf("%d of 22 commands are in the state", count)
	}
}

func TestOutgoingSnapshotEndsBeforeTheStateIsSwapped(t *testing.T) {
	dir, sm := t.TempDir(), testMachine(t)
	s, _ := testStorage(t, dir, sm)
	_ = s.StoreLogs(entries(1, 5, 1))
	if _, err := sm.Apply([]Entry{{5, 1, []byte("add x")}}); err != nil {
		t.Fatal(err)
	}
	store := testSnapshots(s, dir, sm)
	if _, _, err := store.Open("1-5"); err == nil {
		t.Fatal("opened what is not there")
	}
	if err := store.keep((&logstore.Record{Index: 5, Term: 1}).Meta()); err != nil {
		t.Fatal(err)
	}
	meta, stream, err := store.Open("1-5")
	if err != nil || meta.Index != 5 || s.Held.Load() != 1 {
		t.Fatalf("%+v, held %d, err %v", meta, s.Held.Load(), err)
	}
	if _, err := store.install(); err == nil {
		t.Fatal("installed nothing")
	}
	if s.Held.Load() != 0 {
		t.Fatal("the log is still held")
	}
	if err := stream.Close(); err != nil || s.Held.Load() != 0 {
		t.Fatalf("held %d, err %v", s.Held.Load(), err)
	}
}

// A snapshot that stops coming must not hold Raft's main loop for ever.
func TestStalledSnapshotIsGivenUp(t *testing.T) {
	dir, sm := t.TempDir(), testMachine(t)
	s, _ := testStorage(t, dir, sm)
	store := testSnapshots(s, dir, sm)
	stalled := make(chan struct{})
	store.stall, store.onStall = 10*time.Millisecond, func() { close(stalled) }
	sink, _ := store.Create(1, 9, 1, raft.Configuration{}, 1, nil)
	if _, err := sink.Write([]byte("st")); err != nil {
		t.Fatal(err)
	}
	<-stalled
	if err := sink.Cancel(); err != nil {
		t.Fatal(err)
	}
}
