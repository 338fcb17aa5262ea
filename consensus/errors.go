package consensus

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus/internal/guard"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
)

var (
	// ErrNoLeader means that no leader took the command within the time allowed.
	// It was definitely not appended and will never be applied.
	ErrNoLeader = errors.New("no leader")
	// ErrOutcomeUnknown means that the command may or may not be in the log. It
	// may still be applied after this error was returned. Only a command that is
	// safe to repeat may be proposed again.
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrNoQuorum means that no leader could prove within the time allowed that
	// it still leads, so that a linearizable read was not possible.
	ErrNoQuorum = errors.New("no quorum")
	// ErrBehind means that there is a leader with a quorum, but that this node has not applied within the time allowed what a
	// linearizable read must show.
	ErrBehind = errors.New("behind the cluster and catching up")
	// ErrNotLeader means that only the leader can do this and this node is not the leader. Nothing was done.
	ErrNotLeader = errors.New("not the leader")
	// ErrCommandRefused means that the leader did not append the command because the state machine would not accept it.
	ErrCommandRefused = errors.New("command refused")
	// ErrClosed means that the replica is closed or has failed.
	ErrClosed = errors.New("replica is closed")

	// ErrLogLost means that there is a state or a snapshot record, but not the
	// log that belongs to it. The node must not vote under its id again.
	ErrLogLost = logstore.ErrLogLost
	// ErrStateBehind means that entries which the state has not applied are no
	// longer in the log: the state was rolled back or lost.
	ErrStateBehind = logstore.ErrStateBehind
	// ErrStateAhead means that the log gave a new entry a log index that the
	// state has applied already: the log was rolled back.
	ErrStateAhead = errors.New("the state is ahead of the Raft log")
	// ErrWritesLost means that this node has committed entries which its cluster lacks, because other nodes were rolled back
	// unnoticed. Its log and state are unchanged, and it must not follow the cluster with them.
	ErrWritesLost = guard.ErrWritesLost
	// ErrChecksum means that what was read from disk is not what was written.
	ErrChecksum = logstore.ErrChecksum
	// ErrLogDiverged means that a snapshot replaced entries which this node had
	// in its log but the cluster never committed. The node's data is right, but
	// the process has to start again with it.
	ErrLogDiverged = errors.New("the Raft log was replaced; restart the node")
	// ErrLogWriteTimeout means that the disk did not take a write to the log
	// within Config.LogWriteTimeout.
	ErrLogWriteTimeout = logstore.ErrLogWriteTimeout
)

// toStatus maps errors of this package to gRPC codes, so that the caller can tell what certainly did not happen from what
// may have happened.
func toStatus(err error) error {
	switch {
	case err == nil:
		return nil
	// First, because it may wrap one of the errors below.
	case errors.Is(err, ErrOutcomeUnknown):
		return status.Error(codes.Aborted, err.Error())
	case errors.Is(err, ErrNotLeader), errors.Is(err, ErrNoLeader), errors.Is(err, ErrClosed):
		return status.Error(codes.FailedPrecondition, err.Error())
	case errors.Is(err, ErrCommandRefused):
		return status.Error(codes.InvalidArgument, err.Error())
	default:
		return status.Error(codes.Unavailable, err.Error())
	}
}

// fromStatus is the reverse of toStatus. After any other failure, such as a broken connection, the outcome is unknown.
func fromStatus(err error) error {
	switch status.Code(err) {
	case codes.OK:
		return nil
	case codes.FailedPrecondition:
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	case codes.InvalidArgument:
		return fmt.Errorf("%w: %w", ErrCommandRefused, err)
	default:
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
}
