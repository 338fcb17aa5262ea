package layout

import (
	"math"
	"slices"
	"sort"

	"github.com/atollregistry/atoll/proto"
)

// This file is the one account of space. From the top, a node's free space has three parts: room for any work, then its headroom,
// which is for clients' pushes alone, and the lower half of that, its margin, in which history gives way to them.

// A node's headroom is a headroomShare of its capacity, or maxHeadroom if that is less.
const (
	headroomShare = 10
	maxHeadroom   = 32 << 30
)

// roomOf returns the bytes of shards that a node could hold in all. The capacity on record, which counts for a node that was not
// heard from, may be out of date.
func roomOf(n NodeInfo) uint64 { return max(n.CapacityBytes, n.HeldBytes+n.FreeBytes) }

func headroom(n NodeInfo) int64 { return int64(min(roomOf(n)/headroomShare, maxHeadroom)) }

func margin(n NodeInfo) int64 { return headroom(n) / 2 }

// freeAtRest returns a node's free space once its replaced shards are gone. It is negative if the reserve is in use.
func freeAtRest(n NodeInfo) int64 {
	return int64(n.FreeBytes+n.ReturningBytes) - int64(n.OverdrawnBytes)
}

// Unaccounted returns a number for each healthy node with a working disk, which grows with the space that is neither free nor taken by
// shards. So it does by what a snapshot keeps of deleted shards. The capacity has no part in it, since ZFS lowers that by as much.
func Unaccounted(nodes []NodeInfo) map[string]int64 {
	taken := make(map[string]int64)
	for _, n := range nodes {
		if n.Healthy && n.Obstacle == "" && n.OverdrawnBytes < math.MaxInt64/2 {
			taken[n.ID] = -freeAtRest(n) - int64(n.HeldBytes+n.WritingBytes)
		}
	}
	return taken
}

// withFree returns a copy of the nodes with the free space that a function returns for each.
func withFree(nodes []NodeInfo, free func(NodeInfo) int64) []NodeInfo {
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		nodes[i].FreeBytes = uint64(max(0, free(n)))
		nodes[i].ReturningBytes = 0
		nodes[i].OverdrawnBytes = 0
	}
	return nodes
}

// claim is what a job needs of one node: the new shard takes its bytes, and only afterwards the node gets back those of the
// shard that it replaces.
type claim struct {
	node         string
	bytes, frees int64
	// anew says that the extent is stored again. A shard that is rebuilt in place takes over the old one's file.
	anew bool
}

// floor returns the free space that a claim must leave. One that gives back what it takes may borrow from the headroom, so that a
// full node can still have a damaged shard rebuilt, or a wasteful layout replaced.
func (c claim) floor(n NodeInfo) int64 {
	switch {
	case c.frees < c.bytes:
		return headroom(n)
	case c.anew && n.KeepsReplaced: // One job after the other would borrow, and none would pay back.
		return margin(n)
	}
	return min(headroom(n), freeAtRest(n)/2)
}

// fits reports whether a node has room for a claim, at the latest when the work that is under way has ended.
func (c claim) fits(n NodeInfo) bool {
	return !n.Down && !wouldFloodMetadata(n) && takesShards(n) && freeAtRest(n)-c.bytes > c.floor(n)
}

// wouldFloodMetadata reports whether only the disk with the metadata works, and is too small to stand in for the others. It does so
// only if all the node's shards would leave half of it free.
func wouldFloodMetadata(n NodeInfo) bool { return n.OnlyFirstDisk && n.HeldBytes > n.CapacityBytes/2 }

// ForRefill returns the nodes with the free space that a refill may take. Like a repair that replaces shards, it may borrow from the
// headroom, but not from the margin, where it would cost history.
func ForRefill(nodes []NodeInfo) []NodeInfo {
	return withFree(nodes, func(n NodeInfo) int64 {
		if wouldFloodMetadata(n) {
			return 0
		}
		return int64(n.FreeBytes) - margin(n)
	})
}

// claimOn returns the claim of a new shard on a node, which replaces whatever shard of the extent is there.
func claimOn(n NodeInfo, extent *proto.Extent, l Layout, bytes int64, anew bool) claim {
	c := claim{node: n.ID, bytes: bytes, anew: anew}
	number := slices.Index(extent.GetHolders(), n.ID)
	// If the records name more than the disks have in use, a disk is gone, and a damaged shard's file probably with it.
	vanished := n.HeldBytes+n.FreeBytes > n.CapacityBytes && slices.Contains(extent.GetDamagedShards(), uint32(number))
	if number >= 0 && !vanished {
		c.frees = l.ShardBytes()
	}
	return c
}

// Writes returns the nodes on which a job writes a shard, and the size of each.
func (j *Job) Writes() (nodes []string, bytes int64) {
	if j.replacement == nil {
		return []string{j.Node}, j.Bytes
	}
	return j.replacement.GetHolders(), shardBytes(j.replacement.GetSize(), j.replacement.GetLayout())
}

func shardBytes(size uint64, l *proto.Layout) int64 {
	k := uint64(l.GetDataShards())
	return int64((size + k - 1) / k)
}

func (v *Survey) claims(todo *Job) (claims []claim) {
	extent := todo.Task.GetExtent()
	l, _ := Of(extent) // There are no jobs for records that make no sense.
	nodes, bytes := todo.Writes()
	for _, id := range nodes {
		claims = append(claims, claimOn(*v.ByID[id], extent, l, bytes, todo.replacement != nil))
	}
	return claims
}

// Promise sets space aside for jobs whose shards the node's free space may not show yet.
func (v *Survey) Promise(nodeID string, bytes int64) {
	if v.promised == nil {
		v.promised = make(map[string]int64)
	}
	v.promised[nodeID] += bytes
}

// Reserve promises a job the space for its new shards, and reports whether that is free now. The shards that it replaces still
// exist at its peak, so they don't count.
func (v *Survey) Reserve(todo *Job) bool {
	claims := v.claims(todo)
	for _, c := range claims {
		n := *v.ByID[c.node]
		if int64(n.FreeBytes)-v.promised[c.node]-c.bytes <= c.floor(n) {
			return false
		}
	}
	for _, c := range claims {
		v.Promise(c.node, c.bytes)
	}
	return true
}

const (
	// overheadShare is the part of the space that checksums, the ends of files and records may take.
	overheadShare = 100
	// chanceShare is the part that unlucky placements may cost, where there are more nodes to choose from than shards.
	chanceShare = 5
)

// Pushable returns how many bytes of large blobs can be pushed at least. Extents get narrower as nodes fill up, and a large disk
// among small ones can't be filled, so this assumes that the fullest nodes are used first.
func (v *Survey) Pushable() (bytes uint64) {
	nodes, byChance := slices.Clone(v.Nodes), false
	for {
		next, err := choose(nodes, false, 0, v.Rules, v.keepsZones)
		if err != nil {
			break
		}
		var candidates []candidate
		for _, n := range nodes {
			if takesShards(n) {
				candidates = append(candidates, candidate{id: n.ID, zone: n.Zone, score: -float64(n.FreeBytes)})
			}
		}
		holders := placeByScore(slices.Clone(candidates), int(next.GetDataShards()+next.GetParityShards()))
		step := uint64(math.MaxUint64)
		for _, n := range nodes {
			if slices.Contains(holders, n.ID) {
				step = min(step, n.FreeBytes)
			}
		}
		for i, n := range nodes {
			if slices.Contains(holders, n.ID) {
				nodes[i].FreeBytes -= step
			}
		}
		bytes += step * uint64(next.GetDataShards())
		byChance = byChance || len(candidates) > len(holders)
	}
	if byChance {
		bytes -= bytes / chanceShare
	}
	return bytes - bytes/overheadShare
}

// PushableBeforeEviction is Pushable without the nodes' margins.
func (v *Survey) PushableBeforeEviction() uint64 {
	return v.withNodes(withFree(v.Nodes, func(n NodeInfo) int64 { return int64(n.FreeBytes) - margin(n) })).Pushable()
}

// lastBytes is the free space at which a node is about to refuse pushes.
const lastBytes = 64 << 20

// Eviction returns how many bytes of blobs should go so that pushes can be placed beyond the nodes' margins, if at most so many
// can. It returns 0 if pushes have that room, and if none would succeed even then.
func (v *Survey) Eviction(evictable uint64) uint64 {
	var held float64
	for _, n := range v.Nodes {
		held += float64(n.HeldBytes)
	}
	spread := Protect(v.Nodes, v.Rules).Factor() / max(held, 1)
	// places reports whether a push finds its nodes once so many bytes are gone. Each node has its share of them.
	places := func(evicted uint64, keep func(NodeInfo) int64) bool {
		nodes := withFree(v.Nodes, func(n NodeInfo) int64 {
			return freeAtRest(n) + v.promised[n.ID] + int64(min(float64(evicted)*spread, 1)*float64(n.HeldBytes)) - keep(n)
		})
		_, err := choose(nodes, false, 0, v.Rules, v.keepsZones)
		return err == nil
	}
	keep := margin
	if !places(evictable, margin) { // Other files have taken it, and all of history is too high a price for a part.
		keep = func(n NodeInfo) int64 { return min(margin(n), lastBytes) }
	}
	if !places(evictable, func(NodeInfo) int64 { return 0 }) {
		return 0
	}
	return uint64(sort.Search(int(evictable), func(evicted int) bool { return places(uint64(evicted), keep) }))
}
