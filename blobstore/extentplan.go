package blobstore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// extentPlan says what kind of extent to open.
type extentPlan struct {
	// key determines placement.
	key string
	// small extents are mirrored.
	small bool
	// copyBytes, unless 0, is the size of the one large cell that marks a small extent as a copied blob. See layout.Rules.IsSmall.
	copyBytes int
	// parity is the number of parity shards of the extent that this one replaces; 0 if it replaces none.
	parity int
	// layout is the one that the leader has planned, if any.
	layout *proto.Layout
	// patient writers wait for every holder that makes progress, since nobody waits for them.
	patient bool
	// refill extents are no client's, and leave the nodes' margins.
	refill bool
	// avoid are nodes that have just failed, and full those without room for the extent.
	avoid, full []string
	// replaces is the id of the extent whose bytes it has from offset on; nil for new bytes.
	replaces []byte
	offset   uint64
}

func (p extentPlan) newID() []byte {
	if p.replaces == nil {
		return layout.NewExtentID()
	}
	return layout.ReplacementID(p.replaces, p.offset)
}

// placement is where the shards of a new extent go.
type placement struct {
	layout layout.Layout
	nodes  []string
	// full are the nodes that were left out although they report room.
	full []string
	// zones is the view of the cluster if it keeps the zone rule and this placement follows it, and otherwise nil.
	zones *layout.Survey
}

// planExtent chooses layout and nodes. While too few nodes are healthy, or a push lacks room that is about to be freed, it waits.
// Then it also considers the nodes that lacked that.
func (s *Store) planExtent(ctx context.Context, plan extentPlan) (placement, error) {
	ctx, cancel := context.WithTimeout(ctx, s.nodeWait)
	defer cancel()
	for expectsRoom := false; ; {
		placed, err := s.place(plan)
		placed.full = plan.full
		pause := nodePoll
		switch _, isOfDisk := errors.AsType[layout.DiskState](err); {
		case errors.Is(err, layout.ErrInsufficientNodes) && !isOfDisk:
			plan.avoid = nil
		case (errors.Is(err, layout.ErrNoSpace) || isOfDisk) && !plan.patient && !plan.refill && (expectsRoom || s.expectsRoom(plan)):
			expectsRoom, pause = true, roomPoll
			plan.avoid, plan.full = nil, nil
		default:
			return placed, err
		}
		if cause := loop.Sleep(ctx, pause); cause != nil {
			return placement{}, errors.Join(err, cause)
		}
	}
}

// place is one attempt of planExtent.
//
// A push leaves out the nodes that are set aside, unless the extent would then survive less.
func (s *Store) place(plan extentPlan) (placement, error) {
	nodes := s.nodesWithout(plan)
	withAll, err := s.placeOn(nodes, plan)
	if err != nil || plan.patient || !slices.ContainsFunc(nodes, func(n layout.NodeInfo) bool { return n.SetAside }) {
		return withAll, err
	}
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		nodes[i].Healthy = n.Healthy && !n.SetAside
	}
	without, err := s.placeOn(nodes, plan)
	if err != nil || without.layout.Parity < withAll.layout.Parity || without.zones == nil && withAll.zones != nil {
		return withAll, nil
	}
	return without, nil
}

// placeOn places an extent on the healthy ones of these nodes.
func (s *Store) placeOn(nodes []layout.NodeInfo, plan extentPlan) (placement, error) {
	v := layout.NewSurvey(s.rules(), nodes)
	chosen, err := plan.layout, error(nil)
	if chosen == nil {
		chosen, err = layout.Choose(v.Nodes, plan.small, plan.parity, v.Rules)
	}
	if err != nil {
		return placement{}, err
	}
	l := layout.Layout{Data: int(chosen.GetDataShards()), Parity: int(chosen.GetParityShards()), Cell: int(chosen.GetCellBytes())}
	switch {
	case plan.copyBytes > 0:
		l.Cell = plan.copyBytes
	case !plan.small:
		l.Cell = shareCell(l, s.cfg, s.appends.Load())
	}
	placed := placement{layout: l}
	if placed.nodes, err = layout.Place(v.Nodes, plan.key, l.Shards()); err != nil {
		return placement{}, err
	}
	if v.KeepsZones() && v.SurvivesZoneLoss(l.Data, placed.nodes) {
		placed.zones = v
	}
	return placed, nil
}

// nodePoll is how often the nodes are checked while too few are healthy. roomPoll is that for room, which they report less often.
const nodePoll, roomPoll = 100 * time.Millisecond, time.Second

// nodesWithout returns the nodes, with those to avoid marked as unhealthy and those without room as full. All of them
// still count for the redundancy.
func (s *Store) nodesWithout(plan extentPlan) []layout.NodeInfo {
	nodes := s.nodes()
	if plan.refill {
		nodes = layout.ForRefill(nodes)
	}
	for i := range nodes {
		if slices.Contains(plan.full, nodes[i].ID) {
			nodes[i].FreeBytes = 0
		} else if slices.Contains(plan.avoid, nodes[i].ID) {
			nodes[i].Healthy = false
		}
	}
	return nodes
}
