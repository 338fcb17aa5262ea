package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/internal/scrape"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// The routes of maintenance.
var (
	BeginMaintenanceOp = api.Op[BeginMaintenanceInput, Maintenance]{ID: "beginMaintenance", Method: "PUT", Path: "/maintenance", Needs: api.NeedsOperate,
		Audit: "node maintenance", Summary: "Hold off repair and alerts for a node, and move its leadership and floating addresses to others."}
	EndMaintenanceOp = api.Op[AboutNode, Maintenance]{ID: "endMaintenance", Method: "DELETE", Path: "/maintenance", Needs: api.NeedsOperate,
		Audit: "node maintenance", Summary: "End a node's maintenance before its time."}
)

// BeginMaintenanceInput is the input of BeginMaintenanceOp.
type BeginMaintenanceInput struct {
	Node  string `query:"node" required:"true" doc:"The node's name."`
	For   string `query:"for" required:"true" maxLength:"32" doc:"How long it lasts from now on, 7d at most." example:"4h"`
	Force bool   `query:"force" doc:"Begin even if the other nodes can't do without it."`
}

// Maintenance is the state of a node's maintenance.
type Maintenance struct {
	// Node is the node's name.
	Node string `json:"node"`
	// Until is when the maintenance ends; nil if there is none.
	Until *time.Time `json:"until,omitempty"`
	// Objections say why it should not be stopped.
	Objections []string `json:"objections,omitempty"`
	// Warning says that there was no maintenance to end.
	Warning string `json:"warning,omitempty"`
	// OthersRead says how long ago the scrub has read the shards of the other nodes.
	OthersRead string `json:"others_read,omitempty"`
}

func (o *Operations) registerMaintenance(g api.Group) {
	BeginMaintenanceOp.HandlePointer(g, func(ctx context.Context, in *BeginMaintenanceInput) (*Maintenance, error) {
		begun, err := o.beginMaintenance(ctx, in)
		api.Record(ctx, in.Node, "for "+in.For, err)
		return begun, err
	})
	EndMaintenanceOp.HandlePointer(g, func(ctx context.Context, in *AboutNode) (*Maintenance, error) {
		ended, err := o.endMaintenance(ctx, in.Node)
		api.Record(ctx, in.Node, "end", err)
		return ended, err
	})
}

func (o *Operations) beginMaintenance(ctx context.Context, in *BeginMaintenanceInput) (*Maintenance, error) {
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
	return &Maintenance{Node: member.Name, Until: until, Objections: objections, OthersRead: o.othersRead(ctx, member.Name)}, nil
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

func (o *Operations) endMaintenance(ctx context.Context, name string) (*Maintenance, error) {
	member, err := o.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if !o.Peers.InMaintenance(member) {
		return &Maintenance{Node: name, Warning: fmt.Sprintf("node %s is not in maintenance, so nothing was changed", name)}, nil
	}
	if err := o.Store.SetMaintenance(ctx, member.Id, 0); err != nil {
		return nil, err
	}
	return &Maintenance{Node: name}, o.Store.CatchUp(ctx)
}

// onlyMaintenance reports whether a node in maintenance is away, all others answer, and the records know of no missing shard.
func (o *Operations) onlyMaintenance(nodes []NodeStatus) bool {
	planned := func(n NodeStatus) bool { return n.isAway() && n.MaintenanceUntil != nil }
	unplanned := func(n NodeStatus) bool { return n.isAway() && !planned(n) }
	if !slices.ContainsFunc(nodes, planned) || slices.ContainsFunc(nodes, unplanned) {
		return false
	}
	degraded, err := o.Store.DegradedExtents(nil, 1)
	return err == nil && len(degraded) == 0
}

func (s *Status) noteMaintenance(n NodeStatus) {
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
