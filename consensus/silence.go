package consensus

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// A follower gives its leader up after Config.HeartbeatTimeout of silence, but the library checks that only at random times, one to two
// timeouts apart. Until then the follower also refuses all pre-votes. An election would begin when a majority has checked, up to three
// timeouts after the leader's death. So followers have the library check on time, and only one of them asks for pre-votes.
//
// Nothing here is needed for safety. The library decides whether the leader is silent, and the election is an ordinary one.

// watchSilence has Raft notice a silent leader on time, until ctx ends.
func (r *Replica) watchSilence(ctx context.Context) {
	suspicious := r.cfg.HeartbeatTimeout / 2
	for wait := suspicious; r.sleep(ctx, wait); {
		wait = suspicious
		leader, _ := r.Leader()
		if leader == "" || r.raft.State() != raft.Follower {
			continue
		}
		if silence := r.lastContact(); silence < suspicious {
			wait -= silence
			continue
		}
		if own, _, _ := r.electorate(); own > 0 {
			r.giveUpInTurn(ctx, leader)
		}
	}
}

// giveUpInTurn compares this node with the other voters, and has Raft check for the leader when this node's turn has come.
func (r *Replica) giveUpInTurn(ctx context.Context, leader string) {
	term := r.raft.CurrentTerm()
	_, others, _ := r.electorate()
	asking, cancel := context.WithTimeout(ctx, r.cfg.HeartbeatTimeout/2)
	defer cancel()
	answers := r.askStats(asking, slices.DeleteFunc(others, func(s raft.Server) bool { return string(s.ID) == leader }))
	wait, stands := electionTurn(r.stats(), slices.Collect(maps.Values(answers)), r.cfg.HeartbeatTimeout)
	if !r.sleep(ctx, wait) || r.lastContact() < r.cfg.HeartbeatTimeout {
		return
	}
	if !stands {
		r.backing.yield(term + 1)
	}
	r.checkLeaderNow()
}

// electionTurn returns how long a voter waits before it gives its leader up, and whether it then stands for election. Only the voter
// with the most complete log stands, a tenth of the timeout after all others have given the leader up.
func electionTurn(own *proto.RaftStatsResponse, others []*proto.RaftStatsResponse, timeout time.Duration) (wait time.Duration, stands bool) {
	latestContact := own.LastContactMs
	for _, other := range others {
		if cmp.Or(cmp.Compare(other.LastLogTerm, own.LastLogTerm), cmp.Compare(other.LastLogIndex, own.LastLogIndex), cmp.Compare(other.NodeId, own.NodeId)) > 0 {
			return timeout - time.Duration(own.LastContactMs)*time.Millisecond, false
		}
		if other.LastContactMs >= 0 {
			latestContact = min(latestContact, other.LastContactMs)
		}
	}
	return timeout + timeout/10 - time.Duration(latestContact)*time.Millisecond, true
}

// checkLeaderNow has a follower check at once whether its leader has been silent for the heartbeat timeout, and stand for election if
// so. The library does that whenever the timeout gets shorter.
func (r *Replica) checkLeaderNow() {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	current := r.raft.ReloadableConfig()
	r.setTimeouts(current.HeartbeatTimeout+1, current.ElectionTimeout+1)
	r.setTimeouts(current.HeartbeatTimeout, current.ElectionTimeout)
}

// watchCandidacy turns a candidate whose leader has fallen silent into a follower, until ctx ends. A node that was asked to take over the
// leadership stays a candidate when it hears from another winner of its term. The library has only followers give their leader up, so if
// that winner dies too, this node would refuse every pre-vote for good. A commit notice that names no entry repeats the winner's heartbeat.
func (r *Replica) watchCandidacy(ctx context.Context) {
	for loop.Poll(ctx, r.cfg.HeartbeatTimeout) == nil {
		term := r.raft.CurrentTerm()
		address, id := r.raft.LeaderWithID()
		// A candidate that has just begun an election of its own still names the former leader, and must be left to win.
		if id != "" && r.raft.State() == raft.Candidate && r.lastContact() > r.cfg.HeartbeatTimeout && !r.hasJustEntered(term) {
			r.commitNotices.tell(commitNotice{leader: id, address: address, term: term})
		}
	}
}

// sleep waits, and returns false if ctx or the replica ends first.
func (r *Replica) sleep(ctx context.Context, wait time.Duration) bool {
	select {
	case <-time.After(wait):
		return true
	case <-ctx.Done():
	case <-r.life.Over:
	}
	return false
}
