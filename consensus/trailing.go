package consensus

import (
	"context"
	"math"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// entryOverheadBytes is about what raft-boltdb stores for an entry besides its data.
const entryOverheadBytes = 100

// measureRest is how many times as long as it has worked the measuring of entries rests. After a start, it reads the whole log.
const measureRest = 9

// logTail has the sizes of the newest applied entries, oldest first.
type logTail struct {
	sizes []uint32
	bytes uint64
}

// add appends an entry, and forgets the older ones that exceed the budget.
func (t *logTail) add(size uint32, budget uint64) {
	t.sizes = append(t.sizes, size)
	t.bytes += uint64(size)
	for t.bytes > budget {
		t.bytes -= uint64(t.sizes[0])
		t.sizes = t.sizes[1:]
	}
}

// entriesIn returns how many entries like these fit the budget.
func (t *logTail) entriesIn(budget uint64) uint64 {
	return uint64(len(t.sizes)) * budget / max(t.bytes, 1)
}

// adaptTrailingLogs translates Config.TrailingBytes for the library, which counts entries, until ctx ends.
func (r *Replica) adaptTrailingLogs(ctx context.Context) {
	if r.cfg.TrailingBytes == nil {
		return
	}
	r.setTrailingLogs(math.MaxUint64) // The log of the last run stays until it is measured.
	var tail logTail
	var next uint64
	for loop.Poll(ctx, r.cfg.SnapshotInterval) == nil {
		applied := r.applied.index()
		first, err := r.storage.FirstIndex()
		if err != nil || first == 0 || next > applied {
			continue
		}
		budget := r.cfg.TrailingBytes()
		pacer := loop.NewPacer(measureRest)
		for next = max(next, first); next <= applied && pacer.Rest(ctx) == nil; next++ {
			if size, err := r.storage.StoredBytes(next); err == nil { // It may have been deleted meanwhile.
				tail.add(uint32(size)+entryOverheadBytes, budget)
			}
		}
		r.setTrailingLogs(max(r.cfg.TrailingLogs, tail.entriesIn(budget)))
	}
}

func (r *Replica) setTrailingLogs(entries uint64) {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	reloadable := r.raft.ReloadableConfig()
	reloadable.TrailingLogs = entries
	if err := r.raft.ReloadConfig(reloadable); err != nil {
		r.log.Warn().Err(err).Msg("could not change how much of the log is kept")
	}
}
