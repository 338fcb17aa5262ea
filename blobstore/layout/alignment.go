package layout

import (
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file decides how existing extents are brought into line with the zone rule (protection.go).

const (
	// A node's headroom is a headroomShare of its capacity, or maxHeadroom if that is less. Alignment and the repair of a
	// zone's outage leave it free. It is twice the room below which history is deleted early, so they cost neither
	// history nor pushes.
	headroomShare = 10
	maxHeadroom   = 32 << 30
)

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

// Replacement returns the layout and the holders that an extent would get if it were stored again now. It fails with
// ErrInsufficientNodes or ErrNoSpace.
func (v *Survey) Replacement(extent *proto.Extent, l Layout) (*proto.Extent, error) {
	fresh, err := v.LayoutNow(l)
	if err != nil {
		return nil, err
	}
	holders, err := Place(v.Nodes, string(extent.GetId()), int(fresh.GetDataShards()+fresh.GetParityShards()))
	return &proto.Extent{Size: l.Size, Layout: fresh, Holders: holders}, err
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
	}
	return BetterLayout(replacement.GetLayout(), extent.GetLayout())
}

// MayAlign reports whether this is a time to bring extents into line: the cluster keeps the zone rule, every zone is
// there, and no node is expected back at any moment. Otherwise the work might have to be done twice.
func (v *Survey) MayAlign() bool {
	return v.keepsZones && !v.zoneAway && !slices.ContainsFunc(v.Nodes, func(n NodeInfo) bool { return !n.Healthy && !n.Down })
}

// Align returns the next job that brings an extent into line, and reserves the space for it. There is none for an extent
// that is in line, or that Plan has work for. Call it only if MayAlign. It fails with ErrInsufficientNodes or ErrNoSpace
// if the extent has to wait.
//
// An extent is out of line if a zone holds more than m of its shards, or if it has a makeshift layout.
//
// Each job lowers the number of shards in a crowded zone, or ends with an extent in line. Repair and rebalancing undo
// neither, so shards don't move back and forth.
func (v *Survey) Align(extent *proto.Extent, past Failure) (*Job, error) {
	l, err := Of(extent)
	if err != nil {
		return nil, nil //nolint:nilerr // It is inline, or its record contradicts itself and can't be made better.
	}
	if c := v.Condition(extent, l); len(c.Lost)+len(c.Leaving) > 0 {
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
	if takes <= autoFactor || l.Size <= uint64(v.Rules.SmallBlobBytes) {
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
	fits := func(n NodeInfo) bool { return inZone[n.Zone] < l.Parity && hasHeadroom(n, l.ShardBytes()) }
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
	v.reserve(to, l.ShardBytes())
	return &Job{Task: &proto.RepairTask{Extent: extent, ShardNumber: uint32(number)}, Node: to, Spare: l.Parity, Bytes: l.ShardBytes()}
}

// storeInLine returns the job that stores an extent again under the zone rule.
func (v *Survey) storeInLine(extent *proto.Extent, l Layout, failed []string) (*Job, error) {
	replacement, err := v.Replacement(extent, l)
	if err != nil {
		return nil, err
	}
	perNode := int64(l.Size / uint64(replacement.GetLayout().GetDataShards()))
	cramped := slices.ContainsFunc(replacement.GetHolders(), func(id string) bool {
		n := *v.ByID[id]
		if perNode*int64(len(replacement.GetHolders())) < l.ShardBytes()*int64(l.Shards()) {
			// This gives space back. It may use half of the headroom, since an outage may have taken all the rest.
			return !HasRoom(n, perNode+headroom(n)/2)
		}
		return !hasHeadroom(n, perNode)
	})
	if cramped || !v.followsZoneRule(replacement) {
		return nil, fmt.Errorf("spread extent %x over the zones: %w", extent.GetId(), ErrNoSpace)
	}
	node, err := v.reencoder(extent, l, failed)
	if err != nil {
		return nil, err
	}
	for _, id := range replacement.GetHolders() {
		v.reserve(id, perNode)
	}
	return &Job{Task: &proto.RepairTask{Extent: extent, Reencode: true}, Node: node, Spare: l.Parity, Bytes: int64(l.Size)}, nil
}

// hasHeadroom reports whether a node can take a shard that is not urgent. The old shards keep their space until the
// sweep, so without a margin alignment could fill the disks.
func hasHeadroom(n NodeInfo, bytes int64) bool {
	return !n.Down && HasRoom(n, bytes+headroom(n))
}

func headroom(n NodeInfo) int64 { return int64(min(roomOf(n)/headroomShare, maxHeadroom)) }

// onlyLacksAZone reports whether all that is wrong with an extent is that a protected zone is away.
func (v *Survey) onlyLacksAZone(extent *proto.Extent, c Condition) bool {
	otherCause := func(number int) bool {
		holder := v.ByID[extent.GetHolders()[number]]
		return holder == nil || slices.ContainsFunc(v.Nodes, func(n NodeInfo) bool { return n.Zone == holder.Zone && n.Healthy })
	}
	return v.zoneAway && len(c.Leaving) == 0 && !slices.ContainsFunc(c.Lost, otherCause)
}

// reserveAboveHeadroom reserves the space for a job, unless that would take the headroom of a node. It reports whether it did.
func (v *Survey) reserveAboveHeadroom(todo *Job, l Layout) bool {
	nodes, bytes := []string{todo.Node}, todo.Bytes
	if todo.Task.GetReencode() {
		replacement, err := v.Replacement(todo.Task.GetExtent(), l)
		if err != nil {
			return false
		}
		nodes, bytes = replacement.GetHolders(), int64(l.Size/uint64(replacement.GetLayout().GetDataShards()))
	}
	if slices.ContainsFunc(nodes, func(id string) bool { return !hasHeadroom(*v.ByID[id], bytes) }) {
		return false
	}
	for _, id := range nodes {
		v.reserve(id, bytes)
	}
	return true
}
