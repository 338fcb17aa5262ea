package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// groupPatience is how long entries wait for the group before them. A healthy disk takes less.
	groupPatience = 25 * time.Millisecond
	// groupEnough is how many entries have to be in progress for others to wait. With fewer clients grouping gains
	// nothing: each would wait for the others.
	groupEnough = 4
	// groupLinger is how long a group waits at most for the writers that have just been answered.
	groupLinger = 10 * time.Millisecond
)

// groupCommit appends entries in groups: those that arrive while a group is in progress form the next one, of up to
// maxAppendEntries, which the library appends at once. Whatever its size, a group costs every node one write to the log and
// one transaction of the state. The library alone starts another group after each write to its log, and so makes several small
// ones, in different stages at a time.
//
// A push is one command after the other, so writers that are answered come back at once. If the next group left without them,
// writers would split into two halves that take turns, at twice the syncs. So it waits for them, but at most four times as long as
// the last group took.
type groupCommit struct {
	// append hands an entry to Raft. It blocks while Raft's queue is full.
	append func(data []byte, timeout time.Duration) raft.ApplyFuture
	// patience, linger and enough are the constants, except in tests.
	patience, linger time.Duration
	enough           int

	mu      sync.Mutex
	waiting []*pendingEntry
	// inProgress counts the entries that others wait for.
	inProgress int
	// expected is how many entries the next group waits for until lingering fires; 0 for none.
	expected  int
	lingering *time.Timer
}

// pendingEntry is an entry that is not in the log yet.
type pendingEntry struct {
	ctx  context.Context
	data []byte
	// answered is called once Raft has answered.
	answered func(raft.ApplyFuture)
}

// entryGroup are entries that go into the log together.
type entryGroup struct {
	entries []*pendingEntry
	// released is set once the next group need not wait for this one.
	released bool
}

func newGroupCommit(log *raft.Raft) *groupCommit {
	return &groupCommit{append: log.Apply, patience: groupPatience, linger: groupLinger, enough: groupEnough}
}

// add appends an entry with the next group.
func (g *groupCommit) add(e *pendingEntry) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, e)
	g.start()
}

// start starts the next group unless enough entries are in progress, or more are expected. g.mu is held.
func (g *groupCommit) start() {
	if g.inProgress >= g.enough || len(g.waiting) < max(1, g.expected) {
		return
	}
	if g.expected > 0 {
		g.expected = 0
		g.lingering.Stop()
	}
	next := min(len(g.waiting), maxAppendEntries)
	group := &entryGroup{entries: g.waiting[:next:next]}
	g.waiting, g.inProgress = g.waiting[next:], g.inProgress+next
	go g.run(group) // ends when Raft has answered; Raft never answers what is in its queue when it shuts down
}

// run appends a group and returns when Raft has answered for each entry.
func (g *groupCommit) run(group *entryGroup) {
	began := time.Now()
	impatience := time.AfterFunc(g.patience, func() { g.release(group, 0) })
	defer impatience.Stop()
	futures := make([]raft.ApplyFuture, len(group.entries))
	for i, e := range group.entries {
		if e.ctx.Err() != nil {
			futures[i] = abandoned{} // nobody waits for it
			continue
		}
		futures[i] = g.append(e.data, enqueueTimeout(e.ctx))
	}
	for _, future := range futures {
		_ = future.Error() // waits; answered asks for the error again
	}
	g.release(group, min(4*time.Since(began), g.linger)) // before a writer is back, and would count twice
	for i, future := range futures {
		group.entries[i].answered(future)
	}
}

// release lets the next group start, when all writers are there or after linger. Only the first call for a group counts.
func (g *groupCommit) release(group *entryGroup, linger time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if group.released {
		return
	}
	group.released = true
	if writers := g.inProgress + len(g.waiting); linger > 0 && writers > g.enough && g.expected == 0 {
		g.expected, g.lingering = min(writers, maxAppendEntries), time.AfterFunc(linger, g.expectNoMore)
	}
	g.inProgress -= len(group.entries)
	g.start()
}

func (g *groupCommit) expectNoMore() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expected = 0
	g.start()
}

// abandoned is the future of an entry that never reached Raft.
type abandoned struct{ raft.ApplyFuture }

// Error implements raft.Future.
func (abandoned) Error() error { return raft.ErrEnqueueTimeout }
