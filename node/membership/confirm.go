package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/node/pause"
)

// Formation.Run goes by the node's own state, so that it needs no quorum. But a crash takes the state back, maybe to before a move
// that the operator has undone since. The others then look for the node elsewhere, and nothing would ever tell it so. So a member
// notes in its folder that it is asking for another record, until its state durably has the cluster's.
//
// Without that note a node must not announce itself: it may be the copy that was left behind when the folder moved, and would take
// the vote of the real one with an older log. A copy with the note, or with other settings, is not kept out (docs/operations.md).

// confirmTimeout is how long a node waits to hear from its cluster before it says where it is.
const confirmTimeout = 2 * time.Second

// Confirm ends a change of this node's record, begun by this process or an earlier one. It returns when the record is as configured
// in the cluster and on this node's disk, or when ctx ends. sync makes the state durable.
func (f *Formation) Confirm(ctx context.Context, sync func() error) error {
	if !f.Folder.Identity.Announcing {
		return nil
	}
	nextLog := time.Now().Add(waitingLogInterval)
	for admitted := false; !f.isConfirmed(ctx); {
		if !admitted {
			err := f.announce(ctx, f.Replica.IsLeader())
			admitted = err == nil || errors.Is(err, errNotCaughtUp)
			if !admitted && time.Now().After(nextLog) {
				nextLog = time.Now().Add(waitingLogInterval)
				f.Log.Warn().Err(err).Msg("could not tell the cluster this node's address yet, trying again")
			}
		}
		if pause.Sleep(ctx, formationInterval) != nil {
			return nil
		}
	}
	if err := sync(); err != nil {
		return fmt.Errorf("confirm this node's record: %w", err)
	}
	return f.Folder.SetAnnouncing(false)
}

// isConfirmed is isMember on the cluster's newest state.
func (f *Formation) isConfirmed(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return f.Store.CatchUp(ctx) == nil && f.isMember()
}
