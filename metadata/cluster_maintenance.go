package metadata

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const (
	// maintenanceLevel is the level from which nodes can be in maintenance.
	maintenanceLevel = 5
	// MaxMaintenance bounds how long one command holds off a node's repair.
	MaxMaintenance = 7 * 24 * time.Hour
)

func init() {
	declareCommand((*commandTx).setMaintenance, commandKind{level: maintenanceLevel, record: (*commandTx).recordMaintenance, atStandby: true})
}

func (c *commandTx) setMaintenance(command *proto.SetMaintenance) error {
	node, err := c.requireNode(command.GetId())
	switch {
	case err != nil:
		return err
	case node.GetState() == proto.NodeState_NODE_STATE_REMOVED:
		return refuse(proto.Refusal_REFUSAL_NODE_REMOVED, "node %s", command.GetId())
	case command.GetDurationMs() < 0 || command.GetDurationMs() > MaxMaintenance.Milliseconds():
		return invalid("a maintenance of %d ms is not between 0 and %s", command.GetDurationMs(), MaxMaintenance)
	}
	node.MaintenanceUntilUnixMs = 0
	if command.GetDurationMs() > 0 {
		node.MaintenanceUntilUnixMs = c.now + command.GetDurationMs()
	}
	c.republish = true
	return c.put(bucketNodes, keyOf(command.GetId()), node)
}

func (c *commandTx) recordMaintenance() error {
	node, err := c.requireNode(c.command.GetSetMaintenance().GetId())
	if err != nil {
		return err
	}
	return c.recordAction(proto.ChangeAction_CHANGE_ACTION_NODE_CHANGED, node.GetName())
}

// SetMaintenance puts a node into maintenance for so long from now on; 0 ends it. Errors: ErrNodeUnknown, ErrNodeRemoved,
// ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) SetMaintenance(ctx context.Context, id string, lasts time.Duration) error {
	return s.submit(ctx, &proto.SetMaintenance{Id: id, DurationMs: lasts.Milliseconds()})
}
