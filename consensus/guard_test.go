package consensus

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/internal/guard"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/proto"
)

// backUp copies the folder of a node that is killed meanwhile. The function that it returns puts the copy back.
func (c *cluster) backUp(id string) (restore func()) {
	c.t.Helper()
	folder, copied := filepath.Join(c.dir, id), c.t.TempDir()
	c.nodes[id].kill()
	if err := os.CopyFS(copied, os.DirFS(folder)); err != nil {
		c.t.Fatal(err)
	}
	c.start(id)
	return func() {
		c.t.Helper()
		c.nodes[id].kill()
		if err := errors.Join(os.RemoveAll(folder), os.CopyFS(folder, os.DirFS(copied))); err != nil {
			c.t.Fatal(err)
		}
	}
}

// write commits a command, and waits until all running nodes have it and have saved that the others do.
func (c *cluster) write(command string) {
	c.t.Helper()
	c.insist(c.leader(), command)
	c.agree()
	waittest.For(c.t, testTimeout, "all nodes have saved what the others have", func() bool {
		for _, node := range c.nodes {
			_, saved := node.guard.History()
			for _, other := range c.nodes {
				if other == node || node.stop == nil || other.stop == nil {
					continue
				}
				now, _ := other.guard.History()
				isCurrent := func(mark *proto.Watermark) bool {
					return mark.NodeId == other.id && mark.Start == now.Start && mark.Committed.GetIndex() == other.guard.Committed().Index
				}
				if !slices.ContainsFunc(saved.Watermarks, isCurrent) {
					return false
				}
			}
		}
		return true
	})
}

// awaitSound waits until all running nodes count again, and checks that they have the commands.
func (c *cluster) awaitSound(commands ...string) {
	c.t.Helper()
	c.insist(c.leader(), "afterwards")
	for _, node := range c.nodes {
		if err := node.failure(); err != nil {
			c.t.Fatalf("node %s: %v", node.id, err)
		}
		waittest.For(c.t, testTimeout, node.id+" has caught up", func() bool { return node.stop == nil || !node.RolledBack() })
	}
	state := c.agree()
	for _, command := range commands {
		if !strings.Contains(state, " "+command+"\n") {
			c.t.Errorf("%q is lost; the state is\n%s", command, state)
		}
	}
}

// mustStayLeaderless fails if a node can read within the time of several elections.
func (n *testNode) mustStayLeaderless(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*n.cfg.ElectionTimeout)
	defer cancel()
	if err := n.ReadIndex(ctx); err == nil {
		t.Fatalf("%s has a leader, and this state:\n%s", n.id, n.machine.dump())
	}
}

// restoredPair leaves n1, which alone has the command "acknowledged", stopped. n2 runs on an older copy, and n3 knows that.
func restoredPair(t *testing.T, configure func(*Config)) *cluster {
	t.Helper()
	c := form(t, 3, configure)
	restore := c.backUp("n2")
	c.write("known to all")
	c.nodes["n3"].kill()
	c.write("acknowledged")
	c.nodes["n1"].kill()
	restore()
	c.start("n2")
	c.start("n3")
	waittest.For(t, testTimeout, "n2 notices", c.nodes["n2"].RolledBack)
	return c
}

func TestRestoredNodeVotesOnlyWhenItHasCaughtUp(t *testing.T) {
	nettest.Run(t, testRestoredNodeVotesOnlyWhenItHasCaughtUp)
}

func testRestoredNodeVotesOnlyWhenItHasCaughtUp(t *testing.T) {
	var caughtUp atomic.Int32
	c := restoredPair(t, func(cfg *Config) { cfg.CaughtUp = func() { caughtUp.Add(1) } })
	c.nodes["n3"].mustStayLeaderless(t)
	if m := c.nodes["n3"].Status().Members; !m[0].Silent || m[1].Silent || !m[1].RolledBack || m[2].RolledBack {
		t.Errorf("n3 sees %+v", m)
	}
	c.start("n1")
	c.awaitSound("known to all", "acknowledged")
	if n := caughtUp.Load(); n != 1 {
		t.Errorf("CaughtUp was called %d times", n)
	}
	c.nodes["n1"].kill()
	c.awaitSound("acknowledged")
}

func TestContinueWithoutAVoterThatIsGone(t *testing.T) {
	nettest.Run(t, testContinueWithoutAVoterThatIsGone)
}

func testContinueWithoutAVoterThatIsGone(t *testing.T) {
	c := restoredPair(t, nil)
	if err := c.nodes["n3"].ContinueWithout(c.ctx(), []string{"n2"}); !errors.Is(err, ErrNoQuorum) {
		t.Fatalf("without a node that answers, while another is silent: %v", err)
	}
	if err := c.nodes["n2"].ContinueWithout(c.ctx(), []string{"n1"}); err != nil {
		t.Fatal(err)
	}
	c.awaitSound("known to all")
	// It was not gone after all.
	c.mustKeepLostWrites("n1", "acknowledged")
}

// The guard must not keep a cluster down when all voters answer.
func TestMostCompleteLogWinsWhenAllAnswer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		nodes    int
		restored []string
	}{
		"one of two":    {2, []string{"n1"}},
		"two of three":  {3, []string{"n1", "n3"}},
		"three of five": {5, []string{"n1", "n2", "n4"}},
	} {
		nettest.Subtest(t, name, func(t *testing.T) {
			c := form(t, test.nodes, nil)
			var restores []func()
			for _, id := range test.restored {
				restores = append(restores, c.backUp(id))
			}
			c.write("acknowledged")
			for _, restore := range restores {
				restore()
			}
			for _, id := range test.restored {
				c.start(id)
			}
			c.awaitSound("acknowledged")
		})
	}
}

// Each copy knows more of the earlier ones than they do. The last one has the most.
func TestAllNodesRestoredToDifferentTimes(t *testing.T) {
	nettest.Run(t, testAllNodesRestoredToDifferentTimes)
}

func testAllNodesRestoredToDifferentTimes(t *testing.T) {
	c := form(t, 3, nil)
	var restores []func()
	for _, id := range c.ids() {
		c.write("before the copy of " + id)
		restores = append(restores, c.backUp(id))
	}
	c.write("after all copies")
	for _, restore := range restores {
		restore()
	}
	for _, id := range c.ids() {
		c.start(id)
	}
	c.awaitSound("before the copy of n3")
}

// n1 has the highest term, from failed elections, and the shortest log. The others were restored, and have gone on unnoticed.
func TestBestLogWinsFromALowerTerm(t *testing.T) { nettest.Run(t, testBestLogWinsFromALowerTerm) }

func testBestLogWinsFromALowerTerm(t *testing.T) {
	c := form(t, 3, nil)
	c.write("known to all")
	c.nodes["n2"].kill()
	c.nodes["n3"].kill()
	n1 := c.nodes["n1"]
	if err := n1.storage.Stable.SetTerm(n1.raft.CurrentTerm() + 9); err != nil {
		t.Fatal(err)
	}
	n1.kill()
	history, _ := n1.guard.History()
	history = pb.CloneOf(history)
	history.Watermarks = []*proto.Watermark{{NodeId: "n2", Start: 9}, {NodeId: "n3", Start: 9}}
	body, err := pb.Marshal(history)
	content := logstore.Seal([]byte(guard.HistoryFile), body)
	if err := errors.Join(err, os.WriteFile(filepath.Join(n1.cfg.Dir, guard.HistoryFile), content, 0o600)); err != nil {
		t.Fatal(err)
	}
	c.start("n2")
	c.start("n3")
	c.insist(c.leader(), "acknowledged")
	c.start("n1")
	waittest.For(t, testTimeout, "n2 and n3 have been through a rollback", func() bool {
		n2, _ := c.nodes["n2"].guard.History()
		n3, _ := c.nodes["n3"].guard.History()
		return n2.Generation > 0 && n3.Generation > 0
	})
	c.awaitSound("acknowledged")
}

func TestCrashesAreNoRollbacks(t *testing.T) { nettest.Run(t, testCrashesAreNoRollbacks) }

func testCrashesAreNoRollbacks(t *testing.T) {
	c := form(t, 3, nil)
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 6 {
		c.insist(c.leader(), fmt.Sprint("round ", round))
		order := c.ids()
		random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		killed := order[:1+round%3]
		for _, id := range killed {
			c.nodes[id].kill()
		}
		for range 3 { // often without a quorum
			c.start(killed[0]).kill()
		}
		for _, id := range killed {
			// After a power failure, the file that is never synced may be gone.
			if err := os.RemoveAll(filepath.Join(c.dir, id, "raft", committedFile)); err != nil {
				t.Fatal(err)
			}
			c.start(id)
		}
	}
	c.write("last")
	for _, node := range c.nodes {
		if now, _ := node.guard.History(); now.Generation != 0 || node.guard.CheckSound() != nil || node.failure() != nil {
			t.Errorf("%s has failed with %v, or was taken for rolled back: %v", node.id, node.failure(), now)
		}
	}
}

// mustKeepLostWrites starts a node that has a command which the cluster lacks, and checks that it stops with it.
func (c *cluster) mustKeepLostWrites(id, command string) {
	c.t.Helper()
	node := c.start(id)
	waittest.For(c.t, testTimeout, "the leader hears of the lost writes", func() bool {
		for _, member := range c.leader().Status().Members {
			if member.ID == id {
				return member.LostWrites
			}
		}
		return false
	})
	waittest.For(c.t, testTimeout, id+" stops", func() bool { return node.failure() != nil })
	if err := node.failure(); !errors.Is(err, ErrWritesLost) {
		c.t.Fatalf("%s has stopped with %v", id, err)
	}
	if _, err := node.storage.StoredBytes(node.guard.Committed().Index); err != nil || !strings.HasSuffix(node.machine.dump(), " "+command+"\n") {
		c.t.Errorf("%s has lost its last entry (%v), or its state has changed:\n%s", id, err, node.machine.dump())
	}
	node.kill()
	if _, err := c.open(id); !errors.Is(err, ErrWritesLost) {
		c.t.Errorf("%s starts again with %v", id, err)
	}
	c.insist(c.leader(), "the others go on")
}

// loseWrites restores n2 and n3 to the same time while n1 is away, so nobody can notice. Only n1 has the command "acknowledged" then.
// The lost history has so many elections, and the new one so many writes.
func (c *cluster) loseWrites(elections, writes int) {
	c.t.Helper()
	c.write("known to all")
	c.nodes["n3"].kill()
	restores := []func(){c.backUp("n2")}
	c.nodes["n2"].kill()
	restores = append(restores, c.backUp("n3"))
	c.start("n2")
	for range elections {
		waittest.For(c.t, testTimeout, "another leader", func() bool { return c.leader().TransferLeadership(c.ctx()) == nil })
	}
	for range 4 {
		c.insist(c.leader(), "acknowledged")
	}
	c.write("acknowledged")
	c.nodes["n1"].kill()
	for _, restore := range restores {
		restore()
	}
	c.start("n2")
	c.start("n3")
	for range writes {
		c.insist(c.leader(), "of the new history")
	}
	c.awaitSound("known to all")
}

func TestNodeWithLostWritesStopsAndKeepsThem(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		// elections is how many terms the lost history has, and writes how many commands the new one gets.
		elections, writes int
	}{
		"the new log is shorter":          {0, 0},
		"the new log is truncated":        {0, 60},
		"both have used the same term":    {1, 20},
		"the lost history has more terms": {4, 1},
	} {
		nettest.Subtest(t, name, func(t *testing.T) {
			c := form(t, 3, func(cfg *Config) {
				if test.writes > 50 {
					cfg.SnapshotInterval, cfg.SnapshotThreshold, cfg.TrailingLogs = 20*time.Millisecond, 10, 5
				}
			})
			c.loseWrites(test.elections, test.writes)
			c.mustKeepLostWrites("n1", "acknowledged")
		})
	}
}

func TestNodeWithLostWritesLeavesTheOthersTheirLeader(t *testing.T) {
	t.Parallel()
	for firewall, blocks := range map[string]struct{ in, out bool }{
		"no firewall": {}, "it can't be called": {in: true}, "it can't call": {out: true},
	} {
		for history, terms := range map[string]struct{ lost, since int }{
			"the same term": {0, 0}, "a later term": {4, 0}, "an earlier term": {0, 4},
		} {
			nettest.Subtest(t, firewall+", "+history, func(t *testing.T) {
				c := form(t, 3, nil)
				c.loseWrites(terms.lost, 1)
				for range terms.since {
					waittest.For(t, testTimeout, "another leader", func() bool { return c.leader().TransferLeadership(c.ctx()) == nil })
				}
				c.write("of the new history")
				leader, address := c.leader(), c.nodes["n1"].address
				term := leader.raft.CurrentTerm()
				var refused atomic.Bool
				c.network.firewall.Store(new(func(from, to string) bool {
					refuses := blocks.in && to == address || blocks.out && from == "n1"
					refused.CompareAndSwap(false, refuses)
					return refuses
				}))
				c.mustKeepLostWrites("n1", "acknowledged")
				if refused.Load() != (blocks.in || blocks.out) {
					t.Error("the firewall has refused nothing")
				}
				if !leader.leads(term) {
					t.Errorf("%s led term %d, and now %s leads term %d", leader.id, term, c.leader().id, leader.raft.CurrentTerm())
				}
				for _, id := range []string{"n2", "n3"} {
					if now, _ := c.nodes[id].guard.History(); now.Generation != 0 || now.NextGeneration != 0 {
						t.Errorf("%s has stopped counting for a quorum", id)
					}
				}
			})
		}
	}
}

// A machine that is reset to a snapshot with its memory runs the same process, which then has less than it has reported.
func TestProcessThatHasForgottenRestarts(t *testing.T) {
	nettest.Run(t, testProcessThatHasForgottenRestarts)
}

func testProcessThatHasForgottenRestarts(t *testing.T) {
	c := form(t, 3, nil)
	c.write("acknowledged")
	node := c.followers()[0]
	answer := node.guard.Answer(&proto.CompareHistoryRequest{})
	mark := pb.CloneOf(answer.Own)
	mark.Committed.Index += 100
	node.guard.Answer(&proto.CompareHistoryRequest{CallerId: c.leader().id, Watermarks: []*proto.Watermark{mark}})
	node.guard.Answer(&proto.CompareHistoryRequest{Process: answer.Process, Clearance: &proto.Clearance{MayVote: true}})
	if err := node.guard.CheckTerm(node.raft.CurrentTerm()); err == nil {
		t.Error("the process may lead or follow while it saves its history")
	}
	node.mustFail(t, nil)
	if err := node.failure(); !strings.Contains(err.Error(), "rolled back while it ran") {
		t.Errorf("the node has stopped with %v", err)
	}
	node.kill()
	c.start(node.id)
	c.awaitSound("acknowledged")
	if now, _ := c.nodes[node.id].guard.History(); now.Generation != 1 {
		t.Errorf("the node has not gone through a rollback: %v", now)
	}
}

func TestDamagedHistoryIsReplaced(t *testing.T) { nettest.Run(t, testDamagedHistoryIsReplaced) }

func testDamagedHistoryIsReplaced(t *testing.T) {
	c := form(t, 3, nil)
	c.write("acknowledged")
	c.nodes["n2"].kill()
	filetest.Write(t, filepath.Join(c.dir, "n2", "raft", guard.HistoryFile), "damaged")
	c.start("n2")
	c.awaitSound("acknowledged")
}

// While a node of an earlier release may be a member, nothing is asked of it, and no file is added.
func TestGuardWaitsForAllMembers(t *testing.T) { nettest.Run(t, testGuardWaitsForAllMembers) }

func testGuardWaitsForAllMembers(t *testing.T) {
	var on atomic.Bool
	c := form(t, 3, func(cfg *Config) { cfg.GuardRollbacks = on.Load })
	c.insist(c.leader(), "before")
	c.agree()
	for _, file := range []string{guard.HistoryFile, committedFile} {
		if found, _ := filepath.Glob(filepath.Join(c.dir, "*", "raft", file)); len(found) > 0 {
			t.Errorf("there are %s", found)
		}
	}
	on.Store(true)
	c.write("after")
	c.awaitSound("before", "after")
}
