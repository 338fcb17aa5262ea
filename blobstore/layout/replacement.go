package layout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file decides in which layout and on which nodes an extent is stored again, and whether that is worth it.

// LayoutNow returns the layout that an extent would get if it were stored again, and space were of no concern but on full nodes.
func (v *Survey) LayoutNow(l Layout) (*proto.Layout, error) { return v.layoutOn(v.Nodes, l) }

func (v *Survey) layoutOn(nodes []NodeInfo, l Layout) (*proto.Layout, error) {
	return choose(nodes, v.Rules.IsSmall(l), l.Parity, v.Rules, v.keepsZones)
}

// Replacement returns the layout and the holders that an extent would get if it were stored again now. Nodes that have no room
// for their shard are left out, which may narrow the layout. It fails with ErrInsufficientNodes or ErrNoSpace.
func (v *Survey) Replacement(extent *proto.Extent, l Layout) (*proto.Extent, error) {
	nodes := slices.Clone(v.Nodes)
	for {
		fresh, err := v.layoutOn(nodes, l)
		if err != nil {
			return nil, err
		}
		fits := true
		for i, n := range nodes {
			if takesShards(n) && !claimOn(n, extent, l, shardBytes(l.Size, fresh), true).fits(n) {
				nodes[i].FreeBytes = 0
				fits = false
			}
		}
		if fits {
			return placeAnew(nodes, extent, fresh)
		}
	}
}

// lastingParity returns m for the nodes that are neither draining nor down.
func (v *Survey) lastingParity() int {
	staying := 0
	for _, n := range v.Nodes {
		if !n.Draining && !n.Down {
			staying++
		}
	}
	return ParityShards(staying, v.Rules.Parity)
}

// afterDrain returns the replacement with the parity of the cluster that is left after its drains, or nil unless that is less than
// the extent has, and nothing has failed.
func (v *Survey) afterDrain(extent *proto.Extent, l Layout) *proto.Extent {
	shrunk := v.withNodes(v.Nodes)
	shrunk.Rules.Parity = max(1, v.lastingParity())
	if shrunk.Rules.Parity >= l.Parity || len(v.Condition(extent, l).Lost) > 0 || slices.ContainsFunc(v.Nodes, func(n NodeInfo) bool { return !n.Healthy }) {
		return nil
	}
	leaner := l
	leaner.Parity = 0
	replacement, err := shrunk.Replacement(extent, leaner)
	if err != nil || !v.Gains(extent, l, replacement) {
		return nil
	}
	return replacement
}

func placeAnew(nodes []NodeInfo, extent *proto.Extent, fresh *proto.Layout) (*proto.Extent, error) {
	holders, err := Place(nodes, string(extent.GetId()), int(fresh.GetDataShards()+fresh.GetParityShards()))
	return &proto.Extent{Id: extent.GetId(), Size: extent.GetSize(), Layout: fresh, Holders: holders}, err
}

// replace returns the job that stores an extent again. One of its new holders does that; those that have failed only if all have.
func (v *Survey) replace(extent, replacement *proto.Extent, failed []string) *Job {
	score := func(id string) float64 { return Rendezvous(*v.ByID[id], string(extent.GetId())) }
	node := slices.MinFunc(replacement.GetHolders(), func(a, b string) int {
		return cmp.Or(CmpFailed(failed, a, b), cmp.Compare(score(b), score(a)))
	})
	return &Job{
		Task: &proto.RepairTask{Extent: extent, Reencode: true, Holders: replacement.GetHolders(), Layout: replacement.GetLayout()},
		Node: node, Spare: int(extent.GetLayout().GetParityShards()), Bytes: int64(extent.GetSize()), replacement: replacement,
	}
}

// Gains reports whether it is worth replacing an extent, whose layout is l. It always is if shards are lost. Otherwise the
// replacement must not give up the zone rule, and must get off draining nodes, follow the rule for the first time, or
// have a better layout.
func (v *Survey) Gains(extent *proto.Extent, l Layout, replacement *proto.Extent) bool {
	c := v.Condition(extent, l)
	followed, follows := v.keepsZones && v.followsZoneRule(extent), v.keepsZones && v.followsZoneRule(replacement)
	switch {
	case len(c.Lost) > 0:
		return true
	case followed && !follows:
		return false
	case len(c.Leaving) > 0:
		return true
	case follows && !followed:
		return int(replacement.GetLayout().GetParityShards()) >= min(l.Parity, ParityShards(len(v.Nodes), v.Rules.Parity))
	case v.Rules.Redundancy != proto.Redundancy_REDUNDANCY_NODE && v.followsZoneRule(extent) && !v.followsZoneRule(replacement):
		// Space alone is no reason. It may be why the rule is not kept, so the extent would be converted back and forth.
		return int(replacement.GetLayout().GetParityShards()) > l.Parity
	}
	return BetterLayout(replacement.GetLayout(), extent.GetLayout())
}

// Improve returns the job that gives an extent a better layout. There is none if it has the best, or if Plan has work for it. It
// fails with ErrInsufficientNodes or ErrNoSpace if no layout can be chosen, or the better one has no room.
func (v *Survey) Improve(extent *proto.Extent, past Failure) (*Job, error) {
	l, err := Of(extent)
	if err != nil {
		return nil, nil //nolint:nilerr // It is inline, or its record contradicts itself and can't be made better.
	}
	fresh, err := v.LayoutNow(l)
	if err != nil || !BetterLayout(fresh, extent.GetLayout()) || v.needsRepair(extent, l) {
		return nil, err
	}
	if best, err := placeAnew(v.Nodes, extent, fresh); err != nil || !v.Gains(extent, l, best) {
		return nil, err
	}
	if v.Condition(extent, l).spare < 0 {
		return nil, fmt.Errorf("extent %x can't be read now: %w", extent.GetId(), ErrInsufficientNodes)
	}
	replacement, err := v.Replacement(extent, l)
	if err != nil || !v.Gains(extent, l, replacement) {
		return nil, fmt.Errorf("give extent %x a better layout: %w", extent.GetId(), ErrNoSpace)
	}
	return v.replace(extent, replacement, past.Nodes), nil
}

func (v *Survey) needsRepair(extent *proto.Extent, l Layout) bool {
	c := v.Condition(extent, l)
	return len(c.Lost)+len(c.Leaving) > 0
}

// IsExposed reports whether an extent survives less than a new one: it has fewer parity shards, or breaks the zone rule.
func (v *Survey) IsExposed(extent *proto.Extent) bool {
	if IsInline(extent) {
		return false
	}
	thin := int(extent.GetLayout().GetParityShards()) < v.lastingParity()
	return thin || v.keepsZones && !v.followsZoneRule(extent)
}

// BetterLayout reports whether an extent is worth storing again: the new layout survives more losses, or as many and
// takes less space.
func BetterLayout(fresh, old *proto.Layout) bool {
	return cmp.Or(
		cmp.Compare(fresh.GetParityShards(), old.GetParityShards()), cmp.Compare(fresh.GetDataShards(), old.GetDataShards()),
	) > 0
}
