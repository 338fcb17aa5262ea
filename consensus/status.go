package consensus

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/logstore"
)

// Status is what a replica knows of itself and its group. Only the leader knows the log indexes of other nodes.
type Status struct {
	// NodeID is this node.
	NodeID string
	// LeaderID is the leader as far as this node knows, empty if there is none.
	LeaderID string
	// Term is this node's term.
	Term uint64
	// LastLogIndex is the end of this node's log, CommitIndex the part that it knows to be committed, and AppliedIndex
	// the part that its state has applied.
	LastLogIndex, CommitIndex, AppliedIndex uint64
	// LastContact is the time since this node heard from its leader: 0 on the
	// leader, -1 if never.
	LastContact time.Duration
	// SyncTime is how long a sync of this node's log has lately taken.
	SyncTime time.Duration
	// Members are all nodes of the group, sorted by id.
	Members []Member
}

// Member is a node of the Raft group.
type Member struct {
	ID, Address string
	// Voter is false for a node that follows without a vote.
	Voter bool
	// Healthy is set if the node keeps up. Only the leader knows.
	Healthy bool
	// LastContact is the time since the node heard from the leader, as it says itself: -1 if it did not answer, or if this node
	// does not lead.
	LastContact time.Duration
	// LastLogIndex is the end of the node's log, 0 if unknown.
	LastLogIndex uint64
	// RolledBack is set if the node was rolled back and has not caught up, and LostWrites if it has lately stopped with ErrWritesLost.
	// Silent is set if it did not answer when it was last asked for that. Only voters ask, and only with Config.GuardRollbacks.
	RolledBack, LostWrites, Silent bool
}

// Status describes this node and the group as it knows it now.
func (r *Replica) Status() Status {
	leader, _ := r.Leader()
	index, _ := r.lastEntry()
	status := Status{
		NodeID: r.cfg.NodeID, LeaderID: leader, Term: r.raft.CurrentTerm(),
		LastLogIndex: index, CommitIndex: r.raft.CommitIndex(), AppliedIndex: r.applied.index(),
		LastContact: r.lastContact(), SyncTime: r.SyncTime(),
	}
	view := r.autopilot.state.Load()
	for _, server := range r.servers() {
		member := memberOf(server)
		if view != nil && view.Servers[server.ID] != nil {
			seen := view.Servers[server.ID]
			member.Healthy, member.LastContact, member.LastLogIndex = seen.Health.Healthy, seen.Stats.LastContact, seen.Stats.LastIndex
		}
		member.RolledBack, member.LostWrites, member.Silent = r.guard.Standing(server.ID)
		status.Members = append(status.Members, member)
	}
	slices.SortFunc(status.Members, byID)
	return status
}

// RolledBack reports whether this node was rolled back and has not caught up.
func (r *Replica) RolledBack() bool { return r.guard.IsRolledBack() }

func memberOf(server raft.Server) Member {
	return Member{ID: string(server.ID), Address: string(server.Address), Voter: server.Suffrage == raft.Voter, LastContact: -1}
}

func byID(a, b Member) int { return cmp.Compare(a.ID, b.ID) }

// SyncTime returns how long a sync of this node's log has lately taken, without ProcessorWait.
func (r *Replica) SyncTime() time.Duration {
	median, _ := r.storage.Syncs.Estimates(logstore.SyncTime.ForDisk)
	return median
}

// ProcessorWait returns how long this process has lately waited for a processor during a sync of its log.
func (r *Replica) ProcessorWait() time.Duration {
	median, _ := r.storage.Syncs.Estimates(logstore.SyncTime.ForProcessor)
	return median
}
