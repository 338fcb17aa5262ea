package consensus

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/proto"
)

// Raft takes silence for a leader's death only after Config.HeartbeatTimeout, because a slow leader is silent too. But when a
// process ends, its kernel closes its connections, while a slow one keeps them for Config.NetworkTimeout. A follower finds its leader
// gone when all connections from it are closed and a new one to it fails, also by a timeout: a container's address goes with it.
// Once a majority of the voters says so, the one with the best log stands for election at once, as if the leader had handed
// over to it. One candidate can't split the vote.
//
// Nothing here is needed for safety: an election may begin at any time. Whenever this fails, as with a machine that lost power or with
// nodes of the first release, Raft's timeouts elect.
const (
	// successionTimeout bounds the attempt to connect to the leader, and each round of questions to the other voters.
	successionTimeout = 250 * time.Millisecond
	// successionPause is the time between two such rounds.
	successionPause = 5 * time.Millisecond
)

// watchLeader hastens the election after a leader's process has ended, until ctx ends.
func (r *Replica) watchLeader(ctx context.Context) {
	for {
		select {
		case <-r.streams.hungUp:
		case <-ctx.Done():
			return
		}
		term := r.raft.CurrentTerm()
		if id, address := r.Leader(); id != "" && id != r.cfg.NodeID && r.isGone(id, address) {
			r.succeed(ctx, id, term)
		}
	}
}

// isGone reports whether a node has no connection to this one, and takes none. All its entries are in the log by then: the library
// closes a connection only when it has handled the last message.
func (r *Replica) isGone(id, address string) bool {
	if r.streams.isCalledBy(id) {
		return false
	}
	conn, err := r.streams.dialAny(id, r.streams.addresses(id, address), successionTimeout)
	if err == nil {
		_ = conn.Close() // it was only a question
	}
	return err != nil
}

// succeed tells the other voters that the leader of a term is gone, and stands if this node is its heir. It returns when Raft has
// moved on, or the leader is back.
func (r *Replica) succeed(ctx context.Context, leader string, term uint64) {
	r.leaderGoneIn.Store(term)
	defer r.leaderGoneIn.Store(0)
	isVacant := func() bool {
		id, _ := r.Leader()
		return id == leader && r.raft.CurrentTerm() == term && !r.streams.isCalledBy(leader)
	}
	for isVacant() {
		own, others, needed := r.electorate()
		if own == 0 {
			return
		}
		round, cancel := context.WithTimeout(ctx, successionTimeout)
		voters := r.askStats(round, slices.DeleteFunc(others, func(s raft.Server) bool { return string(s.ID) == leader }))
		cancel()
		voters[raft.ServerID(r.cfg.NodeID)] = r.stats()
		if heir(voters, term, needed) == r.cfg.NodeID && isVacant() && r.stand() {
			r.log.Info().Str("leader", leader).Uint64("term", term).Msg("the leader's process has ended; standing for election")
			return
		}
		select {
		case <-time.After(successionPause):
		case <-ctx.Done():
			return
		}
	}
}

// watchCandidacy has a candidate forget a leader that has fallen silent, until ctx ends. One that was told to stand stays a
// candidate when it hears of its term's leader. The library has only followers forget theirs, so if that leader dies too, this
// node would refuse every pre-vote for good. Standing again clears the leader.
func (r *Replica) watchCandidacy(ctx context.Context) {
	var again <-chan time.Time
	for {
		changed := r.election.wait()
		if id, _ := r.Leader(); id == "" || r.raft.State() != raft.Candidate {
			again = nil
		} else {
			// Not at first sight: the library notes the leader before the contact.
			if again != nil && r.lastContact() > r.cfg.HeartbeatTimeout {
				r.stand()
			}
			again = time.After(r.cfg.HeartbeatTimeout)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// heir returns the voter that all of these would vote for. It returns nobody if too few find the leader of the term gone, or if an
// election has begun.
func heir(voters map[raft.ServerID]*proto.RaftStatsResponse, term uint64, needed int) string {
	var best *proto.RaftStatsResponse
	for _, v := range voters {
		if v.Term > term {
			return ""
		}
		if v.LeaderGoneIn == term {
			needed--
		}
		if best == nil || cmp.Or(cmp.Compare(v.LastLogTerm, best.LastLogTerm), cmp.Compare(v.LastLogIndex, best.LastLogIndex), cmp.Compare(v.NodeId, best.NodeId)) > 0 {
			best = v
		}
	}
	if needed > 0 {
		return ""
	}
	return best.GetNodeId()
}

// stand hands this node's Raft the message with which a leader names its successor. It gives up if Raft is busy: the message has
// no term, and a late one would depose the next leader.
func (r *Replica) stand() bool {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	select {
	case r.inbox <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
		return true
	case <-time.After(successionPause):
		return false
	}
}
