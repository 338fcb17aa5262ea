package metadata

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

// Every state since the first release opens, and Apply replays its log by the rules of its level. But only Apply and
// Archive know those rules. The rest of the program takes for granted that the cluster has at least ServedLevel, which
// saves each feature from asking whether it exists yet.
//
// A state below that level is outdated. Its node takes part in Raft, but serves no client and does no background work
// until the leader has raised the level (node/cluster/upgrade). That happens by log entries and never at opening, since all
// replicas must change at the same log index. Operators can read such a state through the socket, where the buckets of
// later levels are empty, and can change only what keeps the cluster together.

// ServedLevel is the lowest level at which a cluster serves. It is that of the last release.
const ServedLevel uint32 = 7

// IsOutdated reports whether this node's state is below ServedLevel. That of a new node is, until it has caught up.
func (s *Store) IsOutdated() bool { return s.Level() < ServedLevel }

// CheckServed fails if the cluster is below ServedLevel. It asks other nodes only while this node's state is.
// Errors: ErrOutdated, ErrUnavailable.
func (s *Store) CheckServed(ctx context.Context) error {
	if !s.IsOutdated() {
		return nil
	}
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	switch {
	case !s.IsOutdated():
		return nil
	case s.ClusterID() == "":
		return fmt.Errorf("%w: the cluster is being founded", ErrUnavailable)
	default:
		return ErrOutdated
	}
}

// keepsClusterTogether reports whether a cluster may need a command to get a leader, or to reach ServedLevel.
func keepsClusterTogether(command *proto.Command) bool {
	switch command.GetBody().(type) {
	case *proto.Command_InitCluster, *proto.Command_RaiseLevel:
	case *proto.Command_PutNode, *proto.Command_SetNodeState, *proto.Command_SetLostWrites:
	case *proto.Command_PutAuthority:
	case *proto.Command_PutJoinToken, *proto.Command_RedeemJoinToken, *proto.Command_DeleteJoinToken:
	case *proto.Command_PutSettings: // They have the hold of the upgrade.
	default:
		return false
	}
	return true
}
