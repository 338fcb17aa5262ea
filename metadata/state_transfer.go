package metadata

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/proto"
)

// A state is sent as the slices of a walk, each preceded by its length. The one with a position is the last.

// maxSliceBytes bounds a slice that is received.
const maxSliceBytes = 2 * maxBacklogBytes

var _ consensus.StateStreamer = (*Machine)(nil)

// SendState writes the whole state as it is when the call ends. It needs no room on the disk, and a slow receiver holds up nothing.
func (m *Machine) SendState(ctx context.Context, to io.Writer) error {
	w := m.beginWalk()
	defer w.end()
	err := w.run(ctx, func(slice *proto.StateSlice) error {
		_, err := protodelim.MarshalTo(to, slice)
		return err
	})
	if err != nil {
		return fmt.Errorf("send state: %w", err)
	}
	return nil
}

// ReceiveState builds a database from the output of SendState, beside the current one, and verifies it.
func (m *Machine) ReceiveState(from io.Reader) (consensus.ReceivedState, error) {
	received, err := newStateCopy(m.cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("receive state: %w", err)
	}
	received.checkRoom = m.cfg.CheckRoom
	if err := readSlices(bufio.NewReader(from), received.add); err != nil {
		received.Discard()
		return nil, fmt.Errorf("receive state: %w", err)
	}
	return receivedState{received, m}, nil
}

func readSlices(from *bufio.Reader, take func(*proto.StateSlice) error) error {
	decoder := protodelim.UnmarshalOptions{MaxSize: maxSliceBytes}
	for {
		slice := &proto.StateSlice{}
		if err := decoder.UnmarshalFrom(from, slice); err != nil {
			return fmt.Errorf("it is cut short; the sender's log says why: %w", err)
		}
		if err := take(slice); err != nil || len(slice.GetPosition()) > 0 {
			return err
		}
	}
}

// receivedState is a complete copy of another node's state.
type receivedState struct {
	*stateCopy
	machine *Machine
}

// Install implements consensus.ReceivedState.
func (r receivedState) Install() error {
	m := r.machine
	if applied, _ := m.Applied(); r.at.logIndex < applied {
		m.cfg.Logger.Info().Uint64("index", r.at.logIndex).Uint64("applied", applied).Msg("ignored a snapshot older than the state")
		return nil
	}
	departed := m.shardsMissingFrom(r.stateCopy)
	return m.replaceDatabase(func() error {
		if err := m.adopt(r.stateCopy); err != nil {
			return err
		}
		m.backlogs.fail(errStateReplaced)
		m.names.forget()
		if len(departed) > 0 {
			m.cfg.Replaced(departed)
		}
		defer m.moreChanges.Raise()
		return m.publish(nil)
	})
}
