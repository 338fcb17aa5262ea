package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/logstore"
)

const (
	// electionSyncs is how many syncs an election may take. The candidate and then the voter each store a term and a vote, one after
	// the other, and half as much again is left for everything else.
	electionSyncs = 6 * logstore.SetSyncs
	// longestElection bounds the timeouts of an election, in Config.ElectionTimeouts.
	longestElection = 16
	// maxDoublings bounds how often failed elections double the timeouts.
	maxDoublings = 3
)

// ScaleTimeouts sets ElectionTimeout, for slow links or disks, and changes the other timeouts of Raft by the same factor. It never
// shortens those of calls and writes.
func (c *Config) ScaleTimeouts(election time.Duration) {
	factor := float64(election) / float64(c.ElectionTimeout)
	for _, timeout := range []*time.Duration{&c.HeartbeatTimeout, &c.LeaderLease} {
		*timeout = min(election, time.Duration(factor*float64(*timeout)))
	}
	for _, timeout := range []*time.Duration{&c.NetworkTimeout, &c.ConfirmTimeout, &c.ProposeTimeout, &c.ReadTimeout, &c.LogWriteTimeout} {
		*timeout = max(*timeout, time.Duration(factor*float64(*timeout)))
	}
	c.ElectionTimeout = election
}

// timeouts returns Raft's heartbeat and election timeout for a node whose syncs take that long, and which has seen so many
// elections begin since it last had a leader.
//
// An election must outlast its syncs. This node only knows its own, so each failed election after the first doubles the time:
// the first is most often a split vote. Lost pre-votes don't count, so that a long time without a quorum does not delay its end.
// The death of a leader is noticed as fast as ever, but a node that has voted gives its candidate time to win. A candidate keeps
// the short heartbeat timeout: if it wins, a tenth of that passes before its first heartbeat, which must be answered within its lease.
func (c *Config) timeouts(role raft.RaftState, sync time.Duration, elections uint64) (heartbeat, election time.Duration) {
	election = max(c.ElectionTimeout, electionSyncs*sync)
	if elections == 0 {
		return c.HeartbeatTimeout, min(election, longestElection*c.ElectionTimeout)
	}
	election = min(election<<min(elections-1, maxDoublings), longestElection*c.ElectionTimeout)
	if role != raft.Follower {
		return c.HeartbeatTimeout, election
	}
	return election, election
}

// adaptTimeouts keeps Raft's timeouts in line with the disk and with failed elections, until ctx ends.
func (r *Replica) adaptTimeouts(ctx context.Context) {
	stable, syncs := r.storage.Stable, r.storage.Syncs
	for ledAt := uint64(0); ; { // stable.NewTerms when this node last had a leader
		elected, newTerm, slow := r.election.Next(), stable.Changed.Next(), syncs.Slow.Next()
		terms := stable.NewTerms.Load()
		if r.IsLed() {
			ledAt = terms
			r.slowestPreVote.Store(0)
		}
		_, sync := syncs.Estimates(logstore.SyncTime.Whole)
		sync = max(sync, 2*time.Duration(r.slowestPreVote.Load())/electionSyncs) // An election outlasts two such answers.
		heartbeat, election := r.cfg.timeouts(r.raft.State(), sync, terms-ledAt)
		r.reloading.Lock()
		r.setTimeouts(heartbeat, election)
		r.reloading.Unlock()
		var again <-chan time.Time
		if terms > ledAt || election > r.cfg.ElectionTimeout {
			again = time.After(r.cfg.HeartbeatTimeout / 4) // Nothing announces a first heartbeat, or a disk that is fast again.
		}
		select {
		case <-elected:
		case <-newTerm:
		case <-slow:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// setTimeouts changes Raft's timeouts. r.reloading is held.
func (r *Replica) setTimeouts(heartbeat, election time.Duration) {
	reloadable := r.raft.ReloadableConfig()
	reloadable.HeartbeatTimeout, reloadable.ElectionTimeout = heartbeat, election
	if err := r.raft.ReloadConfig(reloadable); err != nil {
		r.log.Warn().Err(err).Msg("could not change the timeouts of elections")
	}
}

// notePreVote takes the time in which a voter has answered a request for its pre-vote. The library drops answers that come after the
// election timeout, so on a slow link or processor no election would ever begin.
func (r *Replica) notePreVote(took time.Duration) {
	if 2*took > r.cfg.ElectionTimeout && int64(took) > r.slowestPreVote.Load() {
		r.slowestPreVote.Store(int64(took))
		r.election.Raise()
	}
}

// IsLed reports whether this node leads, or has heard from its leader within Config.HeartbeatTimeout.
func (r *Replica) IsLed() bool {
	leader, _ := r.Leader()
	contact := r.lastContact()
	return leader != "" && contact >= 0 && contact < r.cfg.HeartbeatTimeout
}
