package metadata

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/metadata/internal/state"
)

// Sync makes durable what Applied covered when it was called. An error is final.
func (m *Machine) Sync() error { return m.db.Sync() }

// Verify reads the whole state and checks every record and the state hash, which takes time in proportion to its size.
// Error: ErrCorrupt.
func (m *Machine) Verify() error { return m.db.Verify(context.Background(), 0) }

// VerifyInBackground is like Verify, but leaves most of the time to other work.
func (m *Machine) VerifyInBackground(ctx context.Context) error {
	return m.db.Verify(ctx, state.BackgroundRest)
}

// Verified reports whether the whole state has passed a check since it was opened. Until then, records may be missing unnoticed.
func (m *Machine) Verified() bool { return m.db.Verified() }

// StateSize describes the state's file on one node.
type StateSize struct {
	FileBytes uint64
	// LiveBytes is about the size of a compacted copy, as of the last check. It is 0 before the first.
	LiveBytes uint64
	// CompactionDue says that the last check found more than half of the file unused, or much that is not packed yet.
	CompactionDue bool
}

// Size returns the size of this node's state, without reading it.
func (m *Machine) Size() StateSize { return StateSize(m.db.Size(m.Level())) }

// Compact replaces the state's file by a copy that has only live records, while the state is in use. Reads and writes wait only for
// the last commit and the rename. It calls checkRoom before it writes each few MiB, and gives up with its error.
func (m *Machine) Compact(ctx context.Context, checkRoom func() error) error {
	if err := m.db.Compact(ctx, checkRoom); err != nil {
		return fmt.Errorf("compact state: %w", err)
	}
	return nil
}
