package consensus

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// Raft keeps a leader for as long as its small heartbeats get through, even if the followers can't call it, or its entries are lost.
// So a leader that is impaired (Config.Impaired) resigns, and an impaired node leaves elections to the others. Nothing here is
// needed for safety: to the library, these are a transfer of leadership and lost messages.

// These times are in Config.HeartbeatTimeouts.
const (
	// resignAfter is how long a leader must have been impaired.
	resignAfter = 1
	// abstainFor is how long an impaired node waits for the others to elect a leader. After that, it is better than none.
	abstainFor = 5
	// lastResortFor is how long a node may lead that was impaired when it was elected.
	lastResortFor = 30
)

// errImpaired is why an impaired node does not send a message.
var errImpaired = errors.New("this node is in maintenance, or its network or disk works badly, so it leaves leadership to others")

// impairment tells the transport what not to send.
type impairment struct {
	// abstains is set while this node asks for no pre-votes.
	abstains atomic.Bool
	// resignedTerm is the term in which it sends no more entries or heartbeats; 0 for none.
	resignedTerm atomic.Uint64
}

func (r *Replica) isImpaired(id string) bool { return r.cfg.Impaired != nil && r.cfg.Impaired(id) }

// watchImpairment keeps this node from leading while it is impaired, until ctx ends.
func (r *Replica) watchImpairment(ctx context.Context) {
	unit := r.cfg.HeartbeatTimeout
	var lastLed, resignAt time.Time
	for loop.Poll(ctx, unit/4) == nil {
		if r.IsLed() {
			lastLed = time.Now()
		}
		impaired := r.isImpaired(r.cfg.NodeID)
		r.impairment.abstains.Store(impaired && time.Since(lastLed) < abstainFor*unit)
		switch {
		case !impaired:
			resignAt = time.Now().Add(resignAfter * unit)
		case !r.IsLeader():
			resignAt = time.Now().Add(lastResortFor * unit)
		case time.Now().After(resignAt):
			r.resign(ctx)
			resignAt = time.Now().Add(lastResortFor * unit)
		}
	}
}

// resign hands leadership over. If that fails, this node falls silent for the rest of its term, so that the others elect a leader,
// provided that they are enough for that.
func (r *Replica) resign(ctx context.Context) {
	term := r.raft.CurrentTerm()
	_, others, needed := r.electorate()
	if len(others) == 0 {
		return
	}
	r.log.Warn().Msg("giving up leadership, since this node is in maintenance, or its network or disk works badly")
	ctx, cancel := context.WithTimeout(ctx, probeTimeout+r.cfg.ElectionTimeout)
	defer cancel()
	if err := r.TransferLeadership(ctx); err != nil && len(others) >= needed {
		r.log.Info().Err(err).Msg("leadership not handed over; the others will elect a leader")
		r.impairment.resignedTerm.Store(term)
	}
}
