package metadata

import (
	"context"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// This file is about the nodes that may hold shards. consensus knows which of them vote.

func init() {
	declareCommand((*commandTx).initCluster, commandKind{atStandby: true})
	declareCommand((*commandTx).putNode, commandKind{atStandby: true})
	declareCommand((*commandTx).setNodeState, commandKind{record: (*commandTx).recordNodeState, atStandby: true})
	declareCommand((*commandTx).setLiveness, commandKind{atStandby: true})
}

func (c *commandTx) initCluster(command *proto.InitCluster) error {
	if !isName(command.GetClusterId()) {
		return invalid("cluster id %q", command.GetClusterId())
	}
	if err := policy.Check(command.GetPolicy()); err != nil {
		return invalid("policy: %v", err)
	}
	id, err := c.clusterID()
	if err != nil {
		return err
	}
	if id != "" && id != command.GetClusterId() {
		return refuse(proto.Refusal_REFUSAL_CLUSTER_ID, "the cluster is %s, not %s", id, command.GetClusterId())
	}
	c.republish = true
	if err := c.PutValue(bucketCluster, []byte(keyClusterID), []byte(command.GetClusterId())); err != nil || id != "" || command.GetLevel() <= c.level {
		return err
	}
	if err := c.enterLevel(command.GetLevel()); err != nil {
		return err
	}
	if command.GetPolicy() != nil && c.policy.Revision() == 0 {
		if err := c.savePolicy(command.GetPolicy()); err != nil {
			return err
		}
	}
	if key := command.GetSealKeyId(); key != "" {
		if err := c.putSealing(&proto.Sealing{KeyId: key, KeySinceUnixMs: c.now}); err != nil {
			return err
		}
	}
	return c.foundSettings(command)
}

// putNode adds a node, or updates what its operator has configured. Its state, and when it joined, stay.
func (c *commandTx) putNode(command *proto.PutNode) error {
	if !isName(command.GetNode().GetId()) || !isName(command.GetNode().GetName()) {
		return invalid("node %q with the name %q", command.GetNode().GetId(), command.GetNode().GetName())
	}
	if command.GetReplacesId() == command.GetNode().GetId() {
		return invalid("node %s replaces itself", command.GetReplacesId())
	}
	node := pb.Clone(command.GetNode()).(*proto.Node)
	node.State, node.JoinedUnixMs = proto.NodeState_NODE_STATE_ACTIVE, c.now
	node.Liveness, node.LivenessUnixMs, node.LostWritesUnixMs = proto.Liveness_LIVENESS_UNSPECIFIED, 0, 0
	node.MaintenanceUntilUnixMs = 0
	var old proto.Node
	known, err := c.Record(bucketNodes, keyOf(node.GetId()), &old)
	if err != nil {
		return err
	}
	if known {
		if old.GetState() == proto.NodeState_NODE_STATE_REMOVED {
			return refuse(proto.Refusal_REFUSAL_NODE_REMOVED, "node %s", node.GetId())
		}
		if node.GetWitness() != old.GetWitness() { // There are witnesses only from level 3 on.
			return invalid("node %s can't become or cease to be a witness: remove it, and let it join with an empty data folder", node.GetName())
		}
		node.State, node.JoinedUnixMs = old.GetState(), old.GetJoinedUnixMs()
		node.Liveness, node.LivenessUnixMs, node.LostWritesUnixMs = old.GetLiveness(), old.GetLivenessUnixMs(), old.GetLostWritesUnixMs()
		node.MaintenanceUntilUnixMs = old.GetMaintenanceUntilUnixMs()
	}
	if command.GetReplacesId() != "" {
		if err := c.replaceNode(command.GetReplacesId(), node); err != nil {
			return err
		}
	}
	if err := c.checkNodeName(node); err != nil {
		return err
	}
	c.republish = true
	return c.put(bucketNodes, keyOf(node.GetId()), node)
}

// replaceNode removes the node whose place the successor takes. Both must have the same role: a witness that has lost its disk,
// and is merely started without that setting, must not receive shards.
func (c *commandTx) replaceNode(id string, successor *proto.Node) error {
	var old proto.Node
	found, err := c.Record(bucketNodes, keyOf(id), &old)
	switch {
	case err != nil:
		return err
	case !found || old.GetWitness() == successor.GetWitness():
		return c.removeNode(id)
	case old.GetWitness():
		return invalid("node %s was a witness: start it with --witness, or run 'atoll node remove %[1]s' first to store shards on it", old.GetName())
	default:
		return invalid("node %s held shards: start it without --witness, or run 'atoll node remove %[1]s' first to make it a witness", old.GetName())
	}
}

// checkNodeName refuses a name that another node has. Names of removed nodes are free.
func (c *commandTx) checkNodeName(node *proto.Node) error {
	nodes, err := c.nodes()
	if err != nil {
		return err
	}
	for _, other := range nodes {
		if other.GetName() == node.GetName() && other.GetId() != node.GetId() &&
			other.GetState() != proto.NodeState_NODE_STATE_REMOVED {
			return refuse(proto.Refusal_REFUSAL_NODE_NAME_TAKEN, "node %s has the name %q", other.GetId(), other.GetName())
		}
	}
	return nil
}

// removeNode marks a node as removed. Expire releases its shards in many commands, since there may be millions.
func (c *commandTx) removeNode(id string) error {
	node, err := c.requireNode(id)
	if err != nil {
		return err
	}
	node.State = proto.NodeState_NODE_STATE_REMOVED
	c.republish = true
	return c.put(bucketNodes, keyOf(id), node)
}

// requireNode returns the record of a node, and refuses the command if there is none.
func (c *commandTx) requireNode(id string) (*proto.Node, error) {
	node, err := c.view.findRecord[*proto.Node](bucketNodes, keyOf(id))
	if err == nil && node == nil {
		return nil, refuse(proto.Refusal_REFUSAL_NODE_UNKNOWN, "node %q", id)
	}
	return node, err
}

func (c *commandTx) setNodeState(command *proto.SetNodeState) error {
	node, err := c.requireNode(command.GetId())
	switch {
	case err != nil:
		return err
	case node.GetState() == command.GetState():
		return nil
	case node.GetState() == proto.NodeState_NODE_STATE_REMOVED:
		return refuse(proto.Refusal_REFUSAL_NODE_REMOVED, "node %s", command.GetId())
	}
	if command.GetMustBeEmpty() {
		if err := c.checkEmpty(command.GetId()); err != nil {
			return err
		}
	}
	if len(command.GetActive()) > 0 {
		if err := c.checkActive(command.GetActive()); err != nil {
			return err
		}
	}
	switch command.GetState() {
	case proto.NodeState_NODE_STATE_REMOVED:
		return c.removeNode(command.GetId())
	case proto.NodeState_NODE_STATE_ACTIVE, proto.NodeState_NODE_STATE_DRAINING:
		node.State = command.GetState()
		c.republish = true
		return c.put(bucketNodes, keyOf(command.GetId()), node)
	default:
		return invalid("node state %v", command.GetState())
	}
}

func (c *commandTx) recordNodeState() error {
	var node proto.Node
	if _, err := c.Record(bucketNodes, keyOf(c.command.GetSetNodeState().GetId()), &node); err != nil {
		return err
	}
	return c.recordAction(proto.ChangeAction_CHANGE_ACTION_NODE_CHANGED, node.GetName())
}

// checkActive refuses the command unless the active nodes are those that its proposer counted on.
func (c *commandTx) checkActive(expected []string) error {
	nodes, err := c.nodes()
	if err != nil {
		return err
	}
	if active := activeIDs(nodes); !slices.Equal(active, expected) {
		return refuse(proto.Refusal_REFUSAL_PRECONDITION, "the active nodes are %v, not %v", active, expected)
	}
	return nil
}

func activeIDs(nodes []*proto.Node) (ids []string) {
	for _, node := range nodes {
		if node.GetState() == proto.NodeState_NODE_STATE_ACTIVE {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}

// checkEmpty refuses a node that holds shards.
func (c *commandTx) checkEmpty(id string) error {
	var usage proto.ShardUsage
	if _, err := c.Record(bucketShardUsage, keyOf(id), &usage); err != nil {
		return err
	}
	if usage.GetShards() > 0 {
		return refuse(proto.Refusal_REFUSAL_NODE_NOT_EMPTY, "node %s holds %d shards", id, usage.GetShards())
	}
	return nil
}

// setLiveness records what the leader has seen of a node, unless something was recorded since the leader looked:
// a former leader that was paused may have seen what is long out of date.
func (c *commandTx) setLiveness(command *proto.SetLiveness) error {
	node, err := c.requireNode(command.GetId())
	switch {
	case err != nil:
		return err
	case node.GetState() == proto.NodeState_NODE_STATE_REMOVED:
		return refuse(proto.Refusal_REFUSAL_NODE_REMOVED, "node %s", command.GetId())
	case command.SeenUnixMs != nil && command.GetSeenUnixMs() != node.GetLivenessUnixMs():
		return refuse(proto.Refusal_REFUSAL_PRECONDITION, "the liveness of node %s was recorded by another leader meanwhile", command.GetId())
	case node.GetLiveness() == command.GetLiveness():
		return nil
	case command.GetLiveness() < 0 || command.GetLiveness() > proto.Liveness_LIVENESS_DOWN:
		return invalid("liveness %v", command.GetLiveness())
	}
	node.Liveness, node.LivenessUnixMs = command.GetLiveness(), c.now
	c.republish = true
	return c.put(bucketNodes, keyOf(command.GetId()), node)
}

// isAvailable is countsShards for the node with an id.
func (v view) isAvailable(id string) (bool, error) {
	var node proto.Node
	found, err := v.Record(bucketNodes, keyOf(id), &node)
	return found && countsShards(&node), err
}

// countsShards reports whether the node's shards count: it is neither removed nor down.
func countsShards(node *proto.Node) bool {
	return node.GetState() != proto.NodeState_NODE_STATE_REMOVED && node.GetLiveness() != proto.Liveness_LIVENESS_DOWN
}

// nodes returns all nodes, including removed ones, sorted by id.
func (v view) nodes() (nodes []*proto.Node, err error) {
	return v.recordsIn[*proto.Node](bucketNodes, span{})
}

// clusterID returns the cluster's id, or an empty string if it has none yet.
func (v view) clusterID() (string, error) {
	value, _, err := v.Value(bucketCluster, []byte(keyClusterID))
	return string(value), err
}

// Nodes returns all nodes, including removed ones, sorted by id. Error: ErrUnavailable.
func (s *Store) Nodes(ctx context.Context) ([]*proto.Node, error) {
	return s.readCurrent(ctx, view.nodes)
}

// LocalNodes returns all nodes that this node knows, including removed ones, sorted by id, without asking other nodes.
// The slice and its messages are shared: callers must not change them.
func (s *Store) LocalNodes() []*proto.Node { return s.machine.Nodes() }

// ClusterID returns the cluster's id as this node knows it, or an empty string.
func (s *Store) ClusterID() string { return s.machine.ClusterID() }

// InitCluster gives a new cluster its id, its policy and the newest level. Errors: ErrClusterID, ErrInvalid, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) InitCluster(ctx context.Context, clusterID string) error {
	return s.submit(ctx, &proto.InitCluster{
		ClusterId: clusterID, Level: NewestLevel, Inventory: s.cfg.FoundsWithInventory, Policy: policy.Initial(), SealKeyId: s.SealKeys().Newest(),
	})
}

// PutNode adds a node, or updates its name, addresses, zone and capacity. If replacesID is not empty, the node takes
// over that node's name, and that node is removed in the same step. Errors: ErrNodeNameTaken, ErrNodeRemoved,
// ErrNodeUnknown for replacesID, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutNode(ctx context.Context, node *proto.Node, replacesID string) error {
	return s.submit(ctx, &proto.PutNode{Node: node, ReplacesId: replacesID})
}

// SetNodeState makes a node active or draining, or removes it for good. Errors:
// ErrNodeUnknown, ErrNodeRemoved, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) SetNodeState(ctx context.Context, id string, state proto.NodeState) error {
	return s.submit(ctx, &proto.SetNodeState{Id: id, State: state})
}

// DrainNode makes a node draining after check has found that the other nodes can take its place. Two concurrent drains
// could each count on the other's node, so it fails with ErrPrecondition if any node was drained, removed or added
// since check began; the caller may try again. Other errors: those of check and of SetNodeState.
func (s *Store) DrainNode(ctx context.Context, id string, check func() error) error {
	active := activeIDs(s.LocalNodes())
	if err := check(); err != nil {
		return err
	}
	return s.submit(ctx, &proto.SetNodeState{Id: id, State: proto.NodeState_NODE_STATE_DRAINING, Active: active})
}

// RemoveEmptyNode removes a node for good, unless it holds shards. Errors:
// ErrNodeNotEmpty, and those of SetNodeState.
func (s *Store) RemoveEmptyNode(ctx context.Context, id string) error {
	return s.submit(ctx, &proto.SetNodeState{Id: id, State: proto.NodeState_NODE_STATE_REMOVED, MustBeEmpty: true})
}

// SetLiveness records what the leader has seen of a node's heartbeats, unless something was recorded since the leader
// looked; seen is the node's record at that time. Errors: ErrPrecondition, ErrNodeUnknown, ErrNodeRemoved, ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) SetLiveness(ctx context.Context, seen *proto.Node, liveness proto.Liveness) error {
	return s.submit(ctx, &proto.SetLiveness{Id: seen.GetId(), Liveness: liveness, SeenUnixMs: new(seen.GetLivenessUnixMs())})
}
