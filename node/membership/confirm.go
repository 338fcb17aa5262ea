package membership

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/node/pause"
)

// confirmTimeout is how long a node that has started waits to hear from its cluster before it says where it is.
const confirmTimeout = 2 * time.Second

// Confirm returns when the cluster is known to have this node's record as configured, or when ctx ends.
//
// Run goes by the node's own state, so that it needs no quorum. But a crash takes the state back, maybe to before a move that
// the operator has undone since. The others then look for the node elsewhere, and nothing would ever tell it so.
func (f *Formation) Confirm(ctx context.Context) {
	nextLog := time.Now().Add(waitingLogInterval)
	for !f.isConfirmed(ctx) {
		err := f.announce(ctx, f.Replica.IsLeader())
		if err == nil || errors.Is(err, errNotCaughtUp) {
			return
		}
		if time.Now().After(nextLog) {
			nextLog = time.Now().Add(waitingLogInterval)
			f.Log.Warn().Err(err).Msg("could not tell the cluster that this node is back, trying again")
		}
		if pause.Sleep(ctx, formationInterval) != nil {
			return
		}
	}
}

// isConfirmed is isMember on the cluster's newest state.
func (f *Formation) isConfirmed(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return f.Store.CatchUp(ctx) == nil && f.isMember()
}
