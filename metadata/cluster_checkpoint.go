package metadata

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

func init() { declareCommand((*commandTx).checkpoint, commandKind{atStandby: true}) }

// checkpoint compares this node's state with the majority's, and notes the state's hash for the next comparison. There
// is nothing to compare at a node's first checkpoint, after it restored a snapshot, or if the node replays
// the entry of a checkpoint that its state already covers.
func (c *commandTx) checkpoint(command *proto.Checkpoint) error {
	if command.GetPreviousIndex() != 0 && len(command.GetPreviousHash()) != state.HashBytes {
		return invalid("hash of the previous checkpoint has %d bytes, not %d", len(command.GetPreviousHash()), state.HashBytes)
	}
	if command.GetPreviousIndex() != 0 && command.GetPreviousIndex() == c.At.CheckpointIndex &&
		!bytes.Equal(command.GetPreviousHash(), c.At.CheckpointHash.Bytes()) {
		return fmt.Errorf("%w: at log index %d this node has hash %x, the majority %x", ErrDiverged,
			c.At.CheckpointIndex, c.At.CheckpointHash.Bytes(), command.GetPreviousHash())
	}
	if err := c.correctClock(command.GetClockUnixMs()); err != nil {
		return err
	}
	if err := c.adoptOutages(command.GetOutages()); err != nil {
		return err
	}
	c.At.CheckpointIndex, c.At.CheckpointHash = c.At.LogIndex, c.At.Hash
	return nil
}

// CheckpointReport is one node's report on its newest checkpoint.
type CheckpointReport struct {
	// LogIndex of the checkpoint, 0 if the node has applied none.
	LogIndex uint64
	// Hash of the node's state there.
	Hash []byte
	// Clock is the node's current time; zero if it is unknown.
	Clock time.Time
	// Running is how long the node has run. With 0, the caller vouches for Clock.
	Running time.Duration
}

// Checkpoint has every node compare its state at its newest checkpoint with the majority's, and starts a new
// checkpoint. The leader calls it now and then with the reports of all nodes that answer, including its own; members
// is the number of all nodes.
func (s *Store) Checkpoint(ctx context.Context, members int, reports []CheckpointReport) error {
	previous := majorityReport(members, reports)
	checkpoint := &proto.Checkpoint{PreviousIndex: previous.LogIndex, PreviousHash: previous.Hash}
	var err error
	checkpoint.ClockUnixMs, err = s.correctedClock(members, reports)
	if err == nil {
		checkpoint.Outages, err = s.readLocal(func(v view) (Outages, error) { return v.outagesIn(state.LocalBucket) })
	}
	if err == nil {
		err = s.submit(ctx, checkpoint)
	}
	if err != nil {
		return fmt.Errorf("checkpoint state: %w", err)
	}
	return nil
}

// majorityReport returns the newest report that more than half of the members agree on. Without one nothing
// can be compared: if two nodes of two differ, nobody knows which is wrong, and stopping either would be a guess.
func majorityReport(members int, reports []CheckpointReport) (majority CheckpointReport) {
	for _, report := range reports {
		alike := 0
		for _, other := range reports {
			if other.LogIndex == report.LogIndex && bytes.Equal(other.Hash, report.Hash) {
				alike++
			}
		}
		if report.LogIndex > majority.LogIndex && len(report.Hash) == state.HashBytes && 2*alike > members {
			majority = report
		}
	}
	return majority
}
