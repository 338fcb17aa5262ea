package guard

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/proto"
)

// A node that can't start is compared with its cluster by its files. The functions need only Dir and GroupID in cfg.

// HasLostWrites reports whether Open would fail with ErrWritesLost. It changes nothing.
func HasLostWrites(cfg Config) (bool, error) {
	history, _, err := openHistory(&cfg)
	return err == nil && history.now.LostWrites, err
}

// LastCommitted returns the last entry that a stopped node knew to be committed. index and term are those of its state, or 0.
func LastCommitted(cfg Config, index, term uint64) *proto.LogPosition {
	if last := readCommitted(cfg.Dir); last.GetIndex() >= max(index, 1) {
		return last
	}
	last := &proto.LogPosition{Term: term, Index: index}
	if history, _, err := openHistory(&cfg); err == nil {
		last.TermBeganUnixNs = beganAt(history.now.Terms, term)
	}
	return last
}

// NoteLostWrites has Open fail with ErrWritesLost from now on.
func NoteLostWrites(cfg Config) error {
	history, _, err := openHistory(&cfg)
	if err != nil {
		return err
	}
	history.change(func(now *proto.RaftHistory) { now.LostWrites, now.Watermarks = true, nil })
	return history.save()
}

// HasLost reports whether this node's history lacks an entry that another node knows to be committed, and then reports that node as
// one with lost writes. This node must have caught up since it was told of the entry.
func (g *Guard) HasLost(id string, committed *proto.LogPosition) bool {
	now, _ := g.History()
	if comparePositions(g.Committed(), committed) >= 0 && !contradicts(now.Terms, committed) {
		return false
	}
	g.noteLost(raft.ServerID(id))
	return true
}

func (g *Guard) noteLost(id raft.ServerID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lostAt[id] = time.Now()
}
