package consensus

import (
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
)

const (
	// syncSamples is how many of the latest syncs count.
	syncSamples = 5
	// notableSync is the time from which a sync may matter to an election.
	notableSync = 50 * time.Millisecond
)

// syncTimes remembers how long the latest syncs of the log took. Safe for concurrent use.
type syncTimes struct {
	// slow is raised after each sync of notableSync or more.
	slow loop.Signal

	mu     sync.Mutex // guards both
	latest [syncSamples]time.Duration
	count  int
}

func newSyncTimes() *syncTimes { return &syncTimes{} }

func (s *syncTimes) add(took time.Duration) {
	s.mu.Lock()
	s.latest[s.count%syncSamples] = took
	s.count++
	s.mu.Unlock()
	if took >= notableSync {
		s.slow.Raise()
	}
}

// estimates returns the median of the latest syncs, and the second slowest, which follows a disk that turns slow sooner. A single
// stall shows in neither.
func (s *syncTimes) estimates() (median, cautious time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sorted := slices.Sorted(slices.Values(s.latest[:min(s.count, syncSamples)]))
	if len(sorted) < 2 {
		return 0, 0
	}
	return sorted[(len(sorted)-1)/2], sorted[len(sorted)-2]
}

// SyncTime returns how long a sync of this node's log has lately taken.
func (r *Replica) SyncTime() time.Duration {
	median, _ := r.storage.disk.syncs.estimates()
	return median
}
