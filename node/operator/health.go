package operator

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/web/cite"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	atoll "github.com/atollregistry/atoll/proto"
)

// slowSync is how long a sync of the Raft log takes on a disk that counts as slow.
const slowSync = 100 * time.Millisecond

// longProcessorWait is how long a node that lacks processor time waits for it during a sync.
const longProcessorWait = slowSync / 2

// judge sets the health, what works, the problems, worst first, and the notes.
func (s *assessment) judge(in situation) {
	s.Health = cluster.HealthOK
	worsen, v := s.worsen, votesOf(s.Nodes)
	s.judgeWorks(in, v)
	s.judgeLostWrites()
	s.judgeQuorum(in, v)
	s.judgeUnserved()
	s.judgeUnreadable()
	s.judgePlacement(in)
	s.judgeRolledBack(v)
	s.judgeLinks()
	s.judgeUnready(in)
	s.judgeAway(in)
	s.judgeDisks()
	switch {
	case s.Blobs.Degraded == 0, in.onlyMaintenance:
	case !s.Works.Quorum:
		worsen(cluster.HealthDegraded, seeNodeAway,
			"%d blobs lack shards, but can be read; there is no repair without a quorum", s.Blobs.Degraded)
	case !s.Works.Repair:
		worsen(cluster.HealthDegraded, seeNodeAway,
			"%d blobs lack shards, but can be read; their repair waits for nodes that can take shards",
			s.Blobs.Degraded)
	default:
		worsen(cluster.HealthDegraded, seeNodeAway,
			"%d blobs lack shards: 'atoll cluster repair' shows the progress of their repair", s.Blobs.Degraded)
	}
	for _, reason := range slices.Sorted(maps.Keys(s.Waiting)) {
		worsen(cluster.HealthDegraded, seeRoomToHeal, "%d extents can't be repaired or moved: %s: %s",
			s.Waiting[reason], reason, s.waitingRemedy(reason))
	}
	for _, fault := range s.clockFaults {
		worsen(cluster.HealthDegraded, seeClocks,
			"%s: synchronise the clocks by NTP; until then tokens and certificates may be refused, and little garbage is collected",
			fault)
	}
	for _, node := range s.Nodes {
		if node.certificateLate {
			worsen(cluster.HealthDegraded, seeNodeCertificate,
				"the certificate of node %s expires on %s and was not renewed: see the node's log",
				node.ID, node.CertificateExpires.Format(time.DateTime))
		}
	}
	for _, node := range s.Nodes {
		if node.Draining {
			s.Notes = append(s.Notes, node.drainNote())
		}
	}
}

// judgeLostWrites adds the nodes that have writes which the cluster has lost. Nothing is worse, since an operator who
// treats such a node like any other dead one destroys the only copy.
func (s *assessment) judgeLostWrites() {
	for _, n := range s.Nodes {
		if n.LostWrites != nil {
			s.worsen(cluster.HealthDegraded, seeRescue,
				"node %s has stopped, because it has acknowledged writes that the cluster has lost in a rollback of "+
					"other nodes (found on %s): its data folder has the only copy, so keep it as it is, and run 'atoll node rescue' with the "+
					"configuration of %s on its machine; until then, shards that no record names are not swept",
				n.ID, n.LostWrites.Format(time.DateTime), n.ID)
		}
	}
}

// judgeRolledBack adds the nodes whose data folders were reset.
func (s *assessment) judgeRolledBack(v votes) {
	next := "it catches up by itself"
	if !v.led && len(v.silent) > 0 {
		next = "it waits for " + listOf(v.silent, "and")
	}
	for _, n := range s.Nodes {
		if n.RolledBack {
			s.worsen(cluster.HealthDegraded, seeRollback,
				"node %s was rolled back to an earlier copy of its data folder, and counts for no quorum until it has "+
					"caught up: %s", n.ID, next)
		}
	}
}

// judgePlacement adds that new blobs find too few nodes. Nodes that are full have problems of their own.
func (s *assessment) judgePlacement(in situation) {
	if s.Works.Quorum && errors.Is(in.placement, layout.ErrInsufficientNodes) &&
		slices.ContainsFunc(s.Nodes, assessedNode.isAway) {
		s.worsen(cluster.HealthDegraded, seeOutage,
			"pushes of new layers are refused, since too few data nodes are left to store them with redundancy: %s",
			s.placementRemedy(in))
	}
}

// judgeDisks adds the disks that have failed or are full. Slow ones are only noted, since everything works with them.
func (s *assessment) judgeDisks() {
	for _, n := range s.Nodes {
		for _, disk := range n.Disks {
			s.judgeDisk(n, disk)
		}
		if n.isFull() && !slices.ContainsFunc(n.Disks, isHindered) {
			remedy := "add nodes or space, or delete images forever and run 'atoll cluster gc --skip-grace'"
			if n.filledByOthers {
				remedy = "delete files of other programs there, or enlarge it"
			}
			s.worsen(cluster.HealthDegraded, seeFullDisk,
				"node %s takes no new shards: its disk is full up to the reserve: %s", n.ID, remedy)
		}
		if sync := time.Duration(n.SyncMicroseconds) * time.Microsecond; sync >= slowSync && !n.isSilent() {
			s.note("node %s has a slow disk: a sync takes %d ms, which slows pushes and elections: give %s a faster or less busy disk "+
				"(docs/requirements.md#slow-disks)", n.ID, sync.Milliseconds(), n.logFolder())
		}
		if wait := time.Duration(n.ProcessorWaitMicroseconds) * time.Microsecond; wait >= longProcessorWait && !n.isSilent() {
			s.note("node %s gets too little processor time: a write to its log waits %d ms for it, which slows pushes and elections: "+
				"raise its CPU limit, or take other work off its machine (docs/requirements.md#slow-disks)", n.ID, wait.Milliseconds())
		}
	}
}

// healthOrder has the values of Health, from good to bad.
var healthOrder = []cluster.Health{
	cluster.HealthOK, cluster.HealthDegraded, cluster.HealthReadOnly, cluster.HealthLosing,
}

// worsen adds a problem, with the section of the manual that explains it. The worst one sets the health.
func (s *assessment) worsen(health cluster.Health, section, format string, args ...any) {
	if slices.Index(healthOrder, health) > slices.Index(healthOrder, s.Health) {
		s.Health = health
	}
	s.Problems = append(s.Problems, cite.Manual(fmt.Sprintf(format, args...), section))
}

// note adds what is worth knowing, but does not affect the health.
func (s *assessment) note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// noteCertificates adds the expiry of the nodes' certificates.
func (s *assessment) noteCertificates(holdings []identity.Holding) {
	for _, h := range holdings {
		at := slices.IndexFunc(s.Nodes, func(n assessedNode) bool { return n.ID == h.Name })
		if at < 0 || !h.Known {
			continue
		}
		s.Nodes[at].CertificateExpires = &h.Expires
		s.Nodes[at].certificateLate = time.Until(h.Expires) < h.Expires.Sub(h.Issued)/identity.SelfRenewalShare
	}
}

// noteUpgrade adds notes on an upgrade under way, and on releases that differ.
func (s *assessment) noteUpgrade(plan *upgrade.Plan) {
	s.Level = plan.Level
	if releases := plan.Releases(); releases != "" {
		s.Notes = append(s.Notes, "the nodes run different releases: "+releases)
	}
	if plan.IsOutdated() {
		s.upgradeWaits = strings.Join(plan.Waits(), "; ")
	} else if next := plan.Next(); next != 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("the cluster is being upgraded from level %d to %d: 'atoll upgrade' shows what it waits for", plan.Level, next))
	}
}

// noteRecovery adds how to bring back nodes that have been away since a recovery.
func (s *assessment) noteRecovery(recoveries []*atoll.Recovery) {
	if len(recoveries) == 0 || !slices.ContainsFunc(s.Nodes, assessedNode.isAway) {
		return
	}
	last := recoveries[len(recoveries)-1]
	s.Notes = append(s.Notes, fmt.Sprintf("the cluster was recovered on %s: on nodes that have not been back since, run 'atoll cluster recover --rejoin' before you start them",
		time.UnixMilli(last.RecoveredUnixMs).Format(time.DateTime)))
}

// isAway reports whether the node does not answer, or is down on record.
func (n assessedNode) isAway() bool {
	return n.State == cluster.StateUnreachable || n.State == cluster.StateDown
}

// isSilent reports whether the node does not answer.
func (n assessedNode) isSilent() bool { return n.isAway() && !n.returned }

// hasSeat reports whether the size of a quorum takes the node into account.
func (n assessedNode) hasSeat() bool { return n.Voter || n.suspended }

// isFull reports whether an active data node that answers has no room for new shards.
func (n assessedNode) isFull() bool {
	return n.State == cluster.StateActive && !n.Witness && n.LastContactMS >= 0 && n.FreeBytes == 0
}

// logFolder names the data folder with the node's Raft log, as part of a sentence.
func (n assessedNode) logFolder() string {
	if len(n.Disks) == 0 {
		return "its data folder"
	}
	return "its data folder " + n.Disks[0].Folder
}

// spaceOf sums up the nodes that can take new shards while they have room.
func spaceOf(nodes []assessedNode) *cluster.Space {
	space := &cluster.Space{}
	for _, n := range nodes {
		if n.State == cluster.StateActive && !n.Witness {
			space.Nodes++
			space.FreeBytes += n.FreeBytes
			space.CapacityBytes += n.CapacityBytes
		}
	}
	return space
}

// seen says when the node last answered, as part of a sentence.
func (n assessedNode) seen() string {
	if n.LastContactMS < 0 {
		return "not seen since this node started"
	}
	return "last seen " + (time.Duration(n.LastContactMS) * time.Millisecond).Round(time.Second).String() + " ago"
}

// drainNote describes the progress of a drain.
func (n assessedNode) drainNote() string {
	if n.Shards == 0 {
		return fmt.Sprintf("node %s is empty: 'atoll node remove %s' takes it out of the cluster", n.ID, n.ID)
	}
	return fmt.Sprintf("node %s is draining: %d shards with %s left", n.ID, n.Shards, policy.FormatBytes(n.ShardBytes))
}

// ErrNoMajority says why a member can serve neither tags nor pushes.
var ErrNoMajority = errors.New("no contact with a majority of the voters")
