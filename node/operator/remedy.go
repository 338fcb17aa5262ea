package operator

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// remedy returns the one thing to do first; empty if nothing fails for clients, or if it mends itself. A quorum comes first,
// since all other remedies need one. What is only away comes before what is gone.
func (s *assessment) remedy(in situation) string {
	switch v := votesOf(s.Nodes); {
	case errors.Is(in.writes, metadata.ErrOutdated):
		return s.upgradeWaits
	case v.isElecting(in), in.writes != nil && !errors.Is(in.writes, ErrNoMajority):
		return s.rescueRemedy()
	case !s.Works.Quorum:
		return s.quorumRemedy(v)
	case s.rescueRemedy() != "":
		return s.rescueRemedy()
	case s.Blobs.OutOfReach > 0:
		return s.reachRemedy()
	case in.placement != nil:
		return s.placementRemedy(in)
	case s.Blobs.Gone() > 0:
		return "run 'atoll cluster refill', which tries other copies, and says what to do for each broken image"
	case slices.ContainsFunc(s.Nodes, func(n assessedNode) bool { return n.unready || n.runs }):
		return s.linkRemedy()
	}
	return ""
}

// quorumRemedy says how to get a quorum back.
func (s *assessment) quorumRemedy(v votes) string {
	running := s.namesOf(func(n assessedNode) bool { return n.hasSeat() && n.runs })
	switch {
	case v.present+len(running) >= v.needed() && s.linkRemedy() != "":
		return s.linkRemedy()
	case v.present >= v.needed() && v.led:
		return "wait while this node catches up; if that lasts, see its log"
	case v.present >= v.needed():
		return "check that the voters reach each other, since enough of them answer but none is elected; " +
			"slow disks or links need a longer cluster.election-timeout"
	case len(v.silent) == 0 && s.rescueRemedy() != "":
		return s.rescueRemedy()
	case len(v.silent) == 0:
		return "wait: all voters answer, so they will elect the one with the most complete log; if that takes more than a minute, the log of a node that was not rolled back says what to do"
	case v.canContinue():
		away := s.namesOf(func(n assessedNode) bool { return n.hasSeat() && n.isSilent() })
		return fmt.Sprintf("%s; if that is impossible for good, run 'atoll cluster continue --without %s' on the machine of %s",
			s.bringBack(v.silent), strings.Join(away, ","), v.rolledBack[0])
	}
	return s.bringBack(v.silent)
}

// rescueRemedy says how to get back the writes that the cluster has lost; empty if there are none.
func (s *assessment) rescueRemedy() string {
	stopped := s.namesOf(func(n assessedNode) bool { return n.LostWrites != nil })
	if len(stopped) == 0 {
		return ""
	}
	return fmt.Sprintf("run 'atoll node rescue' on the machine of %s (docs/recover.md#rescue-lost-writes)", listOf(stopped, "and of"))
}

// reachRemedy says how to read the blobs that are out of reach.
func (s *assessment) reachRemedy() string {
	holders := s.namesOf(func(n assessedNode) bool { return n.isSilent() && n.Shards > 0 && n.LostWrites == nil })
	if len(holders) > 0 {
		return s.bringBack(holders)
	}
	for _, n := range s.Nodes {
		if at := slices.IndexFunc(n.Disks, func(disk cluster.DiskStatus) bool { return disk.Fault != "" }); at >= 0 {
			return s.mendingOf(n, n.Disks[at])
		}
	}
	return "bring back the nodes that hold their shards"
}

// placementRemedy says how new blobs find nodes again.
func (s *assessment) placementRemedy(in situation) string {
	if _, isOfDisk := errors.AsType[layout.DiskState](in.placement); isOfDisk && s.diskRemedy() != "" {
		return s.diskRemedy()
	}
	if errors.Is(in.placement, layout.ErrNoSpace) {
		if filled := s.namesOf(func(n assessedNode) bool { return n.filledByOthers }); len(filled) > 0 {
			return fmt.Sprintf("delete files of other programs on %s, or enlarge the disks", listOf(filled, "and"))
		}
		return "add nodes or space, or delete images forever and run 'atoll cluster gc --skip-grace'"
	}
	silent := s.namesOf(func(n assessedNode) bool { return n.isSilent() && !n.Witness && n.LostWrites == nil })
	if len(silent) > 0 {
		return s.bringBack(silent) + ", or add nodes"
	}
	return "add nodes that can take shards"
}

// waitingRemedy says what to do for extents whose repair waits.
func (s *assessment) waitingRemedy(reason string) string {
	zones := zonesOf(slices.DeleteFunc(slices.Clone(s.Nodes), func(n assessedNode) bool { return n.Witness }))
	if at := slices.IndexFunc(zones, s.zoneIsAway); at >= 0 {
		return fmt.Sprintf("bring zone %s back, or remove its nodes if it is gone for good", zones[at])
	}
	if reason == upkeep.WaitsAfterFailures {
		return "'atoll cluster repair' shows the last error"
	}
	var steps []string
	if remedy := s.diskRemedy(); remedy != "" {
		steps = append(steps, remedy)
	}
	if down := s.namesOf(func(n assessedNode) bool { return n.isSilent() && n.Shards > 0 }); len(down) > 0 {
		steps = append(steps, "bring "+listOf(down, "and")+" back")
	}
	if draining := s.namesOf(func(n assessedNode) bool { return n.Draining }); len(draining) > 0 {
		steps = append(steps, fmt.Sprintf("end a drain with 'atoll node drain %s --cancel'", draining[0]))
	}
	if reason != upkeep.WaitsForRoom || s.Space == nil || s.Space.MissingBytes == 0 {
		return listOf(append(steps, "add nodes or space"), "or")
	}
	steps = append(steps, "add nodes or space", "delete images forever")
	return fmt.Sprintf("about %s are missing beside the room that is kept for pushes: %s", policy.FormatBytes(s.Space.MissingBytes), listOf(steps, "or"))
}

// linkRemedy says which link to mend, those of this node first; empty if none is known to be broken.
func (s *assessment) linkRemedy() string {
	if running := s.namesOf(func(n assessedNode) bool { return n.runs }); len(running) > 0 {
		return s.bringBack(running)
	}
	if links := s.brokenLinks(); len(links) > 0 {
		return "mend the link that separates " + links[0]
	}
	return ""
}

// bringBack says how to get an answer from these silent nodes.
func (s *assessment) bringBack(names []string) string {
	lossy := s.namesOf(func(n assessedNode) bool { return slices.Contains(names, n.ID) && n.losesPackets })
	if len(lossy) > 0 {
		return fmt.Sprintf("correct the MTU between this node and %s, since large packets are lost", listOf(lossy, "and"))
	}
	var steps []string
	stopped := s.namesOf(func(n assessedNode) bool { return slices.Contains(names, n.ID) && !n.runs })
	if len(stopped) > 0 {
		steps = append(steps, fmt.Sprintf("start %s again, with the same data", listOf(stopped, "and")))
	}
	running := s.namesOf(func(n assessedNode) bool { return slices.Contains(names, n.ID) && n.runs })
	if len(running) > 0 {
		steps = append(steps, fmt.Sprintf("mend the link from this node to %s, which other nodes still reach", listOf(running, "and")))
	}
	return strings.Join(steps, ", and ")
}

// awayRemedy says what becomes of the shards of a node that is away, and what to do. It promises only the repair that can
// happen, and advises to give a node up only if no data depends on it.
func (s *assessment) awayRemedy(n assessedNode, in situation) string {
	const start = "start it again"
	options := fmt.Sprintf("%s, replace it by one of the same name with an empty data folder, or run 'atoll node remove %s'", start, n.ID)
	keep := fmt.Sprintf("%s, or add a new node; keep its disks until it holds no shards, and 'atoll node remove %s' waits for that", start, n.ID)
	switch {
	case !s.Works.Quorum:
		return start
	case n.Witness && n.State == cluster.StateDown:
		return "it is a witness, and holds no shards; " + options
	case n.Witness:
		return "it is a witness, and holds no shards; " + start
	case n.Shards == 0 && n.State == cluster.StateDown:
		return "all its shards have been rebuilt on other nodes, so its disks may go; " + options
	case s.Blobs.OutOfReach > 0:
		return start + ", with the same data; blobs that are out of reach can't be repaired"
	case !s.Works.Repair:
		return start + ", or add a node: no other node can take its shards"
	case s.zoneIsAway(n.Zone):
		return start + "; until its zone is back, repair does only what is needed to survive the loss of another node"
	case n.State == cluster.StateUnreachable:
		return fmt.Sprintf("%s; its shards are rebuilt on other nodes once it has been away for %s", start, in.downAfter)
	case len(s.Waiting) > 0:
		return "the repair of its shards may have to wait; " + keep
	}
	return "its shards are being rebuilt on other nodes; " + keep
}

// zoneIsAway reports whether a zone that the layout protects against has no data node that answers.
func (s *assessment) zoneIsAway(zone string) bool {
	return zone != "" && s.Redundancy != nil && s.Redundancy.Zones &&
		!slices.ContainsFunc(s.Nodes, func(n assessedNode) bool {
			return n.Zone == zone && !n.Witness &&
				!n.isSilent()
		})
}
