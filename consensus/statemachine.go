package consensus

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/guard"
	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
)

// fsm adapts the StateMachine to Raft, which calls it on one goroutine.
type fsm struct {
	sm        StateMachine
	applied   *progress
	snapshots *snapshotStore
	logs      *logstore.Store
	life      *life.Life
	guard     *guard.Guard
	// closing is set once the state machine has returned ErrClosed.
	closing bool
}

var _ raft.BatchingFSM = (*fsm)(nil)

// outcome is the result of a proposed entry.
type outcome struct {
	result      []byte
	index, term uint64
	// skipped is set if the state had applied another entry with that log index.
	skipped bool
	// abandoned is set if the entry was not applied because the node is closing.
	abandoned bool
}

// ApplyBatch applies committed commands and configurations. Raft does not pass on its own no-ops, so the state's log index
// may be behind Raft's.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	if f.closing {
		return f.abandon(logs)
	}
	f.guard.NoteCommitted(logs)
	index, term := f.sm.Applied()
	entries := make([]Entry, len(logs))
	for i, log := range logs {
		entries[i] = Entry{Index: log.Index, Term: log.Term}
		if log.Type == raft.LogCommand {
			entries[i].Data = log.Data
		}
		// Terms never decrease along a log. So an entry to be skipped whose term is later than that of the last applied entry
		// was never applied.
		if log.Index <= index && log.Term > term {
			f.life.Fail(fmt.Errorf("apply log index %d of term %d: %w: the state is at log index %d of term %d", log.Index, log.Term, ErrStateAhead, index, term))
		}
	}
	first, last := entries[0], entries[len(entries)-1]
	results, err := f.sm.Apply(entries)
	if errors.Is(err, ErrClosed) {
		return f.abandon(logs)
	}
	if err == nil && len(results) != len(entries) {
		err = fmt.Errorf("%d results for %d entries", len(results), len(entries))
	}
	if err != nil {
		f.life.Fail(fmt.Errorf("apply log indexes %d to %d, term %d: %w", first.Index, last.Index, last.Term, err))
	}
	responses := make([]any, len(logs))
	for i, entry := range entries {
		responses[i] = outcome{result: results[i], index: entry.Index, term: entry.Term, skipped: entry.Index <= index}
	}
	f.applied.advance(last.Index)
	if last.Index > index {
		if err := f.snapshots.caughtUp(); err != nil {
			f.life.Fail(err)
		}
	}
	return responses
}

// abandon leaves entries, and all later ones, to the next start.
func (f *fsm) abandon(logs []*raft.Log) []any {
	f.closing = true
	return slices.Repeat([]any{outcome{abandoned: true}}, len(logs))
}

// Apply implements raft.FSM. Raft uses ApplyBatch.
func (f *fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.closing {
		return nil, ErrClosed // The snapshot would cover abandoned entries.
	}
	return takenSnapshot{}, nil
}

// Restore installs the snapshot received from the leader.
func (f *fsm) Restore(io.ReadCloser) error {
	r, err := f.snapshots.install()
	if err != nil || r == nil {
		return err
	}
	index, _ := f.sm.Applied()
	f.applied.advance(index)
	f.guard.NoteRestored()
	return f.dropLog(r)
}

// dropLog deletes the log that a snapshot replaced.
//
// Raft deletes it as well, but keeps the last log index in memory. If that entry was never committed and is not before the
// snapshot, the node would refuse all entries that the leader sends, and fetch the snapshot again and again
// (hashicorp/raft issue 697). Only a restart helps.
func (f *fsm) dropLog(r *logstore.Record) error {
	last, err := f.logs.LastStored()
	if err != nil {
		return fmt.Errorf("delete replaced log: %w", err)
	}
	var entry raft.Log
	if err := f.logs.Cache.GetLog(r.Index, &entry); err != nil {
		return fmt.Errorf("delete replaced log: %w", err)
	}
	if err := f.logs.Cache.DeleteRange(0, last); err != nil {
		return err
	}
	if last >= r.Index && entry.Term != r.Term {
		f.life.Fail(fmt.Errorf("%w: uncommitted entries up to log index %d gave way to a snapshot at %d", ErrLogDiverged, last, r.Index))
	}
	return nil
}
