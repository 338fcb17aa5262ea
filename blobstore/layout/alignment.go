package layout

import (
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file decides how existing extents are brought into line with the zone rule (protection.go).

// KeepsZones reports whether the cluster keeps the zone rule: see Protection.Zones.
func (v *Survey) KeepsZones() bool { return v.keepsZones }

// SurvivesZoneLoss reports whether at least k of these holders remain after the loss of any one zone. Holders that are
// empty or unknown don't count.
func (v *Survey) SurvivesZoneLoss(k int, holders []string) bool {
	all, most := 0, 0
	for _, shards := range v.shardsByZone(holders) {
		all, most = all+shards, max(most, shards)
	}
	return all-most >= k
}

func (v *Survey) shardsByZone(holders []string) map[string]int {
	inZone := make(map[string]int)
	for _, id := range holders {
		if node := v.ByID[id]; node != nil {
			inZone[node.Zone]++
		}
	}
	return inZone
}

func (v *Survey) followsZoneRule(extent *proto.Extent) bool {
	return v.SurvivesZoneLoss(int(extent.GetLayout().GetDataShards()), extent.GetHolders())
}

// IsSettled reports whether every zone is there, and no node is expected back at any moment. Otherwise whatever is done to improve
// an extent might have to be done twice.
func (v *Survey) IsSettled() bool {
	return !v.zoneAway && !slices.ContainsFunc(v.Nodes, func(n NodeInfo) bool { return !n.Healthy && !n.Down })
}

// MayAlign reports whether this is a time to bring extents into line: the cluster keeps the zone rule, and is settled.
func (v *Survey) MayAlign() bool { return v.keepsZones && v.IsSettled() }

// PlanAlignment returns the next job that brings an extent into line. There is none for an extent that is in line, or that Plan has
// work for. Call it only if MayAlign. It fails with ErrInsufficientNodes or ErrNoSpace if the extent has to wait.
//
// An extent is out of line if a zone holds more than m of its shards, or if it has a makeshift layout.
//
// Each job lowers the number of shards in a crowded zone, or ends with an extent in line. Repair and rebalancing undo
// neither, so shards don't move back and forth.
func (v *Survey) PlanAlignment(extent *proto.Extent, past Failure) (*Job, error) {
	l, err := Of(extent)
	if err != nil {
		return nil, nil //nolint:nilerr // It is inline, or its record contradicts itself and can't be made better.
	}
	if v.needsRepair(extent, l) {
		return nil, nil
	}
	makeshift := v.isMakeshift(l)
	if v.followsZoneRule(extent) && !makeshift {
		return nil, nil
	}
	if !makeshift && l.Parity >= ParityShards(len(v.Nodes), v.Rules.Parity) {
		if todo := v.spread(extent, l, past.Nodes); todo != nil {
			return todo, nil
		}
	}
	return v.storeInLine(extent, l, past.Nodes)
}

// isMakeshift reports whether a layout is one that extents get while a zone is away, and a better one is possible now.
// Such an extent either consists of fewer full copies than the cluster's parity asks for, or takes more space than the
// setting auto allows.
func (v *Survey) isMakeshift(l Layout) bool {
	if l.Mirrored() && l.Parity < ParityShards(len(v.Nodes), v.Rules.Parity) {
		return true
	}
	takes := factor(l.Data, l.Parity)
	if takes <= autoFactor || v.Rules.IsSmall(l) {
		return false
	}
	fresh, err := v.LayoutNow(l)
	k, m := int(fresh.GetDataShards()), int(fresh.GetParityShards())
	return err == nil && m >= l.Parity && factor(k, m) < takes
}

// spread returns the job that moves a shard out of a crowded zone. It returns nil if no node can take one, or if moves
// alone would not bring the extent into line.
func (v *Survey) spread(extent *proto.Extent, l Layout, failed []string) *Job {
	inZone := v.shardsByZone(extent.GetHolders())
	fits := func(n NodeInfo) bool { return inZone[n.Zone] < l.Parity && CanTake(n, extent, l) }
	places := slices.Clone(extent.GetHolders())
	for _, n := range v.Nodes {
		if fits(n) && !slices.Contains(extent.GetHolders(), n.ID) {
			places = append(places, n.ID)
		}
	}
	width := 0
	for _, nodes := range v.shardsByZone(places) {
		width += min(nodes, l.Parity)
	}
	if width < l.Shards() {
		return nil
	}
	number := -1 // The fullest node of the crowded zones gives up its shard.
	for i, id := range extent.GetHolders() {
		n := v.ByID[id]
		if inZone[n.Zone] > l.Parity && (number < 0 || n.FreeBytes < v.ByID[extent.GetHolders()[number]].FreeBytes) {
			number = i
		}
	}
	to := v.newHolder(extent, l, number, failed, fits)
	return &Job{Task: &proto.RepairTask{Extent: extent, ShardNumber: uint32(number)}, Node: to, Spare: l.Parity, Bytes: l.ShardBytes()}
}

// storeInLine returns the job that stores an extent again under the zone rule.
func (v *Survey) storeInLine(extent *proto.Extent, l Layout, failed []string) (*Job, error) {
	replacement, err := v.Replacement(extent, l)
	if err != nil {
		return nil, err
	}
	if !v.followsZoneRule(replacement) || !v.Gains(extent, l, replacement) {
		return nil, fmt.Errorf("spread extent %x over the zones: %w", extent.GetId(), ErrNoSpace)
	}
	return v.replace(extent, replacement, failed), nil
}
