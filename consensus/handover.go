package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/proto"
)

const (
	// probeTimeout bounds the search for voters that can take over.
	probeTimeout = time.Second
	// catchUpPoll is the pause between two such searches by a leader that has to hand over.
	catchUpPoll = 100 * time.Millisecond
	// homeWait is how long a witness that leads waits for the voters in its predecessor's zone.
	homeWait = 5 * time.Second
)

// TransferLeadership hands leadership to the reachable voter with the longest log, and returns when this node no longer leads.
// It turns to a witness only if no other voter takes over. Error: ErrNotLeader.
func (r *Replica) TransferLeadership(ctx context.Context) error {
	if !r.IsLeader() {
		return fmt.Errorf("transfer leadership: %w", ErrNotLeader)
	}
	heirs, _ := r.heirs(ctx)
	if len(heirs) == 0 {
		return fmt.Errorf("transfer leadership: %w: no other voter answers", ErrNoQuorum)
	}
	return r.transferTo(ctx, heirs)
}

// yieldLeadership hands leadership over while this node is a witness, or mustLoseVote says so, until ctx ends. It waits for a voter
// that has caught up, since the library refuses commands during a transfer.
func (r *Replica) yieldLeadership(ctx context.Context, mustLoseVote func() bool) {
	began := time.Now()
	for {
		rest := r.cfg.AutopilotInterval
		if (r.isWitness(r.cfg.NodeID) || mustLoseVote()) && !r.tryToYield(ctx, time.Since(began) < homeWait) {
			rest = min(rest, catchUpPoll)
		}
		if !r.sleep(ctx, rest) {
			return
		}
	}
}

// tryToYield makes one attempt to hand leadership over. It returns false if no voter has caught up yet, or if it is
// patient and a better one may.
func (r *Replica) tryToYield(ctx context.Context, patient bool) bool {
	heirs, answering := r.caughtUpHeirs(ctx)
	isSound := func(s raft.Server) bool { return !r.isImpaired(string(s.ID)) && !r.isWitness(string(s.ID)) }
	if slices.ContainsFunc(answering, isSound) {
		isImpaired := func(s raft.Server) bool { return r.isImpaired(string(s.ID)) }
		heirs = slices.DeleteFunc(heirs, isImpaired)
		answering = slices.DeleteFunc(answering, isImpaired)
	}
	home, majority := r.home()
	heirs = preferHome(heirs, answering, home, majority, patient)
	if len(heirs) == 0 {
		return false
	}
	r.handover.setPredecessor("") // If its zone fails to take over, it is not preferred again.
	// Logged beforehand, since ctx ends with the leadership.
	r.log.Info().Msg("handing leadership over, since this node is a witness or has to give up its vote")
	if err := r.transferTo(ctx, heirs); err != nil && ctx.Err() == nil {
		r.log.Warn().Err(err).Msg("could not hand leadership over, trying again")
	}
	return true
}

// noteLeader remembers the leader, if that is another node.
func (r *Replica) noteLeader() {
	if id, _ := r.Leader(); id != "" && id != r.cfg.NodeID {
		r.handover.setPredecessor(id)
	}
}

// home returns the voters in the zone of the last other leader, if this node is a witness, and the size of a quorum.
func (r *Replica) home() (home []raft.ServerID, majority int) {
	if !r.isWitness(r.cfg.NodeID) {
		return nil, 0
	}
	_, others, majority := r.electorate()
	places := r.cfg.Places()
	zone := places[r.handover.lastPredecessor()].Zone
	for _, server := range others {
		if place := places[string(server.ID)]; zone != "" && place.Zone == zone && !place.Witness {
			home = append(home, server.ID)
		}
	}
	return home, majority
}

// preferHome narrows a witness's heirs to those at home, in the zone that led before it: if the link between two rooms is
// broken, only that one has the latest shards. They must have a majority with the witness, since they may reach nobody else.
// While it is patient and that may still come about, it returns none.
func preferHome(heirs, answering []raft.Server, home []raft.ServerID, majority int, patient bool) []raft.Server {
	atHome := func(servers []raft.Server) []raft.Server {
		return slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return !slices.Contains(home, s.ID) })
	}
	switch {
	case len(atHome(answering)) == 0 || len(home)+1 < majority:
		return heirs
	case len(atHome(heirs))+1 >= majority:
		return atHome(heirs)
	case patient:
		return nil
	}
	return heirs
}

// caughtUpHeirs returns the heirs that are not witnesses and have about all entries of this leader, and all heirs.
func (r *Replica) caughtUpHeirs(ctx context.Context) (caughtUp, all []raft.Server) {
	index, term := r.lastEntry()
	heirs, stats := r.heirs(ctx)
	return slices.DeleteFunc(slices.Clone(heirs), func(s raft.Server) bool {
		return r.isWitness(string(s.ID)) || stats[s.ID].LastLogTerm != term || stats[s.ID].LastLogIndex+maxTrailing < index
	}), heirs
}

func (r *Replica) isWitness(id string) bool { return r.cfg.Places != nil && r.cfg.Places()[id].Witness }

// transferTo hands leadership to the first of the heirs that takes it.
func (r *Replica) transferTo(ctx context.Context, heirs []raft.Server) error {
	r.handover.begin()
	defer r.handover.end()
	var refusals []error
	for _, heir := range heirs {
		err := r.await(ctx, r.raft.LeadershipTransferToServer(heir.ID, heir.Address))
		if err == nil {
			r.log.Info().Str("node", string(heir.ID)).Msg("leadership handed over")
			return nil
		}
		refusals = append(refusals, fmt.Errorf("to node %s: %w", heir.ID, err))
		if ctx.Err() != nil || !r.IsLeader() {
			break
		}
	}
	return fmt.Errorf("transfer leadership: %w", errors.Join(refusals...))
}

// heirs returns the other voters that answer, with their answers: the one with the longest log first, and impaired ones and
// witnesses last. The library would choose by what it sent last, and might choose a dead one.
func (r *Replica) heirs(ctx context.Context) ([]raft.Server, map[raft.ServerID]*proto.RaftStatsResponse) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, others, _ := r.electorate()
	stats := r.askStats(ctx, others)
	others = slices.DeleteFunc(others, func(s raft.Server) bool { return stats[s.ID] == nil })
	slices.SortStableFunc(others, func(a, b raft.Server) int {
		return cmp.Or(compareTrueFirst(!r.isImpaired(string(a.ID)), !r.isImpaired(string(b.ID))),
			compareTrueFirst(!r.isWitness(string(a.ID)), !r.isWitness(string(b.ID))),
			cmp.Compare(stats[b.ID].LastLogIndex, stats[a.ID].LastLogIndex))
	})
	return others, stats
}

// errHandoverStuck ends a node that would otherwise lead and refuse all commands.
var errHandoverStuck = errors.New("the Raft library is stuck in a leadership transfer; restart the node")

// handover detects a bug of the library: if leadership is lost during a transfer, the node may refuse all commands from then
// on, in every later term that it leads (hashicorp/raft issue 696). Only a restart helps.
type handover struct {
	mu      sync.Mutex // guards what follows
	running int
	refused time.Time // since when commands are refused for a transfer; zero if not
	// predecessor is the id of the last other node that is known to have led; empty for none.
	predecessor string
}

func (h *handover) setPredecessor(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.predecessor = id
}

func (h *handover) lastPredecessor() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.predecessor
}

func (h *handover) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running++
}

func (h *handover) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running--
	h.refused = time.Time{}
}

// isStuck takes the result of a command. It reports whether commands have been refused for longer than limit because of a
// transfer that is not in progress.
func (h *handover) isStuck(err error, limit time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) || h.running > 0 {
		h.refused = time.Time{}
		return false
	}
	if h.refused.IsZero() {
		h.refused = time.Now()
	}
	return time.Since(h.refused) > limit
}
