package upgrade

import (
	"sync"
	"time"

	"github.com/atollregistry/atoll/metadata"
)

// StandbyLevels knows the levels of the standbys that ask this node. They are not in the state, which has no place for them below the
// level that is about to begin. The zero value is ready. Safe for concurrent use.
type StandbyLevels struct {
	mu sync.Mutex
	// seen has when a standby of each level has last asked.
	seen [metadata.NewestLevel + 1]time.Time
}

// Note takes the level of a standby that asks.
func (s *StandbyLevels) Note(level uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[min(level, metadata.NewestLevel)] = time.Now()
}

// Lowest returns that of the connected standbys; 0 for none.
func (s *StandbyLevels) Lowest() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for level, seen := range s.seen {
		if time.Since(seen) < metadata.StandbyAwayAfter {
			return uint32(level)
		}
	}
	return 0
}
