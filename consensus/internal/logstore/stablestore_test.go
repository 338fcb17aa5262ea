package logstore

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// countedVotes counts the writes of terms and votes, and records their keys.
type countedVotes struct {
	Disk
	writes atomic.Int32
	keys   sync.Map
}

func (s *countedVotes) wrap(d Disk) Disk {
	s.Disk = d
	return s
}

func (s *countedVotes) Set(key, value []byte) error {
	s.writes.Add(1)
	s.keys.Store(string(key), nil)
	return s.Disk.Set(key, value)
}

// vote writes what the library does for a vote in a new term.
func vote(s *StableStore, term uint64, candidate string) {
	_ = s.SetUint64([]byte(termKey), term)
	_ = s.SetUint64([]byte(voteTermKey), term)
	_ = s.Set([]byte(voteCandidateKey), []byte(candidate))
}

func TestVoteTakesTwoTransactions(t *testing.T) {
	log := &countedVotes{}
	s, _ := testStorage(t, t.TempDir(), log.wrap)
	s.Stable.write([]byte(voteCandidateKey), []byte("n9")) // as 0.2.0 leaves it
	vote(s.Stable, 6, "n1")
	before := log.writes.Load()
	vote(s.Stable, 7, "n2")
	_ = s.Stable.SetUint64([]byte(termKey), 7) // a candidate that becomes a follower
	if writes := log.writes.Load() - before; writes != 2 {
		t.Errorf("a vote took %d transactions", writes)
	}
	candidate, _ := s.Stable.Get([]byte(voteCandidateKey))
	if term, _ := s.Stable.GetUint64([]byte(voteTermKey)); term != 7 || string(candidate) != nobody {
		t.Errorf("the node has voted for %q in term %d", candidate, term)
	}
}

// The store knows the library's keys by name. This fails if the library changes them.
func TestLibraryUsesTheKnownKeys(t *testing.T) { nettest.Run(t, testLibraryUsesTheKnownKeys) }

func testLibraryUsesTheKnownKeys(t *testing.T) {
	log := &countedVotes{}
	s, _ := testStorage(t, t.TempDir(), log.wrap)
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.LogOutput = "n1", io.Discard
	address, transport := raft.NewInmemTransport("")
	leader, err := raft.NewRaft(cfg, &raft.MockFSM{}, s, s.Stable, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = leader.Shutdown().Error() }()
	if err := leader.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: address}}}).Error(); err != nil {
		t.Fatal(err)
	}
	waittest.For(t, testTimeout, "the node leads", func() bool { return leader.State() == raft.Leader })
	term, _ := s.Stable.GetUint64([]byte(termKey))
	voted, _ := s.Stable.GetUint64([]byte(voteTermKey))
	if term != leader.CurrentTerm() || voted != term {
		t.Errorf("term %d with a vote in term %d", term, voted)
	}
	for key := range log.keys.Range {
		if key != termKey && key != voteTermKey && key != voteCandidateKey {
			t.Errorf("the library has written the unknown key %q", key)
		}
	}
}

func TestStoredTermNeverFalls(t *testing.T) {
	s, life := testStorage(t, t.TempDir(), nil)
	_ = s.Stable.SetUint64([]byte(termKey), 5)
	isolated(func() { _ = s.Stable.SetUint64([]byte(termKey), 4) })
	if term, _ := s.Stable.GetUint64([]byte(termKey)); term != 5 || !errors.Is(life.Failure(), errTermFalls) {
		t.Errorf("term %d, failure %v", term, life.Failure())
	}
}
