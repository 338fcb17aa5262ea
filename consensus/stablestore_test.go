package consensus

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/nettest"
)

// slowVotes counts the writes of terms and votes, and lets each take a time.
type slowVotes struct {
	diskLog
	writes atomic.Int32
	takes  atomic.Int64
	keys   sync.Map
}

func (s *slowVotes) wrap(d diskLog) diskLog {
	s.diskLog = d
	return s
}

func (s *slowVotes) Set(key, value []byte) error {
	s.writes.Add(1)
	s.keys.Store(string(key), nil)
	<-time.After(time.Duration(s.takes.Load()))
	return s.diskLog.Set(key, value)
}

// vote writes what the library does for a vote in a new term.
func vote(s *stableStore, term uint64, candidate string) {
	_ = s.SetUint64([]byte(termKey), term)
	_ = s.SetUint64([]byte(voteTermKey), term)
	_ = s.Set([]byte(voteCandidateKey), []byte(candidate))
}

func TestVoteTakesTwoTransactions(t *testing.T) {
	log := &slowVotes{}
	s, _ := testStorage(t, t.TempDir(), testMachine(t), log.wrap)
	s.stable.write([]byte(voteCandidateKey), []byte("n9")) // as 0.2.0 leaves it
	vote(s.stable, 6, "n1")
	before := log.writes.Load()
	vote(s.stable, 7, "n2")
	_ = s.stable.SetUint64([]byte(termKey), 7) // a candidate that becomes a follower
	if writes := log.writes.Load() - before; writes != 2 {
		t.Errorf("a vote took %d transactions", writes)
	}
	candidate, _ := s.stable.Get([]byte(voteCandidateKey))
	if term, _ := s.stable.GetUint64([]byte(voteTermKey)); term != 7 || string(candidate) != nobody {
		t.Errorf("the node has voted for %q in term %d", candidate, term)
	}
}

// The store knows the library's keys by name. This fails if the library changes them.
func TestLibraryUsesTheKnownKeys(t *testing.T) { nettest.Run(t, testLibraryUsesTheKnownKeys) }

func testLibraryUsesTheKnownKeys(t *testing.T) {
	log := &slowVotes{}
	leader := form(t, 1, func(cfg *Config) { cfg.wrapLog = log.wrap }).leader()
	term, _ := leader.storage.stable.GetUint64([]byte(termKey))
	voted, _ := leader.storage.stable.GetUint64([]byte(voteTermKey))
	if term != leader.raft.CurrentTerm() || voted != term {
		t.Errorf("term %d with a vote in term %d", term, voted)
	}
	for key := range log.keys.Range {
		if key != termKey && key != voteTermKey && key != voteCandidateKey {
			t.Errorf("the library has written the unknown key %q", key)
		}
	}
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
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte("one address")},
			Term:      term, LastLogTerm: term - 1, LeadershipTransfer: true,
		}}
		if granted := (<-answer).Response.(*raft.RequestVoteResponse).Granted; granted != (i == 0) {
			t.Errorf("request %d in one term: granted: %v", i+1, granted)
		}
	}
}

func TestStoredTermNeverFalls(t *testing.T) {
	s, life := testStorage(t, t.TempDir(), testMachine(t), nil)
	_ = s.stable.SetUint64([]byte(termKey), 5)
	isolated(func() { _ = s.stable.SetUint64([]byte(termKey), 4) })
	if term, _ := s.stable.GetUint64([]byte(termKey)); term != 5 || !errors.Is(life.failure(), errTermFalls) {
		t.Errorf("term %d, failure %v", term, life.failure())
	}
}
