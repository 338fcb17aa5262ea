package operator

import (
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// This file says what the state of a disk means, and what mends it.

// isHindered reports whether the disk takes no shards, however many images are deleted.
func isHindered(d cluster.DiskStatus) bool { return d.Fault != "" || d.State.IsObstacle() }

// mayHaveLastCopies reports whether a blob may need the shards of a disk that is hindered.
func (s *assessment) mayHaveLastCopies() bool {
	isInDoubt := func(n assessedNode) bool { return n.diskInDoubt }
	return s.Blobs.Degraded+s.Blobs.Lost > 0 || s.Blobs.AgeMS < 0 || slices.ContainsFunc(s.Nodes, isInDoubt)
}

// remedyOf says how a disk that is hindered takes shards again.
func (s *assessment) remedyOf(disk cluster.DiskStatus) string {
	remedy := "mount it again"
	switch disk.State {
	case layout.DiskOutOfInodes:
		return "delete files of other programs there, or enlarge its file system"
	case layout.DiskExhausted:
		return "enlarge the thin pool or the quota beneath it"
	case layout.DiskWithoutSize:
		return "say with the setting capacity how much the node may store"
	case layout.DiskNotPermitted, layout.DiskClosed:
		return "give its folder shards, with all in it, to the node's user, for reading and writing"
	case layout.DiskReadOnly:
		remedy = "check its file system and mount it again for writing"
	case layout.DiskHanging:
		remedy = "check its path to the machine or its file server"
	}
	if s.mayHaveLastCopies() {
		return remedy
	}
	return remedy + ", or replace it"
}

// judgeDisk adds a disk that is hindered.
func (s *assessment) judgeDisk(n assessedNode, disk cluster.DiskStatus) {
	const failing = "disk %s of node %s is out of service: %s; %s: %s, and it is used again as soon as it works"
	switch remedy := s.remedyOf(disk); {
	case !isHindered(disk):
	case disk.Fault == "":
		s.worsen(cluster.HealthDegraded, seeDiskStates, "disk %s of node %s %v, so it takes no new shards: %s",
			disk.Folder, n.ID, disk.State, remedy)
	case s.mayHaveLastCopies():
		s.worsen(cluster.HealthDegraded, seeFailedDisk, failing, disk.Folder, n.ID, disk.Fault,
			"it may have last copies, so keep it until no blob lacks shards", remedy)
	default:
		s.worsen(cluster.HealthDegraded, seeFailedDisk, failing, disk.Folder, n.ID, disk.Fault, "no blob lacks shards",
			remedy)
	}
}

// diskRemedy says how to mend the first disk that keeps a node from taking shards; empty if there is none.
func (s *assessment) diskRemedy() string {
	for _, n := range s.Nodes {
		if at := slices.IndexFunc(n.Disks, isHindered); at >= 0 && n.isFull() {
			return s.mendingOf(n, n.Disks[at])
		}
	}
	return ""
}

func (s *assessment) mendingOf(n assessedNode, disk cluster.DiskStatus) string {
	return fmt.Sprintf("mend disk %s of node %s, which %v: %s", disk.Folder, n.ID, disk.State, s.remedyOf(disk))
}
