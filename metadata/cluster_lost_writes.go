package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

func init() { declareCommand((*commandTx).setLostWrites, commandKind{level: 3, atStandby: true}) }

// setLostWrites marks a node that has writes which the cluster has lost, or takes the mark off.
func (c *commandTx) setLostWrites(command *proto.SetLostWrites) error {
	node, err := c.requireNode(command.GetId())
	switch {
	case err != nil:
		return err
	case node.GetState() == proto.NodeState_NODE_STATE_REMOVED:
		return refuse(proto.Refusal_REFUSAL_NODE_REMOVED, "node %s", command.GetId())
	case command.GetLost() == (node.GetLostWritesUnixMs() != 0):
		return nil
	}
	node.LostWritesUnixMs = 0
	if command.GetLost() {
		node.LostWritesUnixMs = max(c.now, 1)
	}
	c.republish = true
	return c.put(bucketNodes, keyOf(command.GetId()), node)
}

// SetLostWrites records whether a node has acknowledged writes that the cluster has lost. Errors:
// ErrNodeUnknown, ErrNodeRemoved, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) SetLostWrites(ctx context.Context, id string, lost bool) error {
	return s.submit(ctx, &proto.SetLostWrites{Id: id, Lost: lost})
}
