package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/operator"
)

// What a node does around the guard against rollbacks, which is in consensus (docs/recover.md#a-node-was-reset-to-a-snapshot).

// guardLevel is the level at which all nodes have the guard.
const guardLevel = 3

const (
	// stalemateInterval is the pause between two checks whether a rollback keeps the cluster from electing a leader.
	stalemateInterval = time.Second
	// silentChecks is how many of them in a row must find that before it is logged, and deadlockChecks how many if all voters
	// answer, so that an election is due. stalemateLogInterval is how often it is then logged.
	silentChecks, deadlockChecks = 3, 60
	stalemateLogInterval         = 30 * time.Second
)

// noteCaughtUp is called by the replica after a rollback, and must not block it. The shards that this node got since the snapshot are
// gone, and are rebuilt once it has reported them.
func (p *parts) noteCaughtUp() {
	if blobs := p.sweeps.Load(); blobs != nil {
		blobs.CompareShards()
	}
}

// logStalemates tells the operator what to do while a rollback keeps the cluster from electing a leader, until ctx ends.
func (p *parts) logStalemates(ctx context.Context) error {
	var logged time.Time
	for found := 0; loop.Poll(ctx, stalemateInterval) == nil; {
		rolledBack, silent := operator.Stalemate(p.replica, p.members())
		if found++; len(rolledBack) == 0 {
			found = 0
		}
		switch {
		case time.Since(logged) < stalemateLogInterval:
		case len(silent) > 0 && found >= silentChecks:
			logged = time.Now()
			p.log.Warn().Strs("waiting", rolledBack).Strs("silent", silent).Msgf(
				"there is no leader: nodes that run on older data wait for voters that may have newer writes. Start the silent nodes. "+
					"If they are gone for good, run 'atoll cluster continue --without %s', which gives up what only they had", strings.Join(silent, ","))
		case found >= deadlockChecks && !p.replica.RolledBack():
			logged = time.Now()
			p.log.Warn().Strs("waiting", rolledBack).Msg("there is no leader, although all voters answer: the nodes that run on older data may not know " +
				"this node as a voter. If so, 'atoll cluster recover' on this node keeps all writes (docs/recover.md#a-node-was-reset-to-a-snapshot)")
		}
	}
	return nil
}

// recordLostWrites has the leader mark the nodes that stop because they have writes which the cluster lacks. The mark outlives them:
// the status shows it, and no shards are swept until 'atoll node rescue' takes it off.
func (l *leadership) recordLostWrites(ctx context.Context) error {
	lost := make(map[string]bool)
	for _, member := range l.replica.Status().Members {
		lost[member.ID] = member.LostWrites
	}
	for _, node := range l.peers.Members() {
		if !lost[node.Id] || node.LostWritesUnixMs != 0 {
			continue
		}
		l.log.Error().Str("peer", node.Name).Msg("a node has acknowledged writes that the cluster has lost, and has stopped: run 'atoll node rescue' on its machine")
		if err := l.store.SetLostWrites(ctx, node.Id, true); err != nil {
			return fmt.Errorf("node %s: %w", node.Name, err)
		}
	}
	return nil
}

// HasLostWrites reports whether a node has ended because it has acknowledged writes that its cluster has lost.
func HasLostWrites(err error) bool { return errors.Is(err, consensus.ErrWritesLost) }

// explainLostWrites adds what to do to such an error.
func explainLostWrites(err error) error {
	if !HasLostWrites(err) {
		return err
	}
	return fmt.Errorf("%w: other nodes were reset to older data while this one was away. Nothing here was overwritten. "+
		"Keep this data folder, and run 'atoll node rescue' with this node's settings to bring the missing tags and images back", err)
}
