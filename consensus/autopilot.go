package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"
)

// maxTrailing is how many entries a node may be behind and still count as keeping
// up. Under full load that is a few hundred milliseconds.
const maxTrailing = 1000

// pilot runs raft-autopilot on the leader to decide which nodes vote. It never removes a node: only the caller of
// RemoveNode knows what else is on it.
type pilot struct {
	replica  *Replica
	library  *autopilot.Autopilot
	promoter *promoter
	// state is the library's latest view; nil while this node does not lead.
	state atomic.Pointer[autopilot.State]
}

func newPilot(r *Replica) *pilot {
	p := &pilot{replica: r, promoter: &promoter{
		maxVoters: r.cfg.MaxVoters, replaceAfter: r.cfg.ReplaceVoterAfter, now: time.Now,
		places: r.cfg.Places, keepVoters: r.cfg.KeepVoters, servers: r.servers,
	}}
	p.library = autopilot.New(guardedRaft{r}, p,
		autopilot.WithLogger(newRaftLogger(r.cfg.Logger)),
		autopilot.WithUpdateInterval(r.cfg.AutopilotInterval),
		autopilot.WithReconcileInterval(2*r.cfg.AutopilotInterval),
		autopilot.WithPromoter(p.promoter),
	)
	return p
}

// run runs autopilot whenever this node leads, until ctx ends.
func (p *pilot) run(ctx context.Context) {
	_ = p.replica.WhileLeader(ctx, func(ctx context.Context) { // Run reports the replica's end
		var yielding sync.WaitGroup
		yielding.Go(func() { p.replica.yieldLeadership(ctx, p.mustLoseVote) })
		p.library.Start(ctx)
		yielding.Wait()
		<-p.library.Stop()
		p.state.Store(nil)
	})
}

// mustLoseVote reports whether the leader's own vote is the next to be taken away.
func (p *pilot) mustLoseVote() bool {
	state := p.state.Load()
	return state != nil && p.promoter.next(p.AutopilotConfig(), state).handOver
}

// AutopilotConfig implements autopilot.ApplicationIntegration.
func (p *pilot) AutopilotConfig() *autopilot.Config {
	return &autopilot.Config{
		CleanupDeadServers:      false,
		LastContactThreshold:    2 * p.replica.cfg.HeartbeatTimeout,
		MaxTrailingLogs:         maxTrailing,
		ServerStabilizationTime: p.replica.cfg.StabilizationTime,
	}
}

// NotifyState implements autopilot.ApplicationIntegration.
func (p *pilot) NotifyState(state *autopilot.State) { p.state.Store(state) }

// KnownServers implements autopilot.ApplicationIntegration. Every member counts as alive; its stats show whether
// it is healthy.
func (p *pilot) KnownServers() map[raft.ServerID]*autopilot.Server {
	known := make(map[raft.ServerID]*autopilot.Server)
	for _, server := range p.replica.servers() {
		known[server.ID] = &autopilot.Server{
			ID: server.ID, Name: string(server.ID), Address: server.Address,
			NodeStatus: autopilot.NodeAlive, NodeType: autopilot.NodeVoter,
			IsLeader: p.replica.IsLeader() && string(server.ID) == p.replica.cfg.NodeID,
		}
	}
	return known
}

// FetchServerStats implements autopilot.ApplicationIntegration. A node that does not answer gets stats too: without, it would
// keep its old ones and stay healthy for ever.
func (p *pilot) FetchServerStats(ctx context.Context, servers map[raft.ServerID]*autopilot.Server) map[raft.ServerID]*autopilot.ServerStats {
	all := make(map[raft.ServerID]*autopilot.ServerStats, len(servers))
	var others []raft.Server
	for id, server := range servers {
		if string(id) == p.replica.cfg.NodeID {
			index, term := p.replica.lastEntry()
			all[id] = &autopilot.ServerStats{LastTerm: term, LastIndex: index}
			continue
		}
		all[id] = &autopilot.ServerStats{LastContact: -1}
		others = append(others, raft.Server{ID: id, Address: server.Address})
	}
	for id, stats := range p.replica.askStats(ctx, others) {
		all[id] = &autopilot.ServerStats{
			LastContact: time.Duration(stats.LastContactMs) * time.Millisecond,
			LastTerm:    stats.LastLogTerm,
			LastIndex:   stats.LastLogIndex,
		}
	}
	return all
}

// RemoveFailedServer implements autopilot.ApplicationIntegration. It is not called.
func (p *pilot) RemoveFailedServer(*autopilot.Server) {}

// promoter decides who gets a vote and who loses it, by the rules of votes.go.
type promoter struct {
	autopilot.StablePromoter
	maxVoters    int
	replaceAfter time.Duration
	now          func() time.Time
	// places and keepVoters are as in Config, and servers returns the current configuration. Each may be nil.
	places     func() map[string]Place
	keepVoters func() bool
	servers    func() []raft.Server
}

// CalculatePromotionsAndDemotions implements autopilot.Promoter.
func (p *promoter) CalculatePromotionsAndDemotions(cfg *autopilot.Config, state *autopilot.State) (changes autopilot.RaftChanges) {
	change := p.next(cfg, state)
	for _, id := range change.promote {
		changes.Promotions = append(changes.Promotions, raft.ServerID(id))
	}
	if change.demote != "" {
		changes.Demotions = []raft.ServerID{raft.ServerID(change.demote)}
	}
	return changes
}

// next returns the next step. There is none while the library's view lacks the previous one.
func (p *promoter) next(cfg *autopilot.Config, state *autopilot.State) voteChange {
	if p.servers != nil && !hasVotersOf(state, p.servers()) {
		return voteChange{}
	}
	now := p.now()
	var members seats
	for id, server := range state.Servers {
		s := seat{id: string(id), voter: server.HasVotingRights(), leader: server.State == autopilot.RaftLeader}
		switch {
		case server.Health.IsStable(now, state.ServerStabilizationTime(cfg)):
			s.condition = steady
		case server.Health.Healthy:
			s.condition = rising
		case now.Sub(server.Health.StableSince) < p.replaceAfter:
			s.condition = failing
		default:
			s.condition = gone
		}
		members = append(members, s)
	}
	// Of the voters that are gone, the one that was seen last has the best claim.
	goneSince := func(s seat) time.Time {
		if s.condition != gone {
			return now
		}
		return state.Servers[raft.ServerID(s.id)].Health.StableSince
	}
	slices.SortFunc(members, func(a, b seat) int { return cmp.Or(goneSince(b).Compare(goneSince(a)), cmp.Compare(a.id, b.id)) })
	return p.decide(members)
}

// decide fills in the members' places, and returns the next step for them.
func (p *promoter) decide(members seats) voteChange {
	if p.places != nil {
		places := p.places()
		for i := range members {
			members[i].Place = places[members[i].id]
		}
	}
	return voteRules{maxVoters: p.maxVoters, keepVoters: p.keepVoters != nil && p.keepVoters()}.nextVoteChange(members)
}

// hasVotersOf reports whether the library's view has the same voters as a configuration.
func hasVotersOf(state *autopilot.State, servers []raft.Server) bool {
	voters := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	return len(voters) == len(state.Voters) &&
		!slices.ContainsFunc(voters, func(s raft.Server) bool { return !slices.Contains(state.Voters, s.ID) })
}

// VotesSettled reports whether the leader has no more votes to give or to move, provided that all members keep up except those
// whose ids are in away. Any member can tell.
func (r *Replica) VotesSettled(away []string) bool {
	var members seats
	for _, server := range r.servers() {
		s := seat{id: string(server.ID), voter: server.Suffrage == raft.Voter}
		if slices.Contains(away, s.id) {
			s.condition = failing
		}
		members = append(members, s)
	}
	return r.autopilot.promoter.decide(members).isNone()
}

// guardedRaft is what autopilot may do with Raft. Autopilot decides by what it saw up to an interval ago, and could
// otherwise bring back a node that was removed since, or its old address.
type guardedRaft struct{ replica *Replica }

// AddVoter implements autopilot.Raft. It promotes members only, and allows one extra voter while a vote moves.
func (g guardedRaft) AddVoter(id raft.ServerID, address raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return g.change("give node "+string(id)+" a vote", func(servers []raft.Server, timeout time.Duration) raft.IndexFuture {
		own, others, _ := g.replica.electorate()
		if own+len(others) > g.replica.cfg.MaxVoters || !slices.Contains(servers, raft.Server{Suffrage: raft.Nonvoter, ID: id, Address: address}) {
			return nil
		}
		return g.replica.raft.AddVoter(id, address, 0, timeout)
	})
}

// DemoteVoter implements autopilot.Raft.
func (g guardedRaft) DemoteVoter(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return g.change("take the vote from node "+string(id), func(servers []raft.Server, timeout time.Duration) raft.IndexFuture {
		if !slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter }) {
			return nil
		}
		return g.replica.raft.DemoteVoter(id, 0, timeout)
	})
}

// change makes one change to the current configuration and waits for it. what returns nil if the change no longer
// applies.
func (g guardedRaft) change(name string, what func(servers []raft.Server, timeout time.Duration) raft.IndexFuture) raft.IndexFuture {
	ctx, cancel := context.WithTimeout(context.Background(), g.replica.cfg.ProposeTimeout)
	defer cancel()
	unlock, err := g.replica.lockMembership(ctx)
	if err != nil {
		return refused{fmt.Errorf("%s: %w", name, err)}
	}
	defer unlock()
	future := what(g.replica.servers(), enqueueTimeout(ctx))
	if future == nil {
		return refused{fmt.Errorf("%s: the members have changed meanwhile", name)}
	}
	if err := g.replica.await(ctx, future); err != nil {
		return refused{fmt.Errorf("%s: %w", name, err)}
	}
	g.replica.log.Info().Str("change", name).Msg("voters changed")
	return future
}

// errNotForAutopilot is the answer to calls that guardedRaft does not allow.
var errNotForAutopilot = errors.New("autopilot is not allowed to do this")

// AddNonvoter implements autopilot.Raft. It is refused.
func (g guardedRaft) AddNonvoter(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture {
	return refused{errNotForAutopilot}
}

// RemoveServer implements autopilot.Raft. It is refused.
func (g guardedRaft) RemoveServer(raft.ServerID, uint64, time.Duration) raft.IndexFuture {
	return refused{errNotForAutopilot}
}

// LeadershipTransferToServer implements autopilot.Raft. It is refused.
func (g guardedRaft) LeadershipTransferToServer(raft.ServerID, raft.ServerAddress) raft.Future {
	return refused{errNotForAutopilot}
}

// LastIndex implements autopilot.Raft.
func (g guardedRaft) LastIndex() uint64 { return g.replica.raft.LastIndex() }

// Leader implements autopilot.Raft.
func (g guardedRaft) Leader() raft.ServerAddress {
	address, _ := g.replica.raft.LeaderWithID()
	return address
}

// GetConfiguration implements autopilot.Raft.
func (g guardedRaft) GetConfiguration() raft.ConfigurationFuture {
	return g.replica.raft.GetConfiguration()
}

// Stats implements autopilot.Raft.
func (g guardedRaft) Stats() map[string]string { return g.replica.raft.Stats() }

// State implements autopilot.Raft.
func (g guardedRaft) State() raft.RaftState { return g.replica.raft.State() }

// refused is the future of a change that was refused.
type refused struct{ err error }

func (r refused) Error() error  { return r.err }
func (r refused) Index() uint64 { return 0 }
