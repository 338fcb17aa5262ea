package web

import (
	"maps"
	"slices"
)

// zones are the nodes by zone, with what may fail. The part "zones" is one card of the full width.
type zones struct {
	Groups []zoneGroup
	// Known says whether it is known what may fail, and Spare how many nodes may, whichever they are.
	Known bool
	Spare int
}

// zoneGroup has the nodes of one zone, or those without one.
type zoneGroup struct {
	Name    string
	Nodes   []node
	MayFail bool
}

// Away reports whether no node of the zone answers.
func (g zoneGroup) Away() bool {
	return !slices.ContainsFunc(g.Nodes, func(n node) bool { return !n.Away() })
}

// Used is how much of a node's disks can't take shards.
func (zoneGroup) Used(n node) uint64 {
	return disk{FreeBytes: n.FreeBytes, CapacityBytes: n.CapacityBytes}.UsedBytes()
}

func zonesOf(s status) *zones {
	if len(s.Nodes) == 0 {
		return nil
	}
	shown, byZone := &zones{Known: s.Survives != nil}, map[string][]node{}
	if shown.Known {
		shown.Spare = s.Survives.Nodes
	}
	for _, n := range s.Nodes {
		byZone[n.Zone] = append(byZone[n.Zone], n)
	}
	for _, name := range slices.Sorted(maps.Keys(byZone)) {
		shown.Groups = append(shown.Groups, zoneGroup{name, byZone[name], slices.Contains(s.SpareZones, name)})
	}
	return shown
}
