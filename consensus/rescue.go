package consensus

import (
	"os"

	"github.com/atollregistry/atoll/consensus/internal/guard"
	"github.com/atollregistry/atoll/proto"
)

// How a stopped node finds that it has lost writes, and what their rescue needs.

func (c *Config) stoppedGuard() guard.Config {
	return guard.Config{Dir: c.Dir, GroupID: c.GroupID, Logger: c.Logger}
}

// HasLostWrites reports whether Open would fail with ErrWritesLost. It changes nothing, and needs only Dir and GroupID in cfg.
func HasLostWrites(cfg Config) (bool, error) { return guard.HasLostWrites(cfg.stoppedGuard()) }

// LastCommitted returns the last entry that a stopped node knew to be committed, without reading its log. index and term are those of
// its state, or 0 if that can't be read.
func LastCommitted(cfg Config, index, term uint64) *proto.LogPosition {
	return guard.LastCommitted(cfg.stoppedGuard(), index, term)
}

// HasLost reports whether the group has lost the LastCommitted of another node, which then counts as one with lost writes. This
// replica must have caught up since it was told of the entry.
func (r *Replica) HasLost(id string, committed *proto.LogPosition) bool {
	return r.guard.HasLost(id, committed)
}

// NoteLostWrites has Open fail with ErrWritesLost from now on.
func NoteLostWrites(cfg Config) error {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return err
	}
	return guard.NoteLostWrites(cfg.stoppedGuard())
}

// ApplyAll applies the whole log to the state, committed or not: a follower may not have heard that its last entries were
// acknowledged. The node must never run on this state again. Errors: ErrChecksum, and those of the disk and the state.
func (o *Offline) ApplyAll() error {
	return o.life.Try(func() error {
		_, lastOfLog, err := o.status()
		if err != nil {
			return err
		}
		return o.replay(lastOfLog)
	})
}
