package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// Raft's keys for its term and the two parts of a vote (raft.go, keyCurrentTerm, keyLastVoteTerm and keyLastVoteCand).
const (
	termKey          = "CurrentTerm"
	voteTermKey      = "LastVoteTerm"
	voteCandidateKey = "LastVoteCand"
)

// nobody is a candidate that no node can be.
const nobody = "\x00"

// notFound is the text of the error for a key that was never set. Raft compares the text.
const notFound = "not found"

// errTermFalls ends a node whose term would fall, which a heartbeat that races with an election can cause.
var errTermFalls = errors.New("the Raft library was about to lower this node's term")

// SetSyncs is the number of syncs in a transaction of raft-boltdb.
const SetSyncs = 2

// StableStore stores the term and the vote with checksums: a flipped bit could make a node vote twice.
//
// A vote is only its term, and the stored candidate is always nobody. So a node refuses every further request in the term of its last
// vote, which is always safe, and a candidate asks only once. That saves a transaction. It also keeps a second node from getting the
// same vote at the first one's address, which is all that the library records of a candidate.
type StableStore struct {
	disk *disk
	// NewTerms counts the terms that this process has stored. Changed is raised after each.
	NewTerms atomic.Uint64
	Changed  loop.Signal
	// StoredAt is when this process last stored a term or a vote; nil for never.
	StoredAt atomic.Pointer[time.Time]

	mu sync.Mutex // held during writes: the library may set the term on a heartbeat's goroutine
}

// ForgetCandidate makes nobody the candidate on disk. A new log has none there, and earlier releases stored the real one.
func (s *StableStore) ForgetCandidate() {
	if stored, _ := s.Get([]byte(voteCandidateKey)); string(stored) != nobody {
		s.write([]byte(voteCandidateKey), []byte(nobody))
	}
}

// Set implements raft.StableStore. It returns nil or not at all.
func (s *StableStore) Set(key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if string(key) != voteCandidateKey {
		s.write(key, value)
	}
	return nil
}

// SetUint64 stores a number durably. It returns nil or not at all. A term that falls ends the node, which could otherwise vote
// twice in one term, or take entries from a deposed leader.
func (s *StableStore) SetUint64(key []byte, value uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch string(key) {
	case voteTermKey:
		s.ForgetCandidate()
	case termKey:
		stored, err := s.Term()
		switch {
		case err != nil:
			s.disk.life.Fail(err)
		case value < stored:
			s.disk.life.Fail(fmt.Errorf("%w from %d to %d; its data is intact, so start it again", errTermFalls, stored, value))
		case value == stored:
			return nil
		}
		defer s.Changed.Raise()
		s.NewTerms.Add(1)
	}
	s.write(key, binary.BigEndian.AppendUint64(nil, value))
	s.StoredAt.Store(new(time.Now()))
	return nil
}

// GetUint64 returns a number, with the errors of Get.
func (s *StableStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		s.disk.life.Fail(fmt.Errorf("read %s: %w: it has %d bytes, not 8", key, ErrChecksum, len(value)))
	}
	return binary.BigEndian.Uint64(value), nil
}

// Term returns the stored term, 0 if there is none.
func (s *StableStore) Term() (uint64, error) {
	term, err := s.GetUint64([]byte(termKey))
	if err != nil && err.Error() != notFound {
		return 0, fmt.Errorf("read term: %w", err)
	}
	return term, nil
}

// SetTerm stores a term as the library does.
func (s *StableStore) SetTerm(term uint64) error { return s.SetUint64([]byte(termKey), term) }

// write stores a value durably, or does not return.
func (s *StableStore) write(key, value []byte) {
	defer s.disk.syncs.measure(SetSyncs)()
	s.disk.write("write vote or term", func() error { return s.disk.Set(key, Seal(key, value)) })
}

// Get implements raft.StableStore. For a key never set, the error's text is notFound. It does not return if the value is damaged.
func (s *StableStore) Get(key []byte) ([]byte, error) {
	value, err := s.disk.Get(key)
	if err != nil {
		return nil, err
	}
	if value, err = Unseal(key, value); err != nil {
		s.disk.life.Fail(fmt.Errorf("read %s: %w", key, err))
	}
	return value, nil
}
