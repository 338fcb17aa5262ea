package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// reconcileInterval is the pause between two comparisons of the Raft group with the nodes' records, and
	// between two looks whether the next level is due.
	reconcileInterval = time.Second
	// checkpointInterval is the pause between two comparisons of the nodes' state. They also show that the cluster serves
	// (metadata.StoreConfig.KeepsTime).
	checkpointInterval = 30 * time.Second
	// eraInterval is how often the leader checks whether an era is over.
	eraInterval = time.Second
	// minEraLength leaves time to record an extent that was just stored.
	minEraLength = 2 * time.Second
)

// leadership does the leader's work for the cluster, besides replication.
type leadership struct {
	store   *metadata.Store
	replica *consensus.Replica
	peers   *peers.Watcher
	blobs   *blobstore.Store
	// acme gets the certificate that clients see; nil if it comes from files.
	acme *certificate.ACME
	// acmePanics hears of the panics of that work.
	acmePanics func(*loop.Panic)
	upgrades   *upgrade.Tracker
	log        zerolog.Logger
	// duties are those of the capabilities.
	duties []func(context.Context)
	// downAfter is how long a node may be unreachable before its shards are rebuilt elsewhere.
	downAfter time.Duration
	// eraLength is the minimum length of an era, and so the time that a writer has at least
	// between storing an extent and recording it.
	eraLength time.Duration
}

// Run works until ctx ends, which is when this node no longer leads. Everything it does can be
// repeated or left half done: the next leader continues.
func (l *leadership) Run(ctx context.Context) {
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { l.keepGroup(ctx) })
	if !l.upgrades.AwaitServed(ctx, zerolog.Nop()) { // The node logs its wait already.
		return
	}
	others.Go(func() { l.watchLiveness(ctx) })
	others.Go(func() { l.watchRotation(ctx) })
	others.Go(func() { l.blobs.RepairCluster(ctx) })
	for _, duty := range l.duties {
		others.Go(func() { duty(ctx) })
	}
	if l.acme != nil {
		others.Go(func() { loop.Keep(loop.Optional(ctx, l.acmePanics), l.acme.Keep) })
	}
	others.Go(func() {
		if err := l.store.Run(ctx); err != nil && ctx.Err() == nil {
			l.log.Error().Err(err).Msg("expiry of records ended")
		}
	})
	checkpoint := time.NewTicker(checkpointInterval)
	defer checkpoint.Stop()
	era := time.NewTicker(eraInterval)
	defer era.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-checkpoint.C:
			l.logFailure(ctx, "compare state", l.compareState(ctx))
		case <-era.C:
			l.logFailure(ctx, "begin the next era", l.store.AdvanceEra(ctx, l.eraLength))
		}
	}
}

// keepGroup does what a cluster needs at every level, until ctx ends.
func (l *leadership) keepGroup(ctx context.Context) {
	for loop.Poll(ctx, reconcileInterval) == nil {
		l.logFailure(ctx, "reconcile members", errors.Join(l.recordLostWrites(ctx), l.reconcileMembers(ctx)))
		l.logFailure(ctx, "begin the next level", l.upgrades.RaiseInTime(ctx))
	}
}

func (l *leadership) logFailure(ctx context.Context, duty string, err error) {
	if err != nil && ctx.Err() == nil {
		l.log.Warn().Err(err).Str("duty", duty).Msg("leader's duty failed, will try again")
	}
}

// reconcileMembers makes the Raft group match the nodes' records, for example after an operator
// has removed a node, or a leader died between changing one and the other. This node's own
// state is enough: only the leader changes the group, and it has applied what earlier leaders
// acted on.
func (l *leadership) reconcileMembers(ctx context.Context) error {
	members := l.replica.Status().Members
	var errs []error
	for _, node := range l.store.LocalNodes() {
		var err error
		at := slices.IndexFunc(members, func(m consensus.Member) bool { return m.ID == node.Id })
		elsewhere := slices.ContainsFunc(members, func(m consensus.Member) bool { return m.ID != node.Id && m.Address == node.ClusterAddress })
		switch removed := node.State == atoll.NodeState_NODE_STATE_REMOVED; {
		case removed && at >= 0 && node.Id == l.peers.Self():
			err = l.resign(ctx)
		case removed && at >= 0:
			err = l.replica.RemoveNode(ctx, node.Id)
		case elsewhere: // It has moved, and another node has its address. It reports its new one when it is back.
			continue
		case !removed && (at < 0 || members[at].Address != node.ClusterAddress):
			err = l.replica.AddNode(ctx, node.Id, node.ClusterAddress)
		default:
			continue
		}
		if err != nil { // one failure must not hold up the others
			errs = append(errs, fmt.Errorf("node %s: %w", node.Name, err))
		}
	}
	return errors.Join(errs...)
}

// resign hands leadership over, since a leader can't reliably remove itself from the group: the
// next one does that.
func (l *leadership) resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, operator.HandOverTimeout)
	defer cancel()
	return l.replica.TransferLeadership(ctx)
}

// compareState makes every node compare its state with the majority's.
func (l *leadership) compareState(ctx context.Context) error {
	members := l.peers.Members()
	reports := make([]metadata.CheckpointReport, 0, len(members))
	for _, member := range members {
		stats := l.peers.OwnHeartbeat()
		if member.Id != l.peers.Self() {
			answer, _, ok := l.peers.LastHeartbeat(member.Id)
			if !ok {
				continue
			}
			stats = answer
		}
		reports = append(reports, metadata.CheckpointReport{
			LogIndex: stats.CheckpointIndex, Hash: stats.CheckpointHash,
			Clock: l.peers.ClockOf(member), Running: time.Duration(max(1, stats.RunningMs)) * time.Millisecond,
		})
	}
	return l.store.Checkpoint(ctx, len(members), reports)
}
