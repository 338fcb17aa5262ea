package layout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// This file decides what an extent needs. It is pure: the same nodes and extent always give the same answer.

// Need is what an extent needs.
type Need int

const (
	// NeedNothing: every shard is on a node that is neither down nor draining.
	NeedNothing Need = iota
	// NeedShard: a shard has to be rebuilt or moved.
	NeedShard
	// NeedLayout: a shard has to be rebuilt or moved, but no node can take it. The extent has to be stored again with
	// fewer shards.
	NeedLayout
	// NeedNode: the existing nodes allow neither.
	NeedNode
)

// Job is a task and the node that is to carry it out.
type Job struct {
	Task *proto.RepairTask
	// Node carries it out.
	Node string
	// Spare is how many more shards could be lost now. If it is below 0, so many are missing to read the extent.
	Spare int
	// Bytes is how much will be written.
	Bytes int64
	// replacement is what an extent that is stored again is to become.
	replacement *proto.Extent
}

// Hopeless reports whether the extent seems unreadable now. The job is tried all the same: another node may reach a
// missing one, and a damaged shard may still have the needed cells.
func (j *Job) Hopeless() bool { return j.Spare < 0 }

// Rank returns the job's place in the queue, lowest first: extents with the fewest spare shards come first, and
// unreadable ones last, by how many shards they miss.
func (j *Job) Rank() int {
	if j.Hopeless() {
		return MaxParityShards - j.Spare
	}
	return j.Spare
}

// Failure is the history of failed attempts at an extent's job.
type Failure struct {
	Attempts int
	Until    time.Time
	// Nodes have failed since all candidates were last tried.
	Nodes []string
}

// Survey is the view of the cluster on which plans are based.
type Survey struct {
	Rules Rules
	Nodes []NodeInfo
	ByID  map[string]*NodeInfo
	// keepsZones is Protection.Zones, and zoneAway says that one of the protected zones does not answer.
	keepsZones, zoneAway bool
	// promised has the bytes that jobs may still write, and lowest the least free space during those that were booked, by node id.
	promised, lowest map[string]int64
}

// NewSurvey returns a survey with the rules for new extents and the nodes, which it keeps.
func NewSurvey(r Rules, nodes []NodeInfo) *Survey {
	v := &Survey{Rules: r, Nodes: nodes, ByID: make(map[string]*NodeInfo, len(nodes))}
	for i := range nodes {
		v.ByID[nodes[i].ID] = &nodes[i]
	}
	if v.keepsZones = keepsZones(nodes, r); v.keepsZones {
		_, v.zoneAway = zonesOf(nodes).largestAway()
	}
	return v
}

// AllWell reports whether every node is healthy and not draining.
func (v *Survey) AllWell() bool {
	return !slices.ContainsFunc(v.Nodes, func(n NodeInfo) bool { return !n.Healthy || n.Down || n.Draining })
}

// Condition is the condition of an extent's shards, by shard number.
type Condition struct {
	// Lost shards are damaged, on no node, or on one that is down.
	Lost []int
	// Leaving shards are on draining nodes.
	Leaving []int
	// spare is how many readable shards there are beyond those needed to read the extent. If it is below 0, the extent
	// can't be read.
	spare int
	// released says that a shard is on a node that is to be removed, even if that is down.
	released bool
}

// Condition returns the condition of an extent's shards. Shards on a node that does not answer but is not down yet are
// not lost.
func (v *Survey) Condition(extent *proto.Extent, l Layout) Condition {
	c := Condition{spare: -l.Data}
	damaged := make([]bool, l.Shards())
	for _, number := range extent.GetDamagedShards() {
		if int(number) < len(damaged) {
			damaged[number] = true
		}
	}
	for number, holder := range extent.GetHolders() {
		node := v.ByID[holder]
		c.released = c.released || node != nil && node.Draining
		if node == nil || node.Down || damaged[number] {
			c.Lost = append(c.Lost, number)
			continue
		}
		if node.Healthy {
			c.spare++
		}
		if node.Draining {
			c.Leaving = append(c.Leaving, number)
		}
	}
	return c
}

// Plan returns what an extent needs and, if something can be done, the first job. It prefers nodes that have not failed
// yet. If nothing can be done, why says what is missing.
//
// It keeps the zone rule, and stores the extent again if a shard can't be placed under it. Only a lost shard may go to a
// zone that has m already, since it is better there than nowhere: while a zone is away, or if nothing else helps.
//
// Every job leaves the nodes their headroom (space.go). Plan reserves no space: Reserve does.
func (v *Survey) Plan(extent *proto.Extent, past Failure) (need Need, todo *Job, why error) {
	l, err := Of(extent)
	if err != nil {
		return NeedNode, nil, err
	}
	c := v.Condition(extent, l)
	order := c.shardsToHandle(past.Attempts)
	if len(order) == 0 {
		return NeedNothing, nil, nil
	}
	shardJob := func(mayCrowd bool) *Job {
		for _, number := range order {
			anyZone := !v.keepsZones || mayCrowd && slices.Contains(c.Lost, number)
			if node := v.nodeForShard(extent, l, number, past.Nodes, anyZone); node != "" {
				task := &proto.RepairTask{Extent: extent, ShardNumber: uint32(number)}
				return &Job{Task: task, Node: node, Spare: c.urgency(number, l), Bytes: l.ShardBytes()}
			}
		}
		return nil
	}
	if todo = shardJob(v.zoneAway); todo != nil {
		return NeedShard, todo, nil
	}
	replacement, why := v.Replacement(extent, l)
	if leaner := v.afterDrain(extent, l); leaner.GetLayout().GetDataShards() > replacement.GetLayout().GetDataShards() {
		replacement, why = leaner, nil
	}
	if v.keepsZones {
		if why != nil || !v.followsZoneRule(replacement) {
			if todo = shardJob(true); todo != nil {
				return NeedShard, todo, nil
			}
		}
		if why == nil {
			why = v.objection(extent, l, c, replacement)
		}
	}
	if why != nil {
		return NeedNode, nil, why
	}
	todo = v.replace(extent, replacement, past.Nodes)
	todo.Task.ShardNumber, todo.Spare = uint32(order[0]), c.urgency(order[0], l)
	return NeedLayout, todo, nil
}

// objection returns why a cluster that keeps the zone rule had better not replace an extent, or nil.
func (v *Survey) objection(extent *proto.Extent, l Layout, c Condition, replacement *proto.Extent) error {
	k, m := int(replacement.GetLayout().GetDataShards()), int(replacement.GetLayout().GetParityShards())
	switch gains := v.Gains(extent, l, replacement); {
	case !gains && v.zoneAway:
		return fmt.Errorf("its shards can't be spread over the zones now: %w: %w", ErrZoneAway, ErrInsufficientNodes)
	case !gains:
		return fmt.Errorf("only one zone has nodes with space: %w", ErrNoSpace)
	case v.zoneAway && !c.released && c.spare > 0 && (k < m || m <= c.spare):
		// It survives the loss of a node as it is. The replacement would take more than twice the space of the data on
		// the remaining nodes, or survive no more.
		return fmt.Errorf("%w: %w", ErrZoneAway, ErrInsufficientNodes)
	}
	return nil
}

// shardsToHandle returns the lost and leaving shards in the order to handle them. Lost ones come first, unless they
// can't be rebuilt: leaving ones can still be copied. Each failed attempt moves the first one to the end, in case only
// that one fails.
func (c *Condition) shardsToHandle(attempts int) []int {
	order := slices.Concat(c.Lost, c.Leaving)
	if c.spare < 0 {
		order = slices.Concat(c.Leaving, c.Lost)
	}
	if len(order) < 2 {
		return order
	}
	first := attempts % len(order)
	return slices.Concat(order[first:], order[:first])
}

// urgency returns Job.Spare for one of the shards. Copying a leaving one needs no other shards, and is not urgent if
// none is lost.
func (c *Condition) urgency(number int, l Layout) int {
	if len(c.Lost) == 0 || c.spare < 0 && slices.Contains(c.Leaving, number) {
		return l.Parity
	}
	return c.spare
}

// HasRoom reports whether a node can take a shard of so many bytes.
func HasRoom(node NodeInfo, bytes int64) bool {
	return takesShards(node) && node.FreeBytes > uint64(bytes)
}

// CanTake reports whether a node has the room for a shard of an extent, whose layout is l, without costing pushes theirs.
func CanTake(node NodeInfo, extent *proto.Extent, l Layout) bool {
	return claimOn(node, extent, l, l.ShardBytes(), false).fits(node)
}

// nodeForShard returns the node that is to get a shard, or an empty string if there is none. That is the shard's holder
// if it is well and has lost it, otherwise a node without a shard of the extent, from the zone with the fewest. Nodes
// that have failed are used only if there is no other, since they may fail every time. Without anyZone, the
// shard enters no zone that has m already.
func (v *Survey) nodeForShard(extent *proto.Extent, l Layout, number int, failed []string, anyZone bool) string {
	holder := v.ByID[extent.GetHolders()[number]]
	inPlace := holder != nil && CanTake(*holder, extent, l)
	if inPlace && !slices.Contains(failed, holder.ID) {
		return holder.ID
	}
	inZone := v.otherShardsByZone(extent, number)
	other := v.newHolder(extent, l, number, failed, func(n NodeInfo) bool {
		return anyZone || inZone[n.Zone] < l.Parity || holder != nil && !holder.Down && holder.Zone == n.Zone
	})
	if inPlace && (other == "" || slices.Contains(failed, other)) {
		return holder.ID
	}
	return other
}

// otherShardsByZone counts an extent's shards in each zone, except one and those on nodes that are down.
func (v *Survey) otherShardsByZone(extent *proto.Extent, number int) map[string]int {
	inZone := make(map[string]int)
	for other, id := range extent.GetHolders() {
		if node := v.ByID[id]; node != nil && other != number && !node.Down {
			inZone[node.Zone]++
		}
	}
	return inZone
}

// newHolder returns the best of the allowed nodes that have room and no shard of the extent, or an empty string.
func (v *Survey) newHolder(extent *proto.Extent, l Layout, number int, failed []string, allowed func(NodeInfo) bool) string {
	inZone := v.otherShardsByZone(extent, number)
	best, bestScore := "", 0.0
	for _, node := range v.Nodes {
		if slices.Contains(extent.GetHolders(), node.ID) || !CanTake(node, extent, l) || !allowed(node) {
			continue
		}
		score := Rendezvous(node, string(extent.GetId()))
		if best == "" || cmp.Or(
			CmpFailed(failed, node.ID, best), cmp.Compare(inZone[node.Zone], inZone[v.ByID[best].Zone]), cmp.Compare(bestScore, score),
		) < 0 {
			best, bestScore = node.ID, score
		}
	}
	return best
}

// CmpFailed sorts nodes that have failed after the others.
func CmpFailed(failed []string, a, b string) int {
	switch inA, inB := slices.Contains(failed, a), slices.Contains(failed, b); {
	case inA == inB:
		return 0
	case inB:
		return -1
	}
	return 1
}
