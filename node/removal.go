package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/membership"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/proto"
)

// removalPoll is the pause between two checks whether this node was removed.
const removalPoll = time.Second

// isRemoved reports whether this node was removed, by its own state or another node's answer: a
// node that was away then no longer gets it from the log.
func (p *parts) isRemoved() bool {
	return p.peers.Removed.Load() || transport.WasRemoved(p.store.LocalNodes(), p.self.Id)
}

// errReplacedHere says that a member has this node's name and address, as after a start with an empty mount point. That member does not
// run, since this process has its port, so the cluster waits for a node here.
var errReplacedHere = errors.New("a start with another data folder has replaced it")

func (p *parts) wasReplacedHere(ctx context.Context) bool {
	return slices.ContainsFunc(p.members(), func(member *proto.Node) bool {
		answer, _ := p.pool.AskAbout(ctx, member.ClusterAddress, p.self.Id) // Another may answer.
		return answer.GetSuccessorAddress() == p.self.ClusterAddress
	})
}

// awaitRemoval returns ErrRemoved once this node was removed and is out of the Raft group, or nil
// when ctx ends. If a voter ended at once, a group that still counts on it would miss it, and a
// leader has to hand over first.
func (p *parts) awaitRemoval(ctx context.Context) error {
	for !p.isRemoved() {
		if loop.Poll(ctx, removalPoll) != nil {
			return nil
		}
	}
	p.log.Warn().Msg("this node was removed from the cluster: stopping")
	p.ready.closing.Store(true)
	if p.wasReplacedHere(ctx) {
		return fmt.Errorf("%w: %w", errReplacedHere, identity.ErrRemoved)
	}
	leaving, cancel := context.WithTimeout(ctx, transport.LeaveTimeout)
	defer cancel()
	for membership.InGroup(p.replica, p.self.Id) && loop.Sleep(leaving, removalPoll) == nil {
	}
	if ctx.Err() != nil {
		return nil
	}
	return identity.ErrRemoved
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
