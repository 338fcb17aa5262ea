package blobstore

import (
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore/link"
)

// Any k shards restore a stripe, so a reader need not wait for a slow holder: it can hedge, which is to ask for spare
// shards as well. But when the links or disks are full, all holders are slow alike, and hedging after a fixed timeout
// would add load just when there is too much. So a read is compared with what another holder would take now.
//
// The invariant is that a read which is moving is hedged only for a much faster holder, and within a budget for the
// whole node: readsPerHedge good reads pay for one hedge, and at most hedgeBurst are unpaid. A hedge does not cancel
// the slow read, so whichever shards come first are used.
//
//  1. groupFetch.startRead registers each read with begin and end. From a holder's last read and its running ones,
//     expect estimates how long it takes.
//  2. groupFetch.gather calls noteLate once in every Config.HedgeDelay, which is also the least time that a read gets.
//  3. deservesHedge looks for a spare shard to which the read loses (losesTo). Either the read has brought nothing in
//     the time that the spare's holder would take, or it is on course to take hedgeFactor times as long. A silent read
//     gets that factor too if its holder has finished others meanwhile, since it waits for a disk (timeToBeat).
//  4. allow charges the budget. The hedge is free if neither this read nor a later one that is running on the same
//     holder has brought anything, since no bytes travel twice then.
//  5. The read is marked as late, and groupFetch.startSpares asks for spares until k shards are here or on time. This
//     reader then avoids the late shard for doubtFor.
//
// A read that has stood still for Config.StallTimeout is late whatever the estimates and the budget say, and after
// Config.ReadTimeout it has failed. A read that fails, as when its holder crashes, is replaced at once and for free.
//
// Estimates and budget are in this node's memory, and the leader has no part in them. After a restart the budget is
// full, and a holder of which nothing is known counts as taking Config.HedgeDelay.

const (
	// hedgeFactor is how many times as long as another holder a read must take for that one to be asked as well.
	hedgeFactor = 4
	// readsPerHedge is how many good reads pay for a hedge, and hedgeBurst how many hedges may be unpaid.
	readsPerHedge = 20
	hedgeBurst    = 4
	// noiseBytes is how much a call moves although its holder sends no cells.
	noiseBytes = 1 << 10
)

// shardRead is one request for a run of cells.
type shardRead struct {
	node     string
	bytes    int
	started  time.Time
	progress link.Progress
}

// readPace is how a read is going.
type readPace struct {
	age time.Duration
	// projected is how long it will have taken in the end. For a silent read, which has brought nothing, it is the age.
	projected time.Duration
	silent    bool
}

func (r *shardRead) pace() readPace {
	age := time.Since(r.started)
	moved := r.progress.Moved()
	if moved < noiseBytes {
		return readPace{age: age, projected: age, silent: true}
	}
	return readPace{age: age, projected: time.Duration(float64(age) * max(1, float64(r.bytes)/float64(moved)))}
}

// losesTo reports whether a holder whose reads take so long would be much faster.
func (p readPace) losesTo(other time.Duration) bool {
	return p.age >= other && (p.silent || p.projected > hedgeFactor*other)
}

// hedges knows how fast the holders are, and keeps the budget for asking a second one. On full links all holders are slow
// alike, and a hedge would only add load. The zero value is ready, and it is safe for concurrent use.
type hedges struct {
	mu      sync.Mutex // guards what follows
	running map[*shardRead]struct{}
	// last has the last read of each node.
	last map[string]endedRead
	// delivered has the time of the last good one.
	delivered map[string]time.Time
	// debt is how many good reads it takes to pay for the hedges so far.
	debt int
}

type endedRead struct {
	at   time.Time
	took time.Duration
}

func (h *hedges) begin(node string, bytes int) *shardRead {
	read := &shardRead{node: node, bytes: bytes, started: time.Now()}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running == nil {
		h.running = map[*shardRead]struct{}{}
		h.last = map[string]endedRead{}
		h.delivered = map[string]time.Time{}
	}
	h.running[read] = struct{}{}
	return read
}

func (h *hedges) end(read *shardRead, good bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.running, read)
	h.last[read.node] = endedRead{at: time.Now(), took: time.Since(read.started)}
	if good {
		h.delivered[read.node] = time.Now()
		h.debt = max(0, h.debt-1)
	}
}

// expect returns how long a read from a node would take now; 0 if nothing is known.
func (h *hedges) expect(node string) (expected time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if last := h.last[node]; time.Since(last.at) < doubtFor {
		expected = last.took
	}
	for read := range h.running {
		if read.node == node {
			expected = max(expected, read.pace().projected)
		}
	}
	return expected
}

// timeToBeat returns the time that a read is compared with, before another node is asked. If it is silent while its holder answers
// others, it waits in a disk's queue, and the other node must be much faster.
func (h *hedges) timeToBeat(read *shardRead, other string) time.Duration {
	expected := h.expect(other)
	h.mu.Lock()
	defer h.mu.Unlock()
	if read.pace().silent && h.delivered[read.node].After(read.started) {
		return hedgeFactor * expected
	}
	return expected
}

// allow reports whether a read may be hedged. That is free if neither it nor a later read that is running on the same
// holder has brought anything, since no bytes travel twice then.
func (h *hedges) allow(read *shardRead) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	hangs := true
	for other := range h.running {
		hangs = hangs && (other.node != read.node || other.started.Before(read.started) || other.pace().silent)
	}
	if hangs {
		return true
	}
	if h.debt > (hedgeBurst-1)*readsPerHedge {
		return false
	}
	h.debt += readsPerHedge
	return true
}

// noteLate marks the reads that another holder should replace, and gives up those that have stood still for the read timeout. Their
// results may still come.
func (f *groupFetch) noteLate() {
	cfg := &f.store.cfg
	for number := range f.shards {
		shard := &f.shards[number]
		if shard.state != fetchRunning && shard.state != fetchLate {
			continue
		}
		shard.still += cfg.HedgeDelay
		if moved := shard.read.progress.Moved(); moved != shard.moved {
			shard.moved = moved
			shard.still = 0
		}
		switch {
		case shard.still > cfg.ReadTimeout:
			f.fail(number, errStalled)
		case shard.state == fetchRunning && (shard.still >= cfg.StallTimeout || f.deservesHedge(shard.read)):
			shard.state = fetchLate
			f.source.noteLate(number)
		}
	}
}

// deservesHedge reports whether a spare shard would be much faster than a read, and the budget allows asking for it. That shard then
// becomes the first spare.
func (f *groupFetch) deservesHedge(read *shardRead) bool {
	hedges := &f.store.hedges
	pace := read.pace()
	trusted := f.source.trusted()
	faster := slices.IndexFunc(f.spares, func(spare int) bool {
		if trusted[spare] >= trustDoubtful && !pace.silent {
			return false
		}
		return pace.losesTo(max(f.store.cfg.HedgeDelay, hedges.timeToBeat(read, f.source.holders[spare])))
	})
	if faster < 0 || !hedges.allow(read) {
		return false
	}
	f.spares = slices.Concat(f.spares[faster:faster+1], f.spares[:faster], f.spares[faster+1:])
	return true
}
