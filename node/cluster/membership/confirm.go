package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// Formation.Run goes by the node's own state, so that it needs no quorum. But a crash takes the state back, maybe to before a move
// that the operator has undone since. The others then look for the node elsewhere, and nothing would ever tell it so. So a member
// notes in its folder that it is asking for another record, until its state durably has the cluster's.
//
// Without that note a node may be the copy that was left behind when the folder moved. It can't take the place of a node that runs
// (twins.go), but it could take that of one that is restarting. So it waits before it announces itself (Reclaim).

// confirmTimeout is how long a node waits to hear from its cluster before it says where it is.
const confirmTimeout = 2 * time.Second

const (
	// reclaimChecks is how many checks, one in each twinInterval, must find that the cluster expects this node elsewhere.
	reclaimChecks = 8
	// reclaimLevel is the level from which a node with older data gives no vote, so that it may take a newer copy's place.
	reclaimLevel = 3
)

// Reclaim announces this node whenever the others have for some time looked for it at an address where it is not, as after the
// restore of a snapshot from before a move. elsewhere returns those addresses. It returns ErrCopy, or nil when ctx ends.
func (f *Formation) Reclaim(ctx context.Context, elsewhere func() []string) error {
	for checks := 0; loop.Poll(ctx, twinInterval) == nil; {
		addresses := elsewhere()
		if checks++; len(addresses) == 0 || f.Replica.IsLed() {
			checks = 0
		}
		if checks < reclaimChecks {
			continue
		}
		checks = 0
		event := f.Log.Warn().Str("expected_at", addresses[0]).Str("address", f.Self.ClusterAddress)
		if f.Store.Level() < reclaimLevel {
			event.Msg("this data folder is from before the node moved: start the newer folder, or move all but shards out of this one to join as a new node")
			continue
		}
		event.Msg("this data folder is from before the node moved, and the newer one does not run: telling the cluster this address")
		if copied := asCopy(f.announce(ctx, false)); copied != nil { // After other errors, the next checks try again.
			return copied
		}
	}
	return nil
}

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
			if copied := asCopy(err); copied != nil {
				return copied
			}
			admitted = err == nil || errors.Is(err, errNotCaughtUp)
			if !admitted && time.Now().After(nextLog) {
				nextLog = time.Now().Add(waitingLogInterval)
				f.Log.Warn().Err(err).Msg("could not tell the cluster this node's address yet, trying again")
			}
		}
		if loop.Sleep(ctx, formationInterval) != nil {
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
