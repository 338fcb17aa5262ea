package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/cluster/membership"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// groupTimeout bounds the wait for a removed node to leave the Raft group.
	groupTimeout = 10 * time.Second
	// rebuildWait is how long one request waits for the repair of a dead node's shards.
	rebuildWait = 5 * time.Second
	// groupPoll is the pause between two checks.
	groupPoll = 100 * time.Millisecond
)

// outcomeOf returns err, or the refusal as an error, for the logs.
func outcomeOf(r *cluster.Removal, err error) error {
	if err == nil && r.Refusal != "" {
		return socket.Refusal(r.Refusal)
	}
	return err
}

// Remove removes a node from the cluster for good. Unless forced, it refuses to lose data, and keeps a dead node until its shards
// were rebuilt: only then it is known that the other shards can be read.
func (o *Operations) Remove(ctx context.Context, name string, force bool) (*cluster.Removal, error) {
	removal, err := o.remove(ctx, name, force)
	if err == nil && removal.Waits != nil && o.awaitEmpty(ctx, name) {
		removal, err = o.remove(ctx, name, force)
	}
	if err == nil && removal.Waits != nil { // Its drain is on record.
		return removal, nil
	}
	// No checkAudit: a full disk must not delay shutting out a compromised node.
	o.RecordChange(ctx, "node remove", name, fmt.Sprintf("force %v", force), outcomeOf(removal, err))
	return removal, err
}

func (o *Operations) remove(ctx context.Context, name string, force bool) (*cluster.Removal, error) {
	member, err := o.find(ctx, name)
	if err != nil {
		return nil, err
	}
	c, err := o.removalCase(member)
	if err != nil {
		return nil, err
	}
	removal := &cluster.Removal{Node: name, Refusal: c.refusal(force)}
	if removal.Refusal != "" {
		return removal, nil
	}
	if err := o.listLosses(ctx, member.Id, removal); err != nil {
		return nil, err
	}
	if removal.Blobs+removal.Uploads > 0 && !force {
		removal.Refusal = fmt.Sprintf("data that only node %s has would be lost: start the node again with its data, or give the data up with --force", name)
		if c.draining {
			removal.Refusal += fmt.Sprintf("; the node stays draining, unless you run 'atoll node drain %s --cancel'", name)
		}
		return removal, nil
	}
	if c.shards > 0 && !force {
		return removal, o.rebuildFirst(ctx, removal, c.draining)
	}
	warnings := o.removalWarnings(member)
	if c.shards == 0 {
		err = o.Store.RemoveEmptyNode(ctx, member.Id)
	} else {
		err = o.Store.SetNodeState(ctx, member.Id, atoll.NodeState_NODE_STATE_REMOVED)
	}
	if errors.Is(err, metadata.ErrNodeNotEmpty) {
		removal.Refusal = fmt.Sprintf("node %s has received shards meanwhile: drain it first", name)
		return removal, nil
	}
	if err != nil {
		return nil, err
	}
	removal.Removed, removal.Warnings = true, warnings
	return removal, trail.AfterChange(o.awaitGroup(ctx, member.Id))
}

// rebuildFirst drains a dead node, and tells the removal how far that is.
func (o *Operations) rebuildFirst(ctx context.Context, removal *cluster.Removal, draining bool) (err error) {
	if draining {
		removal.Waits, err = o.Drain(ctx, removal.Node)
	} else {
		removal.Waits, err = o.StartDrain(ctx, removal.Node)
	}
	if refusal, refused := errors.AsType[socket.Refusal](err); refused {
		removal.Refusal = fmt.Sprintf("its shards have to be rebuilt first, or given up with --force: %s", refusal)
		return nil
	}
	if err == nil {
		removal.Refusal = fmt.Sprintf("%d of its shards are still being rebuilt: keep its disks, and ask again", removal.Waits.Shards)
	}
	return err
}

// awaitEmpty reports whether a node holds no shards within rebuildWait.
func (o *Operations) awaitEmpty(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, rebuildWait)
	defer cancel()
	for loop.Sleep(ctx, groupPoll) == nil {
		if drain, err := o.Drain(ctx, name); err == nil && drain.Shards == 0 {
			return true
		}
	}
	return false
}

// removalWarnings says what the cluster gives up with a member, beside its shards.
func (o *Operations) removalWarnings(member *atoll.Node) (warnings []string) {
	if member.LostWritesUnixMs != 0 {
		warnings = append(warnings, fmt.Sprintf("the acknowledged tags and images that only node %s had are given up, "+
			"and their shards will be swept", member.Name))
	}
	if warning := o.departure(member).warning(); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// awaitGroup waits until the leader has removed the node from the Raft group. Until then a quorum may need its vote, and operators
// switch its machine off when they have the answer.
func (o *Operations) awaitGroup(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	for membership.InGroup(o.Replica, id) {
		if loop.Sleep(ctx, groupPoll) != nil {
			return &api.Error{
				Status: http.StatusServiceUnavailable, Code: "unavailable",
				Message: "the node was removed, but is still in the Raft group; the leader keeps trying: 'atoll status' says whether it has a quorum",
			}
		}
	}
	return nil
}

// listLosses adds what would be lost, assuming that nodes which don't answer now are
// gone as well.
func (o *Operations) listLosses(ctx context.Context, id string, removal *cluster.Removal) error {
	losses, err := o.Store.Losses(ctx, id, func(other string) bool { return !o.Peers.HasItsShards(other) })
	if err != nil {
		return err
	}
	removal.Blobs, removal.Uploads = losses.Blobs, losses.Uploads
	for _, blob := range losses.First {
		images, err := o.Store.ImageNamesWith(blob.Digest)
		if err != nil {
			return err
		}
		removal.Lost = append(removal.Lost, cluster.LostBlob{
			Digest: blob.Digest, Bytes: blob.Size, Repositories: blob.Repositories, Images: images,
		})
	}
	return nil
}

// removalCase has what decides whether a node may be removed, apart from data loss.
type removalCase struct {
	name string
	// alive says that the leader or this node hears from it.
	alive bool
	// draining, lostWrites and shards come from the records.
	draining, lostWrites bool
	shards               uint64
	// voters counts the other voters, answering those that answer and count for a quorum.
	voters, answering int
	// onlyWitnesses says that there are other nodes, and that all of them are witnesses.
	onlyWitnesses bool
}

// removalCase gathers the facts about a member.
func (o *Operations) removalCase(member *atoll.Node) (removalCase, error) {
	usage, err := o.Store.ShardUsage()
	if err != nil {
		return removalCase{}, fmt.Errorf("count the shards of node %s: %w", member.Name, err)
	}
	c := removalCase{
		name: member.Name, draining: member.State == atoll.NodeState_NODE_STATE_DRAINING, shards: usage[member.Id].GetShards(),
		alive: o.Peers.Reachable(member.Id) || member.Liveness == atoll.Liveness_LIVENESS_UNSPECIFIED, lostWrites: member.LostWritesUnixMs != 0,
	}
	others := slices.DeleteFunc(o.nodeStatuses(), func(n assessedNode) bool { return n.UUID == member.Id })
	v := votesOf(others)
	c.voters, c.answering = v.seats, v.present
	c.onlyWitnesses = len(others) > 0 && !slices.ContainsFunc(others, func(n assessedNode) bool { return !n.Witness })
	return c, nil
}

// refusal returns why the node may not be removed; empty if it may.
func (c removalCase) refusal(force bool) string {
	switch {
	case c.lostWrites && !force:
		return fmt.Sprintf("node %s has acknowledged tags and images that the cluster has lost: run 'atoll node rescue' with its configuration "+
			"on its machine (docs/recover.md#rescue-lost-writes), or give them up for good with --force", c.name)
	case c.voters == 0:
		return fmt.Sprintf("node %s is the only voter: the cluster can't exist without it", c.name)
	case c.onlyWitnesses:
		return fmt.Sprintf("node %s is the last one that is not a witness: the cluster can't exist without it", c.name)
	case c.answering <= c.voters/2:
		return fmt.Sprintf("of the %d other voters only %d answer, so the cluster would lose its quorum without node %s: start them again, or first remove those that are gone for good",
			c.voters, c.answering, c.name)
	case c.alive && c.shards > 0 && c.draining && !force:
		return fmt.Sprintf("node %s is alive and still holds %d shards: 'atoll node drain %s --wait' waits until it is empty", c.name, c.shards, c.name)
	case c.alive && c.shards > 0 && !force:
		return fmt.Sprintf("node %s is alive and holds %d shards: run 'atoll node drain %s --wait' first", c.name, c.shards, c.name)
	}
	return ""
}
