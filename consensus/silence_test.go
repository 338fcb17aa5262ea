package consensus

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/proto"
)

func TestElectionTurn(t *testing.T) {
	type voter struct {
		lastTerm, lastIndex uint64
		silence, wait       int64 // in milliseconds
		stands              bool
	}
	for name, voters := range map[string][]voter{
		"the longer log":          {{7, 11, 500, 600, true}, {7, 10, 500, 500, false}},
		"the newer log":           {{7, 9, 500, 600, true}, {6, 10, 500, 500, false}},
		"one of equal logs":       {{7, 10, 500, 500, false}, {7, 10, 500, 500, false}, {7, 10, 500, 600, true}},
		"it waits for the others": {{7, 11, 700, 1000, true}, {7, 10, 100, 900, false}},
		"nobody else answers":     {{7, 10, 500, 600, true}},
	} {
		var all []*proto.RaftStatsResponse
		for i, v := range voters {
			all = append(all, &proto.RaftStatsResponse{NodeId: fmt.Sprint(i), LastLogTerm: v.lastTerm, LastLogIndex: v.lastIndex, LastContactMs: v.silence})
		}
		for i, v := range voters {
			wait, stands := electionTurn(all[i], slices.Delete(slices.Clone(all), i, i+1), time.Second)
			if wait.Milliseconds() != v.wait || stands != v.stands {
				t.Errorf("%s: voter %d waits %s and stands: %v; want %+v", name, i, wait, stands, v)
			}
		}
	}
}

// The founder of a cluster leads without waiting for a timeout. This fails if a shorter timeout no longer wakes the library's follower.
func TestShorterTimeoutWakesAFollower(t *testing.T) { nettest.Run(t, testShorterTimeoutWakesAFollower) }

func testShorterTimeoutWakesAFollower(t *testing.T) {
	form(t, 1, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.ElectionTimeout = time.Hour, time.Hour }).leader()
}

// The library's own timers may be early by chance. So three of several must be on time.
func TestElectionBeginsAfterOneTimeout(t *testing.T) {
	nettest.Run(t, testElectionBeginsAfterOneTimeout)
}

func testElectionBeginsAfterOneTimeout(t *testing.T) {
	const timeout, onTime = 2 * time.Second, 2600 * time.Millisecond
	c := form(t, 3, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.ElectionTimeout = timeout, timeout })
	var took []time.Duration
	for punctual := 0; punctual < 3; {
		if len(took) == 12 {
			t.Fatalf("elections began %s after the leader's death, want less than %s", took, onTime)
		}
		c.insist(c.leader(), "add x")
		c.agree()
		leader, follower := c.leader(), c.followers()[0]
		term := leader.raft.CurrentTerm()
		leader.kill()
		began := time.Now()
		waittest.For(t, testTimeout, "an election begins", func() bool { return follower.raft.CurrentTerm() > term })
		if took = append(took, time.Since(began)); took[len(took)-1] < onTime {
			punctual++
		}
		c.start(leader.id)
	}
	t.Log(took)
}

// A node that was to take over, and lost to another one which then died, must not refuse all pre-votes for ever.
func TestCandidateForgetsASilentLeader(t *testing.T) {
	nettest.Run(t, testCandidateForgetsASilentLeader)
}

func testCandidateForgetsASilentLeader(t *testing.T) {
	c := form(t, 2, nil)
	dead, heir := c.leader(), c.followers()[0]
	dead.kill()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(dead.id), Addr: []byte(dead.address)}
	send := func(command any) {
		answer := make(chan raft.RPCResponse, 1)
		heir.commitNotices.inbox <- raft.RPC{RespChan: answer, Command: command}
		<-answer
	}
	waittest.For(t, testTimeout, "a candidate knows a leader", func() bool {
		send(&raft.TimeoutNowRequest{RPCHeader: header})
		send(&raft.AppendEntriesRequest{RPCHeader: header, Term: heir.raft.CurrentTerm()})
		return heir.raft.State() == raft.Candidate && heir.isLedBy(dead.id)
	})
	waittest.For(t, testTimeout, "it gives that leader up", func() bool { return !heir.isLedBy(dead.id) })
}
