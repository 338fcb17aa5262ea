package layout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// This file decides whether extents are protected against the loss of a zone. They are if no zone holds more than m of
// their shards: the zone rule.
//
// Zones of n1, n2, ... nodes can hold min(n1, m) + min(n2, m) + ... shards under that rule. This sum grows no faster
// than m, so more parity never saves space. m is therefore the same with and without the rule, which only bounds k.

// autoFactor is the most space, as a multiple of the data, that the setting auto spends on zones.
const autoFactor = 1.6

// Protection says which failures a cluster's new extents survive while all nodes are there. It depends on the members
// that are not draining, and not on which of them answer.
type Protection struct {
	// Zones is true if writes, repair and drains keep the zone rule.
	Zones bool
	// Why says why they don't, as a clause for people. It is empty if Zones is true.
	Why string
	// Data and Parity are k and m of a large extent. Data is 0 if there are too few nodes for any.
	Data, Parity int
	// ZoneData is k with the setting zone, or 0 if no setting could protect zones.
	ZoneData int
	// Exposed are the zones that may get more than m shards of a large extent, sorted. It may be empty even if Zones is
	// false, since shards are always spread over the zones.
	Exposed []string
	// NoPushesWithout are the zones whose loss would leave too few nodes for new extents, sorted.
	NoPushesWithout []string
}

// Factor returns the space that large extents take, as a multiple of their data; 0 if there are too few nodes.
func (p Protection) Factor() float64 { return factor(p.Data, p.Parity) }

// ZoneFactor returns Factor with the setting zone, or 0 if no setting could protect zones.
func (p Protection) ZoneFactor() float64 { return factor(p.ZoneData, p.Parity) }

func factor(k, m int) float64 {
	if k < 1 {
		return 0
	}
	return float64(k+m) / float64(k)
}

// Protect returns the protection of a cluster of these data nodes, once those with the given ids have been drained and
// removed.
func Protect(nodes []NodeInfo, r Rules, without ...string) Protection {
	nodes = slices.Clone(nodes)
	staying := len(nodes)
	for i := range nodes {
		if slices.Contains(without, nodes[i].ID) {
			nodes[i].Draining = true // Its shards still need room.
			staying--
		}
	}
	zs, m := zonesOf(nodes), ParityShards(staying, r.Parity)
	p := Protection{Parity: m, Why: zs.obstacle(m, r)}
	p.Data, p.ZoneData = zs.dataShards(m, r)
	if p.Zones = p.Why == ""; p.Zones {
		p.Data = p.ZoneData
	}
	most := m // Place fills the zones evenly, so this becomes the most shards that it puts into one.
	for p.Data > 0 && zs.width(most) < p.Data+m {
		most++
	}
	for _, z := range zs {
		if z.name == "" || z.members == 0 {
			continue
		}
		if min(z.members, most) > m {
			p.Exposed = append(p.Exposed, z.name)
		}
		needed := m + 1
		if p.Zones {
			needed = zs.parityWithout(z, m, r) + 1
		}
		if zs.members()-z.members < needed {
			p.NoPushesWithout = append(p.NoPushesWithout, z.name)
		}
	}
	return p
}

// keepsZones returns Protection.Zones.
func keepsZones(nodes []NodeInfo, r Rules) bool {
	return zonesOf(nodes).obstacle(ParityShards(len(nodes), r.Parity), r) == ""
}

// zone sums up the nodes of one zone. Nodes without a zone count as one zone with an empty name.
type zone struct {
	name string
	// members are the nodes that are not draining. Of those, healthy ones answer, and takers also have room.
	members, healthy, takers int
	// held is the size of the shards on all its nodes, and room what its members could hold in all.
	held, room float64
}

// zones are the zones of a cluster, sorted by name.
type zones []zone

// usualZones is how many zones zonesOf sums up without an allocation. Every new extent needs them.
const usualZones = 8

func zonesOf(nodes []NodeInfo) zones { return make(zones, 0, usualZones).add(nodes) }

func (zs zones) add(nodes []NodeInfo) zones {
	for _, n := range nodes {
		i, found := slices.BinarySearchFunc(zs, n.Zone, func(z zone, name string) int { return strings.Compare(z.name, name) })
		if !found {
			zs = slices.Insert(zs, i, zone{name: n.Zone})
		}
		z := &zs[i]
		z.held += float64(n.HeldBytes)
		if n.Draining {
			continue
		}
		z.members++
		z.room += float64(roomOf(n))
		if n.Healthy {
			z.healthy++
		}
		if takesShards(n) {
			z.takers++
		}
	}
	return zs
}

func (zs zones) members() (sum int) {
	for _, z := range zs {
		sum += z.members
	}
	return sum
}

// width returns how many shards the members can hold if no zone gets more than most.
func (zs zones) width(most int) (sum int) {
	for _, z := range zs {
		sum += min(z.members, most)
	}
	return sum
}

// takerWidth is width for the members that take shards now.
func (zs zones) takerWidth(most int) (sum int) {
	for _, z := range zs {
		sum += min(z.takers, most)
	}
	return sum
}

// largestAway returns the largest of the zones in which no member answers.
func (zs zones) largestAway() (away zone, ok bool) {
	for _, z := range zs {
		if z.healthy == 0 && z.members > away.members {
			away, ok = z, true
		}
	}
	return away, ok
}

// dataShards returns k for m parity shards, without and with the zone rule. It is 0 where there is no such layout.
func (zs zones) dataShards(m int, r Rules) (plain, zoned int) {
	return max(0, min(r.MaxDataShards, zs.members()-m)), max(0, min(r.MaxDataShards, zs.width(m)-m))
}

// obstacle returns why the zone rule is not kept, or an empty string if it is.
func (zs zones) obstacle(m int, r Rules) string {
	plain, zoned := zs.dataShards(m, r)
	unnamed := len(zs) > 0 && zs[0].name == "" && zs[0].members > 0
	switch count := zs.width(1); {
	case count < 2 && unnamed:
		return "no node has a zone"
	case count < 2:
		return "all nodes are in one zone"
	case m == 0:
		return "parity is 0"
	case zoned == 0:
		return fmt.Sprintf("parity %d requires at least %d nodes", m, m+1)
	case r.Redundancy == proto.Redundancy_REDUNDANCY_ZONE:
		return ""
	case r.Redundancy == proto.Redundancy_REDUNDANCY_NODE:
		return "the setting redundancy is node"
	case unnamed:
		return "not every node has a zone"
	case zoned == plain: // The rule costs nothing.
		return ""
	case factor(zoned, m) > autoFactor:
		return fmt.Sprintf("it would take more than %g times the data", autoFactor)
	}
	if name := zs.tooSmall(zoned, m); name != "" {
		return fmt.Sprintf("zone %s has no room for its share of the data", name)
	}
	return ""
}

// spaceNeeded estimates what the stored data takes as k+m. That is what it takes now, unless it has the wasteful layouts of
// an outage. These show in a second bound: the data is no larger than its shards outside of a zone that is not crowded,
// and the second fullest zone is taken for one.
func (zs zones) spaceNeeded(k, m int) float64 {
	var held, most, second float64
	for _, z := range zs {
		held += z.held
		most, second = max(most, z.held), max(second, min(most, z.held))
	}
	return min(held, (held-second)*factor(k, m))
}

// tooSmall returns the smallest zone if the stored data would not fit under the zone rule, and otherwise an empty string.
func (zs zones) tooSmall(k, m int) string {
	needed := zs.spaceNeeded(k, m)
	if needed == 0 {
		return ""
	}
	// shards is how many shards of every extent there is room for.
	shards, smallest := 0.0, zone{}
	for _, z := range zs {
		shards += min(z.room*float64(k+m)/needed, float64(min(z.members, m)))
		if z.members > 0 && (smallest.members == 0 || z.room < smallest.room) {
			smallest = z
		}
	}
	if shards >= float64(k+m) {
		return ""
	}
	return smallest.name
}

// parityWithout returns m for new extents while a protected zone is away. If the other zones have too few nodes for the
// usual m, it is lowered as far as 1, unless the operator has chosen it.
func (zs zones) parityWithout(away zone, m int, r Rules) int {
	if r.Parity >= 0 {
		return m
	}
	return max(1, min(m, zs.members()-away.members-1))
}
