package consensus

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/proto"
)

// Membership of the Raft group, and votes in it. Which nodes may hold shards is up to metadata/cluster_node.go.

// servers returns the members in the latest configuration of the log, committed or not, which is the one that Raft uses.
func (r *Replica) servers() []raft.Server {
	future := r.raft.GetConfiguration()
	_ = future.Error() // In this version of the library there is none.
	return future.Configuration().Servers
}

// AddNode adds a node to the group without a vote, or changes a member's address. The node gets a vote once it has kept up
// for Config.StabilizationTime, if there are fewer than Config.MaxVoters. Adding a member again does nothing. ErrNotLeader means that only
// the leader can do this, ErrOutcomeUnknown that leadership was lost meanwhile; the caller may try again after both.
func (r *Replica) AddNode(ctx context.Context, id, address string) error {
	unlock, err := r.lockMembership(ctx)
	if err != nil {
		return fmt.Errorf("add node %s: %w", id, err)
	}
	defer unlock()
	for _, server := range r.servers() {
		switch known := server.ID == raft.ServerID(id); {
		case known && server.Address == raft.ServerAddress(address):
			return nil
		case !known && server.Address == raft.ServerAddress(address):
			return fmt.Errorf("add node %s: address %s belongs to node %s; remove that one first", id, address, server.ID)
		}
	}
	// For a voter this changes the address only; it keeps its vote.
	future := r.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), 0, enqueueTimeout(ctx))
	if err := r.await(ctx, future); err != nil {
		return fmt.Errorf("add node %s: %w", id, appendError(err))
	}
	r.log.Info().Str("node", id).Str("address", address).Msg("node added to the Raft group")
	return nil
}

// RemoveNode removes a node from the group. Removing one that is not a member does nothing. Errors are those of AddNode.
func (r *Replica) RemoveNode(ctx context.Context, id string) error {
	unlock, err := r.lockMembership(ctx)
	if err != nil {
		return fmt.Errorf("remove node %s: %w", id, err)
	}
	defer unlock()
	if !slices.ContainsFunc(r.servers(), func(s raft.Server) bool { return s.ID == raft.ServerID(id) }) {
		return nil
	}
	if err := r.await(ctx, r.raft.RemoveServer(raft.ServerID(id), 0, enqueueTimeout(ctx))); err != nil {
		return fmt.Errorf("remove node %s: %w", id, appendError(err))
	}
	r.log.Info().Str("node", id).Msg("node removed from the Raft group")
	return nil
}

// lockMembership excludes other changes of the configuration by this node. The library's compare-and-set does not help, since it
// does not reveal the index to compare.
func (r *Replica) lockMembership(ctx context.Context) (unlock func(), err error) {
	if !r.IsLeader() {
		return nil, ErrNotLeader
	}
	select {
	case r.membership <- struct{}{}:
		return func() { <-r.membership }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: another membership change is under way: %w", ErrNotLeader, context.Cause(ctx))
	case <-r.life.Over:
		return nil, fmt.Errorf("%w: %w", ErrNotLeader, ErrClosed)
	}
}

// await waits for one of Raft's futures or the end of ctx.
func (r *Replica) await(ctx context.Context, future raft.Future) error {
	answered := make(chan error, 1)
	go func() { answered <- future.Error() }() // ends when Raft answers
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.life.Over:
		return ErrClosed
	}
}

// connTo returns the gRPC connection to a member's likeliest address.
func (r *Replica) connTo(server raft.Server) (grpc.ClientConnInterface, error) {
	return r.network.Conn(r.cfg.Whereabouts(string(server.ID), string(server.Address))[0])
}

// askStats asks all nodes at once for their stats. Those that don't answer before ctx ends, or answer with another id, are missing from
// the result.
func (r *Replica) askStats(ctx context.Context, servers []raft.Server) map[raft.ServerID]*proto.RaftStatsResponse {
	answers := make(chan *proto.RaftStatsResponse, len(servers))
	for _, server := range servers {
		go func() { // ends with ctx; received from below
			conn, err := r.connTo(server)
			if err != nil {
				answers <- nil
				return
			}
			stats, err := proto.NewConsensusClient(conn).RaftStats(ctx, &proto.RaftStatsRequest{})
			if err != nil || stats.NodeId != string(server.ID) {
				stats = nil
			}
			answers <- stats
		}()
	}
	all := make(map[raft.ServerID]*proto.RaftStatsResponse, len(servers))
	for range servers {
		if stats := <-answers; stats != nil {
			all[raft.ServerID(stats.NodeId)] = stats
		}
	}
	return all
}

// ContinueWithout lets nodes that were rolled back vote although the voters with those ids don't answer. Whatever only those
// had is given up. It returns when this node has a leader. Error: ErrNoQuorum, if other voters are silent too, or too few are left.
func (r *Replica) ContinueWithout(ctx context.Context, gone []string) error {
	_, _, needed := r.electorate()
	offerClearance, err := r.guard.ClearWithout(ctx, gone, needed)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoQuorum, err)
	}
	r.log.Warn().Strs("without", gone).Msg("an operator lets the nodes that were rolled back vote")
	for !r.IsLed() {
		elected := r.election.Next()
		offerClearance()
		if err := r.pause(ctx, elected); err != nil {
			return fmt.Errorf("%w: no leader was elected: %w", ErrNoQuorum, err)
		}
	}
	return nil
}
