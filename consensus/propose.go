package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/atollregistry/atoll/proto"
)

// maxCommandBytes bounds a command. One of 4 MiB takes 50 ms to append, and delays those behind it by as much.
const maxCommandBytes = 4 << 20

// Propose has the leader append the command, and returns the state machine's result and the command's log index. It works on any
// node: it forwards the command to the leader, and waits up to Config.ProposeTimeout for one. ErrNoLeader means that the
// command will never be applied, ErrOutcomeUnknown that it may have been or may still be. Propose does not retry a command
// whose outcome is unknown.
func (r *Replica) Propose(ctx context.Context, command []byte) (result []byte, logIndex uint64, err error) {
	if len(command) == 0 || len(command) > maxCommandBytes {
		return nil, 0, fmt.Errorf("propose command: %w: it has %d bytes; 1 to %d are allowed", ErrCommandRefused, len(command), maxCommandBytes)
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.ProposeTimeout)
	defer cancel()
	for {
		elected := r.election.Next() // Taken before the attempt, so that pause sees an election during it.
		result, logIndex, err = r.proposeOnce(ctx, command)
		if err == nil {
			return result, logIndex, nil
		}
		if !errors.Is(err, ErrNotLeader) {
			return nil, 0, fmt.Errorf("propose command: %w", err)
		}
		if ended := r.pause(ctx, elected); ended != nil {
			return nil, 0, fmt.Errorf("propose command: %w: %w (%w)", ErrNoLeader, ended, err)
		}
	}
}

// proposeOnce sends the command to the current leader. ErrNotLeader means that it was definitely not appended.
func (r *Replica) proposeOnce(ctx context.Context, command []byte) ([]byte, uint64, error) {
	if r.isOver() {
		return nil, 0, fmt.Errorf("%w: %w", ErrNotLeader, ErrClosed)
	}
	if r.IsLeader() {
		return r.proposeHere(ctx, command)
	}
	id, address := r.Leader()
	if id == "" || id == r.cfg.NodeID {
		return nil, 0, fmt.Errorf("%w: this node knows no leader", ErrNotLeader)
	}
	conn, err := r.network.Conn(address)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: connect to leader %s: %w", ErrNotLeader, id, err)
	}
	ctx, cancel := r.whileLedBy(ctx, id)
	defer cancel()
	var reached peer.Peer
	response, err := proto.NewConsensusClient(conn).Propose(ctx, &proto.ProposeRequest{Command: command}, grpc.Peer(&reached))
	if err == nil {
		return response.Result, response.Index, nil
	}
	// gRPC sets the peer of every call that got a connection; without one nothing was sent. Other implementations of Conn
	// don't promise that.
	if _, ok := conn.(*grpc.ClientConn); ok && reached.Addr == nil {
		return nil, 0, fmt.Errorf("%w: cannot reach leader %s: %w", ErrNotLeader, id, err)
	}
	return nil, 0, fmt.Errorf("leader %s: %w", id, fromStatus(err))
}

// proposeHere appends the command if this node leads. The command may come from another node and is checked again: one that
// Apply fails on would end every node.
func (r *Replica) proposeHere(ctx context.Context, command []byte) ([]byte, uint64, error) {
	if len(command) == 0 || len(command) > maxCommandBytes {
		return nil, 0, fmt.Errorf("%w: it has %d bytes; 1 to %d are allowed", ErrCommandRefused, len(command), maxCommandBytes)
	}
	if err := r.check(command); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrCommandRefused, err)
	}
	o, err := r.appendEntry(ctx, command)
	return o.result, o.index, err
}

// appendEntry hands an entry to Raft and waits until it is applied here. ErrNotLeader means that the entry was definitely not
// appended, ErrOutcomeUnknown that it may have been.
func (r *Replica) appendEntry(ctx context.Context, data []byte) (outcome, error) {
	if err := r.guard.CheckTerm(r.raft.CurrentTerm()); err != nil {
		return outcome{}, fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	select {
	case r.proposals <- struct{}{}:
	case <-ctx.Done():
		return outcome{}, fmt.Errorf("%w: %d commands are queued ahead of this one: %w", ErrNotLeader, maxProposals, context.Cause(ctx))
	case <-r.life.Over:
		return outcome{}, fmt.Errorf("%w: %w", ErrNotLeader, ErrClosed)
	}
	type answer struct {
		outcome outcome
		err     error
	}
	answered := make(chan answer, 1)
	r.groupCommit.add(&pendingEntry{ctx: ctx, data: data, answered: func(future raft.ApplyFuture) {
		defer func() { <-r.proposals }()
		if err := future.Error(); err != nil {
			answered <- answer{err: appendError(err)}
			return
		}
		answered <- answer{outcome: future.Response().(outcome)}
	}})
	select {
	case a := <-answered:
		stuck := r.handover.isStuck(a.err, 2*(r.cfg.ElectionTimeout+r.cfg.NetworkTimeout))
		if stuck { // Raft keeps refusing entries for a transfer of leadership that has long ended.
			go r.life.Fail(errHandoverStuck)
		}
		if a.outcome.abandoned {
			return outcome{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ErrClosed)
		}
		if a.outcome.skipped {
			go r.life.Fail(fmt.Errorf("propose command: %w: log index %d was already applied when it was assigned", ErrStateAhead, a.outcome.index))
			return outcome{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ErrStateAhead)
		}
		return a.outcome, a.err
	case <-ctx.Done():
		return outcome{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, context.Cause(ctx))
	case <-r.life.Over:
		return outcome{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ErrClosed)
	}
}

// enqueueTimeout is how long an entry may wait for room in Raft's queue. It is never 0, which means no limit to the library.
func enqueueTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return time.Minute // only a term's first entry has none
	}
	return max(time.Until(deadline), time.Millisecond)
}

// appendError separates errors after which the entry is certainly not in the log from all others. If leadership was lost, the
// entry may survive on a follower.
func appendError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	default:
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
}
