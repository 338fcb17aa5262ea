package node

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/node/membership"
	"github.com/atollregistry/atoll/node/transport"
)

// removalPoll is the pause between two checks whether this node was removed.
const removalPoll = time.Second

// isRemoved reports whether this node was removed, by its own state or another node's answer: a
// node that was away then no longer gets it from the log.
func (p *parts) isRemoved() bool {
	return p.peers.Removed.Load() || transport.WasRemoved(p.store.LocalNodes(), p.self.Id)
}

// awaitRemoval returns true once this node was removed and is out of the Raft group, or false
// when ctx ends. If a voter ended at once, a group that still counts on it would miss it, and a
// leader has to hand over first.
func (p *parts) awaitRemoval(ctx context.Context) bool {
	for !p.isRemoved() {
		if loop.Poll(ctx, removalPoll) != nil {
			return false
		}
	}
	p.log.Warn().Msg("this node was removed from the cluster: stopping")
	p.ready.closing.Store(true)
	leaving, cancel := context.WithTimeout(ctx, transport.LeaveTimeout)
	defer cancel()
	for membership.InGroup(p.replica, p.self.Id) && loop.Sleep(leaving, removalPoll) == nil {
	}
	return ctx.Err() == nil
}

// awaitSuperseded returns an error once a recovered cluster has replaced this node's, or nil when ctx ends.
func (p *parts) awaitSuperseded(ctx context.Context) error {
	select {
	case err := <-p.peers.Superseded:
		return err
	case <-ctx.Done():
		return nil
	}
}
