package consensus

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// lullTimeouts is how long a repetition is held back at most, in Config.HeartbeatTimeouts.
const lullTimeouts = 10

// lull keeps an idle leader quiet. Besides its heartbeats, the library repeats its commit index to each follower after every
// Config.CommitTimeout, which is most of what idle nodes wake up for. A longer timeout would delay the news too. So only repetitions
// are held back, until the log grows. To Raft that is a slow network. Safe for concurrent use.
type lull struct {
	// patience bounds the wait.
	patience time.Duration
	closing  <-chan struct{}
	// last is the index of the entry that was last handed to the log.
	last atomic.Uint64
	// due is raised when the log grows, the leader changes, or a message fails: a follower that has restarted has forgotten what it was told.
	due *signal

	mu sync.Mutex // guards told
	// told is the last standstill that each follower has accepted, unless a message has failed since.
	told map[raft.ServerID]standstill
}

// standstill is a leader's term and commit index.
type standstill struct{ term, index uint64 }

func newLull(patience time.Duration, closing <-chan struct{}) *lull {
	return &lull{patience: patience, closing: closing, due: newSignal(), told: map[raft.ServerID]standstill{}}
}

// storing is called before entries are written, so that a held message travels while the disk works.
func (l *lull) storing(last uint64) {
	l.last.Store(last)
	l.due.raise()
}

// hold returns when the message is due.
func (l *lull) hold(to raft.ServerID, message *raft.AppendEntriesRequest) {
	due := l.due.wait()
	l.mu.Lock()
	told := l.told[to]
	l.mu.Unlock()
	if at, still := standstillOf(message); !still || at != told || at.index != l.last.Load() {
		return
	}
	select {
	case <-due:
	case <-l.closing:
	case <-time.After(l.patience):
	}
}

// sent records what came of a message.
func (l *lull) sent(to raft.ServerID, message *raft.AppendEntriesRequest, accepted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, still := standstillOf(message); !accepted {
		delete(l.told, to)
		l.due.raise()
	} else if still {
		l.told[to] = at
	}
}

// standstillOf reports whether a message only says that all earlier entries are committed. Heartbeats name no entry.
func standstillOf(m *raft.AppendEntriesRequest) (standstill, bool) {
	return standstill{m.Term, m.LeaderCommitIndex}, len(m.Entries) == 0 && m.PrevLogEntry > 0 && m.PrevLogEntry == m.LeaderCommitIndex
}
