package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

func (o *Operations) registerMaintenance(g api.Group) {
	cluster.BeginMaintenance.HandlePointer(g, func(
		ctx context.Context, in *cluster.BeginMaintenanceInput,
	) (*cluster.Maintenance, error) {
		begun, err := o.beginMaintenance(ctx, in)
		api.Record(ctx, in.Node, "for "+in.For, err)
		return begun, err
	})
	cluster.EndMaintenance.HandlePointer(g, func(
		ctx context.Context, in *cluster.AboutNode,
	) (*cluster.Maintenance, error) {
		ended, err := o.endMaintenance(ctx, in.Node)
		api.Record(ctx, in.Node, "end", err)
		return ended, err
	})
}

func (o *Operations) beginMaintenance(
	ctx context.Context, in *cluster.BeginMaintenanceInput,
) (*cluster.Maintenance, error) {
	lasts, err := policy.ParseAge(in.For)
	if err != nil || lasts < time.Second || lasts > metadata.MaxMaintenance {
		return nil, socket.Malformed(fmt.Sprintf("a maintenance can't last for %q: give a time from 1s to %s, like 4h", in.For, policy.FormatAge(metadata.MaxMaintenance)))
	}
	member, err := o.find(ctx, in.Node)
	if err != nil {
		return nil, err
	}
	objections, err := o.objectionsTo(ctx, member)
	if err != nil {
		return nil, err
	}
	if len(objections) > 0 && !in.Force {
		return nil, socket.Refusal(fmt.Sprintf("node %s should not be stopped now: %s; wait until that is over, or begin anyway with --force",
			member.Name, strings.Join(objections, "; ")))
	}
	if err := o.Store.SetMaintenance(ctx, member.Id, lasts); err != nil {
		return nil, err
	}
	if member, err = o.find(ctx, in.Node); err != nil {
		return nil, err
	}
	until := api.OptionalTime(member.MaintenanceUntilUnixMs)
	return &cluster.Maintenance{Node: member.Name, Until: until, Objections: objections, OthersRead: o.othersRead(ctx,
		member.Name)}, nil
}

// objectionsTo returns why a member should not be stopped. If this node knows no reason, a member that runs is asked too, and hands over
// its leadership.
func (o *Operations) objectionsTo(ctx context.Context, member *atoll.Node) ([]string, error) {
	check, err := o.checkAbsence(ctx, member)
	switch {
	case err != nil:
		return nil, err
	case len(check.Reasons) > 0:
	case o.Peers.Reachable(member.Id):
		if check, err = o.CheckStopOf(ctx, member.Name); err != nil {
			return nil, err
		}
	case o.Blobs.CheckPush() != nil:
		return []string{"pushes are refused, since too few nodes can take shards"}, nil
	}
	return check.Reasons, nil
}

func (o *Operations) endMaintenance(ctx context.Context, name string) (*cluster.Maintenance, error) {
	member, err := o.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if !o.Peers.InMaintenance(member) {
		return &cluster.Maintenance{
			Node: name, Warning: fmt.Sprintf("node %s is not in maintenance, so nothing was changed", name),
		}, nil
	}
	if err := o.Store.SetMaintenance(ctx, member.Id, 0); err != nil {
		return nil, err
	}
	return &cluster.Maintenance{Node: name}, o.Store.CatchUp(ctx)
}

// onlyMaintenance reports whether a node in maintenance is away, all others answer, and the records know of no missing shard.
func (o *Operations) onlyMaintenance(nodes []assessedNode) bool {
	planned := func(n assessedNode) bool { return n.isAway() && n.MaintenanceUntil != nil }
	unplanned := func(n assessedNode) bool { return n.isAway() && !planned(n) }
	if !slices.ContainsFunc(nodes, planned) || slices.ContainsFunc(nodes, unplanned) {
		return false
	}
	degraded, err := o.Store.DegradedExtents(nil, 1)
	return err == nil && len(degraded) == 0
}

func (s *assessment) noteMaintenance(n assessedNode) {
	now := "it answers"
	if n.isSilent() {
		now = "it does not answer, and its shards are not rebuilt before then"
	}
	s.note("node %s is in maintenance until %s UTC: %s; 'atoll node maintenance %[1]s --end' ends that", n.ID, n.MaintenanceUntil.UTC().Format(time.DateTime), now)
}

func (o *Operations) exportMaintenance(out scrape.Output) {
	nodes := o.nodeStatuses()
	for _, n := range nodes {
		out.Gauge("atoll_node_maintenance", "1 while a node is in maintenance.", "name").SetBool(n.MaintenanceUntil != nil, n.ID)
	}
	out.Gauge("atoll_only_maintenance", "1 while a node in maintenance is away, all others answer, and no shard is lost.").SetBool(o.onlyMaintenance(nodes))
}
