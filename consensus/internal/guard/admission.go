package guard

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

// IsHeartbeat reports whether a message says nothing about the log.
func IsHeartbeat(request *raft.AppendEntriesRequest) bool {
	return request.PrevLogEntry == 0 && len(request.Entries) == 0
}

// CheckSound returns an error unless this node counts for a quorum.
func (g *Guard) CheckSound() error {
	switch now, _ := g.History(); {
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
func (g *Guard) checkCleared(allows func(*proto.Clearance) bool) error {
	err := g.CheckSound()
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

// CheckTerm returns an error unless this node may follow, or be, the leader of a term.
func (g *Guard) CheckTerm(term uint64) error {
	return g.checkCleared(func(c *proto.Clearance) bool { return term >= c.Term })
}

// AnyTerm stands for the term of a pre-vote, which binds nobody. If it had to be later than a clearance's, the term of the best
// candidate might never rise that far.
const AnyTerm = math.MaxUint64

// checkVote returns an error unless this node may vote for a candidate, which may be itself. It may have forgotten a vote in
// any term that the others knew.
func (g *Guard) checkVote(term, lastTerm, lastIndex uint64) error {
	return g.checkCleared(func(c *proto.Clearance) bool {
		return c.MayVote && term > c.Term && comparePositions(&proto.LogPosition{Term: lastTerm, Index: lastIndex}, c.Last) >= 0
	})
}

// checkLeader returns an error unless the leader of a term may change this node's log.
func (g *Guard) checkLeader(term uint64) error {
	if err := g.CheckTerm(term); err != nil || !g.isOn() {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	// A leader of an earlier term passes, so that Raft tells it of the present one.
	if g.checkedIn != term && term >= g.Raft.CurrentTerm() {
		return errUnchecked
	}
	return nil
}

// checkEntries returns an error if the log has another entry in the place of one of these, which must stay. After a rollback a second
// leader may use a term that this node has checked, and gets errUnchecked. errFork is for a leader that was rolled back within its
// term: Raft would acknowledge its entries without a look.
func (g *Guard) checkEntries(term uint64, entries []*raft.Log) error {
	// A deposed leader has other entries without any rollback, and Raft refuses them.
	if !g.isOn() || term < g.Raft.CurrentTerm() {
		return nil
	}
	last := g.Raft.LastIndex()
	for _, entry := range entries {
		var own raft.Log
		if entry.Index > last {
			break
		}
		if g.cfg.Log.Cache.GetLog(entry.Index, &own) != nil {
			continue
		}
		if own.Term != entry.Term && entry.Index <= g.Committed().Index {
			return errUnchecked
		}
		if own.Term == entry.Term && !own.AppendedAt.IsZero() && !bytes.Equal(own.Data, entry.Data) {
			return errFork
		}
	}
	return nil
}

// Admits reports whether Raft may see another node's message. If not, it answers the message.
func (g *Guard) Admits(message raft.RPC) bool {
	var err error
	switch request := message.Command.(type) {
	case *raft.AppendEntriesRequest:
		if IsHeartbeat(request) {
			err = g.CheckTerm(request.Term)
		} else if err = g.checkLeader(request.Term); err == nil {
			err = g.checkEntries(request.Term, request.Entries)
		}
	case *raft.InstallSnapshotRequest:
		err = g.checkLeader(request.Term)
	case *raft.RequestPreVoteRequest:
		err = g.checkVote(AnyTerm, request.LastLogTerm, request.LastLogIndex)
	case *raft.RequestVoteRequest:
		err = g.checkVote(request.Term, request.LastLogTerm, request.LastLogIndex)
	case *raft.TimeoutNowRequest:
		err = g.CheckSound()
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

// BeforeVote is called before this node asks a voter for its vote or pre-vote, and returns an error if it must not. The two tell each
// other what they remember first, so that neither takes part in ignorance of a rollback that the other knows of.
func (g *Guard) BeforeVote(voter raft.Server, term, lastTerm, lastIndex uint64) error {
	if !g.isOn() {
		return nil
	}
	answer, err := g.compare(g.cfg.Life.Context, voter, &proto.CompareHistoryRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if g.divergesFrom(answer.Own.Committed, answer.Terms) {
		return fmt.Errorf("node %s has committed entries that this node's log can't contain", voter.ID)
	}
	return g.checkVote(term, lastTerm, lastIndex)
}

// SendEntries has the leader of a term call send, which fills resp, and first checks the follower if that asks for it. held says
// that the error is the guard's, and may pass with a clearance or a check.
func (g *Guard) SendEntries(to raft.Server, term uint64, resp *raft.AppendEntriesResponse, send func() error) (held bool, err error) {
	if err := g.CheckTerm(term); err != nil {
		return errors.Is(err, errRolledBack), err
	}
	err = send()
	if isAnswer(err, errUnchecked) {
		if err := g.checkFollower(to, term); err != nil {
			return !errors.Is(err, ErrWritesLost), err
		}
		err = send()
	}
	if err == nil && resp.Term > term && g.isOn() { // This answer would depose the leader.
		return false, g.checkFollower(to, term)
	}
	if isAnswer(err, errFork) {
		g.restart()
	}
	return isAnswer(err, errUnchecked) || isAnswer(err, errRolledBack), err
}

// BeforeSnapshot returns an error unless the leader of a term may send a snapshot. That can't be sent twice, so the check comes first.
func (g *Guard) BeforeSnapshot(to raft.Server, term uint64) error {
	if !g.isOn() {
		return nil
	}
	return g.checkFollower(to, term)
}

// checkFollower has the leader of a term look for a node's last committed command in its own log, and tell the node what it found.
// The node takes no entries before that.
func (g *Guard) checkFollower(follower raft.Server, term uint64) error {
	ctx := g.cfg.Life.Context
	answer, err := g.compare(ctx, follower, &proto.CompareHistoryRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if answer.Own.Term > term {
		return g.checkLaterTerm(follower, answer, term)
	}
	if err := g.CheckTerm(term); err != nil {
		return err // The answer has shown that this node is the one that lacks something.
	}
	now, _ := g.History()
	command := answer.Own.Committed
	verdict := &proto.LogVerdict{Term: term, Terms: now.Terms, LostWrites: contradicts(now.Terms, command) || g.lacks(command)}
	switch {
	case !g.cfg.Leads(term):
		return errors.New("not the leader")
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
func (g *Guard) checkLaterTerm(follower raft.Server, answer *proto.CompareHistoryResponse, term uint64) error {
	if !answer.LostWrites && !g.divergesFrom(answer.Own.Committed, answer.Terms) {
		return nil
	}
	ctx, cancel := context.WithTimeout(g.cfg.Life.Context, g.cfg.ConfirmTimeout)
	defer cancel()
	if err := g.cfg.Confirm(ctx, term); err != nil {
		return err
	}
	verdict := &proto.LogVerdict{Term: answer.Own.Term, LostWrites: true} // A node ignores verdicts of earlier terms.
	if _, err := g.compare(ctx, follower, &proto.CompareHistoryRequest{Process: answer.Process, Verdict: verdict}); err != nil {
		return err
	}
	return fmt.Errorf("node %s: %w", follower.ID, ErrWritesLost)
}

// lacks reports whether the log ends before a position, or has an entry of another term there.
func (g *Guard) lacks(position *proto.LogPosition) bool {
	var entry raft.Log
	return position.GetIndex() > g.Raft.LastIndex() ||
		g.cfg.Log.Cache.GetLog(position.GetIndex(), &entry) == nil && entry.Term != position.GetTerm()
}
