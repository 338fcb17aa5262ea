package logstore

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// syncSamples is how many of the latest syncs count.
	syncSamples = 5
	// notableSync is the time from which a sync may matter to an election.
	notableSync = 50 * time.Millisecond
	// stallTick is how often a process checks during a sync that it can run.
	stallTick = 20 * time.Millisecond
)

// SyncTime is how long a sync took, and for how much of that time the process waited for a processor.
type SyncTime struct{ took, stalled time.Duration }

// SyncTimes remembers how long the latest syncs of the log took. Safe for concurrent use.
type SyncTimes struct {
	// Slow is raised after each sync of notableSync or more.
	Slow loop.Signal

	mu     sync.Mutex // guards both
	latest [syncSamples]SyncTime
	count  int
}

// measure times a write with so many syncs, until end is called.
func (s *SyncTimes) measure(syncs time.Duration) (end func()) {
	began, watch := time.Now(), watchStalls()
	return func() {
		stalled := watch.stop()
		s.add(SyncTime{took: time.Since(began) / syncs, stalled: stalled / syncs})
	}
}

func (s *SyncTimes) add(one SyncTime) {
	s.mu.Lock()
	s.latest[s.count%syncSamples] = one
	s.count++
	s.mu.Unlock()
	if one.took >= notableSync {
		s.Slow.Raise()
	}
}

// Estimates returns the median of a part of the latest syncs, and the second longest, which follows a disk that turns slow sooner. A
// single slow sync shows in neither.
func (s *SyncTimes) Estimates(part func(SyncTime) time.Duration) (median, cautious time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count < 2 {
		return 0, 0
	}
	var parts []time.Duration
	for _, one := range s.latest[:min(s.count, syncSamples)] {
		parts = append(parts, part(one))
	}
	slices.Sort(parts)
	return parts[(len(parts)-1)/2], parts[len(parts)-2]
}

// Whole is all the time that the sync took.
func (t SyncTime) Whole() time.Duration { return t.took }

// ForDisk is the part that it waited for the disk.
func (t SyncTime) ForDisk() time.Duration { return t.took - t.stalled }

// ForProcessor is the part that it waited for a processor.
func (t SyncTime) ForProcessor() time.Duration { return t.stalled }

// stallWatch sums up by how much a repeated timer is late. A slow disk delays no timer. A limit on processor time, a busy machine and a
// paused one all do.
type stallWatch struct {
	mu    sync.Mutex  // guards what follows
	timer *time.Timer // nil after stop
	due   time.Time
	late  time.Duration
}

func watchStalls() *stallWatch {
	w := &stallWatch{due: time.Now().Add(stallTick)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(stallTick, w.tick)
	return w
}

func (w *stallWatch) tick() {
	runtime.Gosched() // Timers jump the queue in which a goroutine waits after its system call.
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer == nil {
		return
	}
	w.late += time.Since(w.due)
	w.due = time.Now().Add(stallTick)
	w.timer.Reset(stallTick)
}

// stop returns the sum.
func (w *stallWatch) stop() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.timer = nil
	return w.late + max(0, time.Since(w.due))
}
