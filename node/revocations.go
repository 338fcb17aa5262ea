package node

import (
	"context"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// A node without a quorum answers from its own state, which may lack a revocation. One that has just started can't know how much it has
// missed, so it serves no client yet. One that was cut off while it ran goes on, and whoever revokes something is told of it.

const (
	// confirmTimeout is how long a revocation waits for the other nodes, and confirmPause how long between two questions to one.
	confirmTimeout, confirmPause = time.Second, 20 * time.Millisecond
)

// awaitLeader returns once this node has heard from a leader since its start.
// Errors: metadata.ErrUnavailable, metadata.ErrOutdated.
func (p *parts) awaitLeader(ctx context.Context) error {
	if err := p.store.CheckServed(ctx); err != nil {
		return err
	}
	if p.ready.hasHeard() {
		return nil
	}
	err := p.store.CatchUp(ctx)
	if err == nil {
		p.ready.heard.Store(true)
	}
	return err
}

// nodesBehind names the other nodes that serve clients, and don't confirm that they have all that this one has acknowledged.
func (p *parts) nodesBehind(ctx context.Context) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	_ = p.store.CatchUp(ctx) // Without a quorum, no other node confirms anything either.
	index, _ := p.machine.Applied()
	members := p.peers.Members()
	confirmed := make([]bool, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() { confirmed[i] = member.Witness || member.Id == p.self.Id || p.hasApplied(ctx, member.Id, index) })
	}
	asking.Wait()
	for i, member := range members {
		if !confirmed[i] {
			names = append(names, member.Name)
		}
	}
	return names
}

func (p *parts) hasApplied(ctx context.Context, nodeID string, index uint64) bool {
	for p.peers.Reachable(nodeID) {
		applied, err := p.peers.AskApplied(ctx, nodeID)
		if applied >= index {
			return true
		}
		if err != nil || loop.Sleep(ctx, confirmPause) != nil {
			break
		}
	}
	return false
}
