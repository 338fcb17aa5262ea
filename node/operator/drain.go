package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// drainTries bounds the attempts to plan a drain while nodes come and go.
const drainTries = 5

// Drain reports the progress of a drain, from the newest records.
func (o *Operations) Drain(ctx context.Context, name string) (*cluster.Drain, error) {
	member, err := o.find(ctx, name)
	if err != nil {
		return nil, err
	}
	usage, err := o.Store.ShardUsage()
	if err != nil {
		return nil, fmt.Errorf("count the shards of node %s: %w", name, err)
	}
	of := usage[member.Id]
	drain := &cluster.Drain{
		Node: name, Draining: member.State == atoll.NodeState_NODE_STATE_DRAINING, Shards: of.GetShards(),
		Bytes: of.GetBytes(),
	}
	if len(o.Peers.Members()) > 1 { // The only node can't be removed.
		drain.Without = o.departure(member).warning()
	}
	if drain.Shards == 0 || !drain.Draining {
		return drain, nil
	}
	if progress, _ := o.repairProgress(); len(progress.GetWaiting()) > 0 {
		drain.Waiting = strings.Join(slices.Sorted(maps.Keys(progress.GetWaiting())), "; ") + ": 'atoll status' says what to do"
	}
	return drain, nil
}

// StartDrain begins to move all shards off a node, if the others can hold them. Drains
// that run at the same time are taken into account: see metadata.Store.DrainNode.
func (o *Operations) StartDrain(ctx context.Context, name string) (drain *cluster.Drain, err error) {
	defer func() { o.RecordChange(ctx, "node drain", name, "start", err) }()
	for range drainTries {
		switch warning, err := o.tryDrain(ctx, name); {
		case err == nil:
			if drain, err = o.Drain(ctx, name); err == nil {
				drain.Warning, drain.OthersRead = warning, o.othersRead(ctx, name)
			}
			return drain, err
		case !errors.Is(err, metadata.ErrPrecondition):
			return nil, err
		}
	}
	return nil, socket.Refusal(fmt.Sprintf("can't drain node %s while other nodes are being drained, removed or added: try again", name))
}

// CancelDrain lets a node hold shards again.
func (o *Operations) CancelDrain(ctx context.Context, name string) (drain *cluster.Drain, err error) {
	defer func() { o.RecordChange(ctx, "node drain", name, "cancel", err) }()
	member, err := o.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if member.State != atoll.NodeState_NODE_STATE_DRAINING {
		if drain, err = o.Drain(ctx, name); err == nil {
			drain.Warning = fmt.Sprintf("node %s is not draining, so nothing was changed", name)
		}
		return drain, err
	}
	if err := o.Store.SetNodeState(ctx, member.Id, atoll.NodeState_NODE_STATE_ACTIVE); err != nil {
		return nil, err
	}
	return o.Drain(ctx, name)
}

func (o *Operations) tryDrain(ctx context.Context, name string) (warning string, err error) {
	member, err := o.find(ctx, name)
	if err != nil || member.State == atoll.NodeState_NODE_STATE_DRAINING {
		return "", err
	}
	if member.LostWritesUnixMs != 0 {
		return "", socket.Refusal(fmt.Sprintf("can't drain node %s: it has acknowledged writes that the cluster has lost: "+
			"first run 'atoll node rescue' with its configuration on its machine (docs/recover.md#rescue-lost-writes)", name))
	}
	err = o.Store.DrainNode(ctx, member.Id, func() error {
		d := o.departure(member)
		if refusal := d.drainRefusal(); refusal != "" {
			return socket.Refusal(refusal)
		}
		if warning = d.drainWarning(); member.Witness {
			return nil
		}
		return o.Blobs.CheckDrain(ctx, member.Id)
	})
	if shortage, ok := errors.AsType[*upkeep.ShortageError](err); ok {
		return "", socket.Refusal(fmt.Sprintf("can't drain node %s: the other nodes can't hold its shards: about %s are missing beside the room that is kept for pushes: %s",
			name, policy.FormatBytes(shortage.MissingBytes), o.departure(member).roomRemedy()))
	}
	if errors.Is(err, layout.ErrInsufficientNodes) || errors.Is(err, layout.ErrNoSpace) {
		return "", socket.Refusal(fmt.Sprintf("can't drain node %s: the other nodes can't hold its shards: %v: %s", name, err,
			o.departure(member).roomRemedy()))
	}
	return warning, err
}

// find returns the member with this name, from the newest records.
func (o *Operations) find(ctx context.Context, name string) (*atoll.Node, error) {
	if err := o.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	return o.member(name)
}

// member returns the member with this name, as far as this node knows.
func (o *Operations) member(name string) (*atoll.Node, error) {
	var names []string
	for _, member := range o.Peers.Members() {
		if member.Name == name {
			return member, nil
		}
		names = append(names, member.Name)
	}
	slices.Sort(names)
	return nil, socket.Refusal(fmt.Sprintf("the cluster has no node %q: its nodes are %s", name, strings.Join(names, ", ")))
}

// departure has what decides what the cluster still survives once a node has left it for good.
type departure struct {
	name string
	// before and after are the protection of blobs with and without the node.
	before, after layout.Protection
	// placesBefore and placesAfter count the places that can have votes.
	placesBefore, placesAfter int
	// left counts the other nodes.
	left int
	// demanded says that the setting redundancy is zone.
	demanded bool
	witness  bool
	// awayZones are the other zones in which no node answers, and silent the other data nodes that don't.
	awayZones, silent []string
}

// departure gathers the facts about a member. Other nodes that are being drained count as gone.
func (o *Operations) departure(member *atoll.Node) departure {
	nodes := slices.DeleteFunc(o.nodeStatuses(), func(n assessedNode) bool { return n.Draining && n.UUID != member.Id })
	d := departure{
		name: member.Name, before: o.Blobs.Protection(), after: o.Blobs.Protection(member.Id), placesBefore: places(nodes), left: len(nodes) - 1,
		demanded: o.Store.LocalSettings().GetRedundancy() == atoll.Redundancy_REDUNDANCY_ZONE, witness: member.Witness,
	}
	for _, zone := range zonesOf(nodes) {
		if zone != member.Zone &&
			!slices.ContainsFunc(nodes, func(n assessedNode) bool { return n.Zone == zone && !n.isSilent() }) {
			d.awayZones = append(d.awayZones, zone)
		}
	}
	for _, n := range nodes {
		if n.isSilent() && !n.Witness && n.UUID != member.Id {
			d.silent = append(d.silent, n.ID)
		}
	}
	slices.Sort(d.silent)
	d.placesAfter = places(slices.DeleteFunc(nodes, func(n assessedNode) bool { return n.UUID == member.Id }))
	return d
}

// drainRefusal returns why the node may not be drained; empty if it may. A drain never undoes what the operator has asked for.
func (d departure) drainRefusal() string {
	if !d.demanded || !d.before.Zones || d.after.Zones {
		return ""
	}
	return fmt.Sprintf("can't drain node %s: the setting redundancy is zone, and without this node %s: "+
		"add a node to its zone first, or run 'atoll cluster settings set redundancy auto'", d.name, d.after.Why)
}

// roomRemedy says what to do if the other nodes can't hold the node's shards.
func (d departure) roomRemedy() string {
	if len(d.silent) == 0 {
		return "add nodes or space first"
	}
	return fmt.Sprintf("first bring back what does not answer: %s", listOf(d.silent, "and"))
}

// drainWarning is warning, after what speaks against a drain right now.
func (d departure) drainWarning() string {
	if len(d.awayZones) == 0 {
		return d.warning()
	}
	now := fmt.Sprintf("no node answers in zone %s, so the cluster may survive no further failure: "+
		"bring those nodes back before you stop or remove node %s", listOf(d.awayZones, "or"), d.name)
	if later := d.warning(); later != "" {
		return now + "; and " + later
	}
	return now
}

// warning returns what the cluster no longer survives without the node; empty if nothing changes.
func (d departure) warning() string {
	remedy := "add a node in its place"
	if d.witness {
		remedy = "add a witness in its place (docs/requirements.md#two-rooms-and-a-witness)"
	}
	thinner := ""
	if d.after.Parity < d.before.Parity && d.after.Parity > 0 {
		thinner = fmt.Sprintf("without node %s, new blobs and those that a drain moves get fewer parity shards: %d instead of %d", d.name, d.after.Parity, d.before.Parity)
	}
	switch {
	case d.left == 1:
		return fmt.Sprintf("without node %s only one node is left, which survives no failure: %s", d.name, remedy)
	case d.left == 2 && (!d.before.Zones || d.placesBefore < 3):
		return fmt.Sprintf("without node %s only two nodes are left, and the failure of either ends the quorum, pushes and pulls by tag: %s", d.name, remedy)
	case !d.before.Zones:
	case d.placesBefore >= 3 && d.placesAfter < 3:
		return fmt.Sprintf("without node %s only two zones are left, and the loss of one of them ends the quorum: %s", d.name, remedy)
	case !d.after.Zones:
		return fmt.Sprintf("without node %s, blobs are no longer protected against the loss of a zone, since %s: %s", d.name, d.after.Why, remedy)
	case len(d.after.NoPushesWithout) > len(d.before.NoPushesWithout):
		return fmt.Sprintf("without node %s, the loss of zone %s would stop pushes: %s", d.name, listOf(d.after.NoPushesWithout, "or"), remedy)
	}
	return thinner
}
