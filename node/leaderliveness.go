package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// livenessInterval is how often the leader compares which nodes answer with their records.
const livenessInterval = time.Second

// watchLiveness keeps recording which nodes are alive, until ctx ends.
func (l *leadership) watchLiveness(ctx context.Context) {
	recorded := make(map[string]bool)
	for loop.Poll(ctx, livenessInterval) == nil {
		if err := l.recordLiveness(ctx, recorded); err != nil && ctx.Err() == nil {
			l.log.Warn().Err(err).Msg("could not record which nodes are alive, trying again")
		}
	}
}

// recordLiveness proposes changes. This node's own state is enough, since it has applied all
// that was recorded before it began to lead. recorded has the ids of the nodes whose liveness
// this leader has recorded, or tried to.
func (l *leadership) recordLiveness(ctx context.Context, recorded map[string]bool) error {
	var errs []error
	for _, node := range l.peers.Members() {
		seen := l.peers.Sighting(node)
		if recorded[node.Id] {
			seen.RecordedFor = 0
		}
		now := seen.Liveness(l.downAfter)
		if now == node.Liveness {
			continue
		}
		recorded[node.Id] = true // also if the outcome is unknown
		err := l.store.SetLiveness(ctx, node, now)
		if errors.Is(err, metadata.ErrNodeRemoved) || errors.Is(err, metadata.ErrPrecondition) {
			continue // another node leads, most likely
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", node.Name, err))
			continue
		}
		event := l.log.Warn()
		if now == atoll.Liveness_LIVENESS_UNSPECIFIED {
			event = l.log.Info()
		}
		event.Str("peer", node.Name).Str("liveness", livenessWord(now)).Dur("silence", seen.Silence).Msg("liveness recorded")
	}
	return errors.Join(errs...)
}

// livenessWord returns the operator's word for a liveness.
func livenessWord(l atoll.Liveness) string {
	switch l {
	case atoll.Liveness_LIVENESS_UNREACHABLE:
		return cluster.StateUnreachable
	case atoll.Liveness_LIVENESS_DOWN:
		return cluster.StateDown
	default:
		return "alive"
	}
}
