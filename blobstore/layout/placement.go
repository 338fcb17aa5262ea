package layout

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Place chooses different nodes for the shards of one extent and returns their ids by shard number. The result depends
// only on the input, and not on the order of the nodes.
//
// Nodes are ranked by weighted rendezvous hashing: with u uniform in (0,1) from the hash of key and node, the score w /
// -ln(u) puts each node first with a probability in proportion to its weight w (Schindelhauer and Schomaker, "Weighted
// distributed hash tables", SPAA 2005). Each shard goes to the best node in the zones that have the fewest shards so
// far.
//
// It fails with ErrInsufficientNodes, or with ErrNoSpace if only space is missing.
func Place(nodes []NodeInfo, key string, wanted int) ([]string, error) {
	if err := checkNodes(nodes, wanted); err != nil {
		return nil, fmt.Errorf("place %d shards: %w", wanted, err)
	}
	candidates := make([]candidate, 0, len(nodes))
	for _, n := range nodes {
		if takesShards(n) {
			candidates = append(candidates, candidate{id: n.ID, zone: n.Zone, score: Rendezvous(n, key)})
		}
	}
	return placeByScore(candidates, wanted), nil
}

// candidate is a node that takes shards.
type candidate struct {
	id, zone string
	score    float64
}

// placeByScore returns the ids of so many candidates. Each is the best one in the zones that have the fewest so far.
func placeByScore(candidates []candidate, wanted int) []string {
	slices.SortFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.id, b.id))
	})
	placed := make([]string, 0, wanted)
	inZone := make(map[string]int)
	for len(placed) < wanted {
		best := 0
		for i := range candidates {
			if inZone[candidates[i].zone] < inZone[candidates[best].zone] {
				best = i
			}
		}
		placed = append(placed, candidates[best].id)
		inZone[candidates[best].zone]++
		candidates = slices.Delete(candidates, best, best+1)
	}
	return placed
}

// Rendezvous returns a node's score for a key, by which Place ranks nodes.
func Rendezvous(n NodeInfo, key string) float64 {
	hash := sha256.New()
	hash.Write([]byte(key))
	hash.Write([]byte{0})
	hash.Write([]byte(n.ID))
	bits := binary.BigEndian.Uint64(hash.Sum(nil)) >> 11 // 53 bits, as many as a float64 holds exactly
	u := (float64(bits) + 0.5) / (1 << 53)
	return float64(max(n.CapacityBytes, 1)) / -math.Log(u)
}

// nodesPerHome is how many nodes share a home. A single home in a large cluster would get more clients than it can
// serve; with more homes, caches have more of the same blobs (docs/contributing/scale.md).
const nodesPerHome = 10

// Home returns the id of the blob's home for clients that ask the node asked, or an empty string if no holder is
// healthy.
//
// Rendezvous hashing by digest ranks the healthy holders, and the first ones are homes: one for every nodesPerHome
// nodes. All have the same weight, so that nodes with equally many blobs are home to equally many. A home is its own
// home; rendezvous hashing spreads the other nodes over the homes.
//
// Each zone with a healthy holder has homes of its own, so that clients stay in the zone that they have asked.
func Home(nodes []NodeInfo, digest string, extents []*proto.Extent, asked string) string {
	if near := zoneAround(nodes, asked); near != nil {
		if home := homeAmong(near, digest, extents, asked); home != "" {
			return home
		}
	}
	return homeAmong(nodes, digest, extents, asked)
}

// zoneAround returns the nodes in the zone of a node, or nil if that zone is unknown or the only one.
func zoneAround(nodes []NodeInfo, id string) []NodeInfo {
	i := slices.IndexFunc(nodes, func(n NodeInfo) bool { return n.ID == id })
	far := func(n NodeInfo) bool { return n.Zone != nodes[i].Zone }
	if i < 0 || nodes[i].Zone == "" || !slices.ContainsFunc(nodes, far) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(nodes), far)
}

// homeAmong is Home without regard to zones.
func homeAmong(nodes []NodeInfo, digest string, extents []*proto.Extent, asked string) string {
	homes := make([]NodeInfo, 0, MaxDataShards+MaxParityShards)
	for _, n := range nodes {
		if n.Healthy && holds(n.ID, extents) {
			n.CapacityBytes = 1
			homes = append(homes, n)
		}
	}
	if len(homes) == 0 {
		return ""
	}
	rank(homes, digest)
	homes = homes[:min(len(homes), (len(nodes)+nodesPerHome-1)/nodesPerHome)]
	if slices.ContainsFunc(homes, func(n NodeInfo) bool { return n.ID == asked }) {
		return asked
	}
	rank(homes, digest+" "+asked)
	return homes[0].ID
}

// rank sorts nodes by rendezvous hashing for a key.
func rank(nodes []NodeInfo, key string) {
	if len(nodes) < 2 {
		return
	}
	scores := make(map[string]float64, len(nodes))
	for _, n := range nodes {
		scores[n.ID] = Rendezvous(n, key)
	}
	slices.SortFunc(nodes, func(a, b NodeInfo) int {
		return cmp.Or(cmp.Compare(scores[b.ID], scores[a.ID]), cmp.Compare(a.ID, b.ID))
	})
}

// holds reports whether a node has a shard of one of the extents.
func holds(nodeID string, extents []*proto.Extent) bool {
	return slices.ContainsFunc(extents, func(e *proto.Extent) bool { return slices.Contains(e.GetHolders(), nodeID) })
}

// checkNodes returns an error unless so many nodes take shards. It is ErrNoSpace only if neither the return of absent
// nodes nor that of their disks could help. It wraps the DiskState of a node whose disks are in the way.
func checkNodes(nodes []NodeInfo, wanted int) error {
	healthy, roomy, away, hindered := 0, 0, 0, 0
	var obstacle DiskState
	for _, n := range nodes {
		switch {
		case n.Draining:
		case takesShards(n):
			healthy, roomy = healthy+1, roomy+1
		case n.Healthy && n.Obstacle != "":
			hindered, obstacle = hindered+1, n.Obstacle
		case n.Healthy:
			healthy++
		case !n.Down && n.FreeBytes > 0:
			away++
		}
	}
	if roomy+away < wanted && hindered > 0 && (roomy+hindered >= wanted || healthy < wanted) {
		return fmt.Errorf("%d of %d nodes take shards, %d are needed, and a disk %w: %w", roomy, len(nodes), wanted, obstacle, ErrInsufficientNodes)
	}
	if healthy < wanted {
		return fmt.Errorf("%d of %d nodes are healthy, %d are needed: %w", healthy, len(nodes), wanted, ErrInsufficientNodes)
	}
	if roomy < wanted && roomy+away >= wanted {
		return fmt.Errorf("%d of %d nodes are healthy and have space, %d are needed: %w", roomy, len(nodes), wanted, ErrInsufficientNodes)
	}
	if roomy < wanted {
		return fmt.Errorf("%d of %d nodes have space, %d are needed: %w", roomy, len(nodes), wanted, ErrNoSpace)
	}
	return nil
}

// Rules determine the layout of new extents.
type Rules struct {
	// CellBytes is the size of a cell, and SmallBlobBytes that of the largest extent that is always mirrored.
	CellBytes, SmallBlobBytes int
	// MaxDataShards bounds k. Parity is m; -1 derives it from the number of nodes.
	MaxDataShards, Parity int
	// Redundancy is the cluster's setting of that name.
	Redundancy proto.Redundancy
}

// IsSmall reports whether a stored extent is to be mirrored. A cell that is larger than usual marks a blob that was copied on purpose.
// Other mirrored extents only lacked the nodes for more data shards, and may be pieces of a large blob.
func (r Rules) IsSmall(l Layout) bool {
	return l.Size <= uint64(r.SmallBlobBytes) || l.Mirrored() && l.Cell > r.CellBytes && l.Size <= uint64(l.Cell)
}

// Choose returns the layout of a new extent. m depends on the number of nodes in the cluster, so that a node that is
// down lowers k but never the redundancy; k is as large as the remaining nodes allow. Small blobs are mirrored.
//
// An extent that is stored again had parity shards before, and keeps at least as many unless that would mean full
// copies. So blobs do not lose redundancy while a dead node is removed and its successor has not joined yet.
//
// If the cluster keeps the zone rule (protection.go), k is also small enough for Place to keep it. That takes two zones
// with room. With only one, the extent is protected against the loss of nodes; the setting zone allows that only while a
// zone is away.
//
// It fails with ErrInsufficientNodes, or with ErrNoSpace if only space is missing.
func Choose(nodes []NodeInfo, small bool, parity int, r Rules) (*proto.Layout, error) {
	return choose(nodes, small, parity, r, keepsZones(nodes, r))
}

// choose is Choose for a caller that knows whether the cluster keeps the zone rule.
func choose(nodes []NodeInfo, small bool, parity int, r Rules, keepsZones bool) (*proto.Layout, error) {
	m := ParityShards(len(nodes), r.Parity)
	zs := zonesOf(nodes)
	away, isAway := zs.largestAway()
	if keepsZones && isAway {
		m = zs.parityWithout(away, m, r)
	}
	if err := checkNodes(nodes, m+1); err != nil {
		if keepsZones && isAway {
			err = fmt.Errorf("zone %q is away: %w", away.name, err)
		}
		return nil, fmt.Errorf("choose layout: %w", err)
	}
	takers := zs.takerWidth(len(nodes))
	k := 1
	if small {
		m = max(m, min(parity, takers-1))
	} else {
		m = max(m, min(parity, takers-2))
		k = min(r.MaxDataShards, takers-m)
	}
	switch width := zs.takerWidth(m); {
	case keepsZones && width > m:
		k = min(k, width-m)
	case keepsZones && !isAway && r.Redundancy == proto.Redundancy_REDUNDANCY_ZONE:
		cause := ErrNoSpace
		if slices.ContainsFunc(nodes, func(n NodeInfo) bool { return !n.Healthy && !n.Down && n.FreeBytes > 0 }) {
			cause = ErrInsufficientNodes
		}
		if at := slices.IndexFunc(nodes, func(n NodeInfo) bool { return n.Healthy && n.Obstacle != "" }); at >= 0 {
			cause = fmt.Errorf("a disk %w: %w", nodes[at].Obstacle, ErrInsufficientNodes)
		}
		return nil, fmt.Errorf("choose layout: only one zone has healthy nodes with space, and redundancy is zone: %w", cause)
	}
	return &proto.Layout{DataShards: uint32(k), ParityShards: uint32(m), CellBytes: uint32(r.CellBytes)}, nil
}

// ParityShards returns m for a cluster of so many nodes; configured is Rules.Parity.
func ParityShards(nodes, configured int) int {
	switch {
	case configured >= 0:
		return configured
	case nodes <= 1:
		return 0
	case nodes <= 4:
		return 1
	}
	return 2
}
