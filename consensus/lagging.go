package consensus

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/proto"
)

const (
	// laggingPatience is how long a snapshot waits for the node that needs it. For an unreachable node the library would open
	// one again and again, and pause longer after each failure.
	laggingPatience = 2 * time.Minute
	// laggingInterval is the time between two questions to the nodes meanwhile.
	laggingInterval = 200 * time.Millisecond
)

// awaitLagging waits for an answer of a node that needs entries which the log no longer has. The library does not say which
// node a snapshot is for.
func (r *Replica) awaitLagging() {
	ticker := time.NewTicker(laggingInterval)
	defer ticker.Stop()
	for deadline := time.Now().Add(laggingPatience); r.IsLeader() && time.Now().Before(deadline); {
		if r.hasLagging() {
			return
		}
		select {
		case <-ticker.C:
		case <-r.life.Over:
			return
		}
	}
}

// holdLogFor keeps the log's front while a node catches up after a snapshot. The log may have grown far beyond its bound during the
// transfer, and cutting it now would call for the next one. The hold ends if the node stops gaining on this one.
func (r *Replica) holdLogFor(server raft.Server, term uint64) {
	r.storage.Held.Add(1)
	go func() { // ends with the term or the replica at the latest
		defer r.storage.Held.Add(-1)
		least, gained := uint64(math.MaxUint64), time.Now()
		for least > r.cfg.TrailingLogs && r.leads(term) && time.Since(gained) < stallTimeouts*r.cfg.NetworkTimeout {
			if !r.sleep(context.Background(), laggingInterval) {
				return
			}
			if lag := r.lagOf(server); lag < least {
				least, gained = lag, time.Now()
			}
		}
	}()
}

// lagOf returns how many entries of this node's log another node lacks; all if it does not answer.
func (r *Replica) lagOf(server raft.Server) uint64 {
	last := r.raft.LastIndex()
	ctx, cancel := context.WithTimeout(r.life.Context, probeTimeout)
	defer cancel()
	stats := r.askStats(ctx, []raft.Server{server})[server.ID]
	return last - min(last, stats.GetLastLogIndex())
}

func (r *Replica) hasLagging() bool {
	first, err := r.storage.FirstIndex()
	if err != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(r.life.Context, probeTimeout)
	defer cancel()
	isSelf := func(s raft.Server) bool { return string(s.ID) == r.cfg.NodeID }
	others := slices.DeleteFunc(slices.Clone(r.servers()), isSelf)
	recorded := uint64(0)
	if record := r.storage.Record(); record != nil {
		recorded = record.Index
	}
	stats := r.askStats(ctx, others)
	for id, s := range stats {
		// After a call has failed, the library sends the snapshot again even if the node has installed it.
		if _, failed := r.failedInstalls.Load(id); failed || isLagging(s, first, recorded) {
			return true
		}
	}
	// If all of them answer, one of them needs the snapshot, even if its stats don't show it.
	return len(stats) == len(others)
}

// isLagging reports whether a node may need a snapshot, given the first log index of this node's log and the one in the
// snapshot record. It does if its log ends, or diverged, before the first entry that the leader can send. With that entry the
// leader sends the term of the one before, which it knows from the log or, for the recorded log index, from the record.
func isLagging(s *proto.RaftStatsResponse, first, recorded uint64) bool {
	needed := first
	if first <= 1 || first == recorded+1 {
		needed = max(first, 1) - 1
	}
	return min(s.LastLogIndex, s.AppliedIndex) < needed
}
