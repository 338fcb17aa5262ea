package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/proto"
)

// Which of Raft's messages the guard lets pass. To the library a refusal is a call that has failed.

// These errors reach the other node as texts, and it compares them.
var (
	errRolledBack = errors.New("the node was rolled back and has not caught up")
	errUnchecked  = errors.New("the leader has not compared its log with the node's")
	errFork       = errors.New("the node has another entry with the same term and log index")
)

// errProcessRolledBack ends a process that has forgotten something while it ran.
var errProcessRolledBack = errors.New("this node was rolled back while it ran, as by a snapshot of its machine with memory; " +
	"start it again, and it catches up by itself")

// isAnswer reports whether another node has answered with that error.
func isAnswer(err, answer error) bool { return err != nil && err.Error() == answer.Error() }

// checkSound returns an error unless this node counts for a quorum.
func (g *guard) checkSound() error {
	switch now, _ := g.history.get(); {
	case g.ending.Load():
		return errProcessRolledBack
	case now.LostWrites:
		return ErrWritesLost
	case now.NextGeneration != 0:
		return errRolledBack
	default:
		return nil
	}
}

// checkCleared returns an error unless this node is sound, or has a clearance for which allows returns true.
func (g *guard) checkCleared(allows func(*proto.Clearance) bool) error {
	err := g.checkSound()
	if !errors.Is(err, errRolledBack) {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.clearance != nil && allows(g.clearance) {
		return nil
	}
	return err
}

// checkTerm returns an error unless this node may follow, or be, the leader of a term.
func (g *guard) checkTerm(term uint64) error {
	return g.checkCleared(func(c *proto.Clearance) bool { return term >= c.Term })
}

// anyTerm stands for the term of a pre-vote, which binds nobody. If it had to be later than a clearance's, the term of the best
// candidate might never rise that far.
const anyTerm = math.MaxUint64

// checkVote returns an error unless this node may vote for a candidate, which may be itself. It may have forgotten a vote in
// any term that the others knew.
func (g *guard) checkVote(term, lastTerm, lastIndex uint64) error {
	return g.checkCleared(func(c *proto.Clearance) bool {
		return c.MayVote && term > c.Term && comparePositions(&proto.LogPosition{Term: lastTerm, Index: lastIndex}, c.Last) >= 0
	})
}

// checkLeader returns an error unless the leader of a term may change this node's log.
func (g *guard) checkLeader(term uint64) error {
	if err := g.checkTerm(term); err != nil || !g.isOn() {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	// A leader of an earlier term passes, so that Raft tells it of the present one.
	if g.checkedIn != term && term >= g.replica.raft.CurrentTerm() {
		return errUnchecked
	}
	return nil
}

// checkEntries returns an error if the log has another entry in the place of one of these, which must stay. After a rollback a second
// leader may use a term that this node has checked, and gets errUnchecked. errFork is for a leader that was rolled back within its
// term: Raft would acknowledge its entries without a look.
func (g *guard) checkEntries(term uint64, entries []*raft.Log) error {
	// A deposed leader has other entries without any rollback, and Raft refuses them.
	if !g.isOn() || term < g.replica.raft.CurrentTerm() {
		return nil
	}
	last := g.replica.raft.LastIndex()
	for _, entry := range entries {
		var own raft.Log
		if entry.Index > last {
			break
		}
		if g.replica.storage.Cache.GetLog(entry.Index, &own) != nil {
			continue
		}
		if own.Term != entry.Term && entry.Index <= g.committed().Index {
			return errUnchecked
		}
		if own.Term == entry.Term && !own.AppendedAt.IsZero() && !bytes.Equal(own.Data, entry.Data) {
			return errFork
		}
	}
	return nil
}

// admits reports whether Raft may see another node's message. If not, it answers the message.
func (g *guard) admits(message raft.RPC) bool {
	var err error
	switch request := message.Command.(type) {
	case *raft.AppendEntriesRequest:
		if isHeartbeat(request) {
			err = g.checkTerm(request.Term)
		} else if err = g.checkLeader(request.Term); err == nil {
			err = g.checkEntries(request.Term, request.Entries)
		}
	case *raft.InstallSnapshotRequest:
		err = g.checkLeader(request.Term)
	case *raft.RequestPreVoteRequest:
		err = g.checkVote(anyTerm, request.LastLogTerm, request.LastLogIndex)
	case *raft.RequestVoteRequest:
		err = g.checkVote(request.Term, request.LastLogTerm, request.LastLogIndex)
	case *raft.TimeoutNowRequest:
		err = g.checkSound()
	}
	if err == nil {
		return true
	}
	go func() { // ends with the connection
		if message.Reader != nil {
			_, _ = io.Copy(io.Discard, message.Reader) // The next message follows the snapshot.
		}
		message.Respond(nil, err)
	}()
	return false
}

// beforeVote is called before this node asks a voter for its vote or pre-vote, and returns an error if it must not. The two tell each
// other what they remember first, so that neither takes part in ignorance of a rollback that the other knows of.
func (g *guard) beforeVote(voter raft.Server, term, lastTerm, lastIndex uint64) error {
	if !g.isOn() {
		return nil
	}
	answer, err := g.compare(context.Background(), voter, &proto.CompareHistoryRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if g.divergesFrom(answer.Own.Committed, answer.Terms) {
		return fmt.Errorf("node %s has committed entries that this node's log can't contain", voter.ID)
	}
	return g.checkVote(term, lastTerm, lastIndex)
}

// checkFollower has the leader of a term look for a node's last committed command in its own log, and tell the node what it found.
// The node takes no entries before that.
func (g *guard) checkFollower(follower raft.Server, term uint64) error {
	ctx := context.Background()
	answer, err := g.compare(ctx, follower, &proto.CompareHistoryRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if answer.Own.Term > term {
		return g.checkLaterTerm(follower, answer, term)
	}
	if err := g.checkTerm(term); err != nil {
		return err // The answer has shown that this node is the one that lacks something.
	}
	now, _ := g.history.get()
	command := answer.Own.Committed
	verdict := &proto.LogVerdict{Term: term, Terms: now.Terms, LostWrites: contradicts(now.Terms, command) || g.lacks(command)}
	switch {
	case !g.replica.leads(term):
		return ErrNotLeader
	case !verdict.LostWrites && command.GetTerm() == term && beganAt(now.Terms, term) == 0:
		// The node has a command of this term, and this node has applied none yet. Another leader may have used the same term.
		return errUnchecked
	}
	if _, err := g.compare(ctx, follower, &proto.CompareHistoryRequest{Process: answer.Process, Verdict: verdict}, grpc.WaitForReady(true)); err != nil {
		return err
	}
	if verdict.LostWrites {
		return fmt.Errorf("node %s: %w", follower.ID, ErrWritesLost)
	}
	return nil
}

// checkLaterTerm returns nil if Raft may learn of a follower's later term, which deposes this node. A term of a history that the
// cluster has lost deposes nobody. The leader tells that follower to stop, once a majority has confirmed that the cluster is on its side.
func (g *guard) checkLaterTerm(follower raft.Server, answer *proto.CompareHistoryResponse, term uint64) error {
	if !answer.LostWrites && !g.divergesFrom(answer.Own.Committed, answer.Terms) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), g.replica.cfg.ConfirmTimeout)
	defer cancel()
	if err := g.replica.confirm(ctx, term); err != nil {
		return err
	}
	verdict := &proto.LogVerdict{Term: answer.Own.Term, LostWrites: true} // A node ignores verdicts of earlier terms.
	if _, err := g.compare(ctx, follower, &proto.CompareHistoryRequest{Process: answer.Process, Verdict: verdict}); err != nil {
		return err
	}
	return fmt.Errorf("node %s: %w", follower.ID, ErrWritesLost)
}

// lacks reports whether the log ends before a position, or has an entry of another term there.
func (g *guard) lacks(position *proto.LogPosition) bool {
	var entry raft.Log
	return position.GetIndex() > g.replica.raft.LastIndex() ||
		g.replica.storage.Cache.GetLog(position.GetIndex(), &entry) == nil && entry.Term != position.GetTerm()
}
