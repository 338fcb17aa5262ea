package consensus

import "github.com/atollregistry/atoll/consensus/internal/guard"

// What a rescue needs of a node that has stopped with ErrWritesLost.

// HasLostWrites reports whether Open would fail with ErrWritesLost. It changes nothing, and needs only Dir and GroupID in cfg.
func HasLostWrites(cfg Config) (bool, error) {
	return guard.HasLostWrites(guard.Config{Dir: cfg.Dir, GroupID: cfg.GroupID, Logger: cfg.Logger})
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
