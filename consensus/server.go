package consensus

import (
	"context"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/proto"
)

// service answers the other replicas. It never forwards a call to a third node; the caller decides whether to try another one.
type service struct {
	proto.UnimplementedConsensusServer
	proto.UnimplementedHistoryServer
	replica *Replica
}

// Register adds the Consensus and History services to a gRPC server. They work before Run, and refuse all calls after Close.
func (r *Replica) Register(s grpc.ServiceRegistrar) {
	proto.RegisterConsensusServer(s, &service{replica: r})
	proto.RegisterHistoryServer(s, &service{replica: r})
}

// Propose appends a command if this node leads.
func (s *service) Propose(ctx context.Context, request *proto.ProposeRequest) (*proto.ProposeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.replica.cfg.ProposeTimeout)
	defer cancel()
	result, index, err := s.replica.proposeHere(ctx, request.Command)
	if err != nil {
		return nil, toStatus(err)
	}
	return &proto.ProposeResponse{Index: index, Result: result}, nil
}

// ReadIndex returns this node's commit index once it is proved that the node leads.
func (s *service) ReadIndex(ctx context.Context, request *proto.ReadIndexRequest) (*proto.ReadIndexResponse, error) {
	if index := s.replica.witnessedIndex(request.NodeId, request.Term); index > 0 {
		return &proto.ReadIndexResponse{Index: index, Term: request.Term}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.replica.cfg.ConfirmTimeout)
	defer cancel()
	if err := s.replica.awaitOpen(ctx); err != nil {
		return nil, toStatus(err)
	}
	term, _ := s.replica.lead.get()
	index, err := s.replica.leaderReads.join(ctx)
	if err != nil {
		return nil, toStatus(err)
	}
	if !s.replica.leads(term) {
		term = 0 // It may have led in another one when the index was taken.
	}
	return &proto.ReadIndexResponse{Index: index, Term: term}, nil
}

// ConfirmTerm returns this node's term. Raft makes a new term durable before it acts on it.
func (s *service) ConfirmTerm(_ context.Context, _ *proto.ConfirmTermRequest) (*proto.ConfirmTermResponse, error) {
	if s.replica.isOver() {
		return nil, toStatus(ErrClosed)
	}
	if err := s.replica.guard.CheckSound(); err != nil {
		return nil, toStatus(err)
	}
	return &proto.ConfirmTermResponse{Term: s.replica.raft.CurrentTerm(), NodeId: s.replica.cfg.NodeID}, nil
}

// CompareHistory answers the guard of another node.
func (s *service) CompareHistory(_ context.Context, request *proto.CompareHistoryRequest) (*proto.CompareHistoryResponse, error) {
	if s.replica.isOver() {
		return nil, toStatus(ErrClosed)
	}
	if request.NodeId != s.replica.cfg.NodeID {
		return nil, toStatus(errOtherNode)
	}
	return s.replica.guard.Answer(request), nil
}

// RaftStats returns how far this node's log and state are.
func (s *service) RaftStats(context.Context, *proto.RaftStatsRequest) (*proto.RaftStatsResponse, error) {
	if s.replica.isOver() {
		return nil, toStatus(ErrClosed)
	}
	return s.replica.stats(), nil
}

func (r *Replica) stats() *proto.RaftStatsResponse {
	index, term := r.lastEntry()
	contact := r.lastContact()
	contactMS := contact.Milliseconds()
	if contact < 0 {
		contactMS = -1
	}
	return &proto.RaftStatsResponse{
		NodeId: r.cfg.NodeID, Term: r.raft.CurrentTerm(), LastLogIndex: index, LastLogTerm: term,
		AppliedIndex: r.applied.index(), LastContactMs: contactMS,
		ReceivesState: true, // A leader of 0.7.0 sends its state ahead only to a node that says so.
	}
}

func (r *Replica) isOver() bool {
	select {
	case <-r.life.Over:
		return true
	default:
		return false
	}
}

// lastContact is the time since this node heard from its leader: 0 on the leader,
// -1 if never.
func (r *Replica) lastContact() time.Duration {
	if r.raft.State() == raft.Leader {
		return 0
	}
	last := r.raft.LastContact()
	if last.IsZero() {
		return -1
	}
	return time.Since(last)
}

// lastEntry returns the log index and term of the last entry in the log, or of the snapshot if that is further. The library
// offers the term only as text, in its stats.
func (r *Replica) lastEntry() (index, term uint64) {
	stats := r.raft.Stats()
	number := func(key string) uint64 {
		n, _ := strconv.ParseUint(stats[key], 10, 64) // It is 0 for a missing key.
		return n
	}
	index, term = number("last_log_index"), number("last_log_term")
	if snapshot := number("last_snapshot_index"); snapshot > index {
		return snapshot, number("last_snapshot_term")
	}
	return index, term
}
