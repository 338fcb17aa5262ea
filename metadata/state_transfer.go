package metadata

import (
	"context"
	"fmt"
	"io"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata/internal/state"
)

var _ consensus.StateStreamer = (*Machine)(nil)

// SendState writes the whole state as it is when the call ends. It needs no room on the disk, and a slow receiver holds up nothing.
func (m *Machine) SendState(ctx context.Context, to io.Writer) error {
	if err := m.db.Send(ctx, to); err != nil {
		return fmt.Errorf("send state: %w", err)
	}
	return nil
}

// ReceiveState builds a database from the output of SendState, beside the current one, and verifies it.
func (m *Machine) ReceiveState(from io.Reader) (consensus.ReceivedState, error) {
	received, err := m.db.Receive(from, state.CopyOptions{CheckRoom: m.cfg.CheckRoom})
	if err != nil {
		return nil, fmt.Errorf("receive state: %w", err)
	}
	return receivedState{received, m}, nil
}

// Snapshot returns a snapshot of the whole current state, its size in bytes, and the log index that it covers. It first
// copies the live records to a file, which closing the stream frees. SendState needs no such room.
func (m *Machine) Snapshot() (snapshot io.ReadCloser, size int64, logIndex uint64, err error) {
	live, err := m.db.CopyFrom(context.Background(), m.db, state.CopyOptions{})
	if err == nil {
		defer live.Discard()
		snapshot, size, err = live.Snapshot()
	}
	if err != nil {
		return nil, 0, 0, fmt.Errorf("take snapshot: %w", err)
	}
	return snapshot, size, live.LogIndex(), nil
}

// Restore replaces the state by a snapshot, as a backup has it. It checks every record before it replaces the old state with a
// single rename; after an error before that, the old state is intact and in use. A snapshot older than the current
// state is read to its end and dropped. Restore must not overlap with Apply.
func (m *Machine) Restore(snapshot io.Reader) error {
	received, err := m.db.ReceiveSnapshot(snapshot)
	if err == nil {
		defer received.Discard()
		err = receivedState{received, m}.Install()
	}
	if err != nil {
		return fmt.Errorf("restore state: %w", err)
	}
	return nil
}

// receivedState is a complete copy of another node's state.
type receivedState struct {
	*state.Copy
	machine *Machine
}

// Install implements consensus.ReceivedState.
func (r receivedState) Install() error {
	m := r.machine
	if applied, _ := m.Applied(); r.LogIndex() < applied {
		m.cfg.Logger.Info().Uint64("index", r.LogIndex()).Uint64("applied", applied).Msg("ignored a snapshot older than the state")
		return nil
	}
	departed := m.shardsMissingFrom(r.Copy)
	return m.db.Install(r.Copy, func(w state.Writer) error {
		m.names.forget()
		if len(departed) > 0 {
			m.cfg.Replaced(departed)
		}
		defer m.moreChanges.Raise()
		defer m.advanced.Raise()
		return m.publish(w, nil)
	})
}
