package consensus

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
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

// setSyncs is the number of syncs in a transaction of raft-boltdb.
const setSyncs = 2

// stableStore stores the term and the vote with checksums: a flipped bit could make a node vote twice.
//
// A vote is only its term, and the stored candidate is always nobody. So a node refuses every further request in the term of its last
// vote, which is always safe, and a candidate asks only once. That saves a transaction. It also keeps a second node from getting the
// same vote at the first one's address, which is all that the library records of a candidate.
type stableStore struct {
	disk *disk
	// newTerms counts the terms that this process has stored. changed is raised after each.
	newTerms atomic.Uint64
	changed  loop.Signal
	// storedAt is when this process last stored a term or a vote; nil for never.
	storedAt atomic.Pointer[time.Time]

	mu sync.Mutex // held during writes: the library may set the term on a heartbeat's goroutine
}

func newStableStore(d *disk) *stableStore { return &stableStore{disk: d} }

// forgetCandidate makes nobody the candidate on disk. A new log has none there, and earlier releases stored the real one.
func (s *stableStore) forgetCandidate() {
	if stored, _ := s.read([]byte(voteCandidateKey)); string(stored) != nobody {
		s.write([]byte(voteCandidateKey), []byte(nobody))
	}
}

// Set implements raft.StableStore. It returns nil or not at all.
func (s *stableStore) Set(key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if string(key) != voteCandidateKey {
		s.write(key, value)
	}
	return nil
}

// Get implements raft.StableStore. For a key never set, the error's text is notFound.
func (s *stableStore) Get(key []byte) ([]byte, error) { return s.read(key) }

// SetUint64 stores a number durably. It returns nil or not at all. A term that falls ends the node, which could otherwise vote
// twice in one term, or take entries from a deposed leader.
func (s *stableStore) SetUint64(key []byte, value uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch string(key) {
	case voteTermKey:
		s.forgetCandidate()
	case termKey:
		stored, err := s.GetUint64(key)
		switch {
		case err != nil && err.Error() != notFound:
			s.disk.life.fail(fmt.Errorf("read term: %w", err))
		case value < stored:
			s.disk.life.fail(fmt.Errorf("%w from %d to %d; its data is intact, so start it again", errTermFalls, stored, value))
		case value == stored:
			return nil
		}
		defer s.changed.Raise()
		s.newTerms.Add(1)
	}
	s.write(key, binary.BigEndian.AppendUint64(nil, value))
	s.storedAt.Store(new(time.Now()))
	return nil
}

// GetUint64 returns a number, with the errors of Get.
func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.read(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		s.disk.life.fail(fmt.Errorf("read %s: %w: it has %d bytes, not 8", key, ErrChecksum, len(value)))
	}
	return binary.BigEndian.Uint64(value), nil
}

// write stores a value durably, or does not return.
func (s *stableStore) write(key, value []byte) {
	defer s.disk.syncs.measure(setSyncs)()
	s.disk.write("write vote or term", func() error { return s.disk.Set(key, seal(key, value)) })
}

// read returns a stored value. It does not return if the value is damaged.
func (s *stableStore) read(key []byte) ([]byte, error) {
	value, err := s.disk.Get(key)
	if err != nil {
		return nil, err
	}
	if value, err = unseal(key, value); err != nil {
		s.disk.life.fail(fmt.Errorf("read %s: %w", key, err))
	}
	return value, nil
}
