// Package health decides which nodes only half work. Each node watches its links (monitor.go, probes.go), its disks (disks.go) and the
// paths of clients (clients.go), and tells the others in its heartbeats. Each comes to the same verdict from what all report (verdict.go).
// Placement, redirects, readiness, leadership, floating addresses and the status read that verdict. DESIGN.md has the reasons.
package health

import (
	"slices"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// failedAfter is how long heartbeats must have gone unanswered for a link to count as broken.
const failedAfter = 4 * time.Second

// Faults of a node, as labels of metrics.
const (
	faultBlocked      = "blocked"
	faultLargePackets = "large-packets"
	faultSlow         = "slow"
	faultSlowDisk     = "slow-disk"
)

// member is a node with its report.
type member struct {
	id, name string
	voter    bool
	// links is nil if the node has not been heard from lately.
	links *atoll.Links
	// running is how long its process has run at most. Complaints from before that are about another process.
	running time.Duration
}

// silenceOf returns how long this member has had no answer from another.
func (m member) silenceOf(other member) time.Duration {
	return min(other.running, time.Duration(m.links.GetSilentMs()[other.id])*time.Millisecond)
}

// complaint is what one or more nodes find wrong with another.
type complaint struct {
	fault string
	// receiving and sending are the directions at the accused node.
	receiving, sending bool
	// bytesPerSecond and usualBytesPerSecond are set for faultSlow and faultSlowDisk.
	bytesPerSecond, usualBytesPerSecond uint64
	// by has the names of the nodes that complain.
	by []string
}

// isSlow reports whether the accused node does all its work, but slowly.
func (c complaint) isSlow() bool { return c.fault == faultSlow || c.fault == faultSlowDisk }

// complaintAbout returns false if this member has none. A node without any sign of life is dead, which is not judged here.
func (m member) complaintAbout(other member) (complaint, bool) {
	found := m.links.GetFaults()[other.id]
	silent := m.silenceOf(other) >= failedAfter
	slowDisk := other.links.GetSlowDisk()
	c := complaint{receiving: found.GetReceiving(), sending: found.GetSending()}
	switch {
	case found.GetKind() == atoll.LinkFault_KIND_SLOW && other.links != nil:
		c.fault = faultSlow
		c.bytesPerSecond = found.GetBytesPerSecond()
		c.usualBytesPerSecond = found.GetUsualBytesPerSecond()
	case found.GetKind() == atoll.LinkFault_KIND_LOSES_LARGE_PACKETS && silent:
		c.fault = faultLargePackets
	case silent && other.links != nil && other.silenceOf(m) == 0:
		c = complaint{fault: faultBlocked, receiving: true}
	case slowDisk != nil && m.id != other.id && isSlow(slowDisk.BytesPerSecond, m.links.GetDiskBytesPerSecond()):
		c = complaint{fault: faultSlowDisk, bytesPerSecond: slowDisk.BytesPerSecond, usualBytesPerSecond: m.links.GetDiskBytesPerSecond()}
	}
	return c, c.fault != ""
}

// verdict is what the reports say about one node.
type verdict struct {
	name string
	// complaint is the first one, with the names of all who have any. It is zero if nobody complains.
	complaint
	// setAside says that most members complain, and that the voters can do without the node.
	setAside bool
	// isolatedFor is how long the node has not reached a majority of the voters.
	isolatedFor time.Duration
	// busy says that its link is full of useful work.
	busy bool
	// slowDisk is what the node itself reports, or nil. It is a fault only in comparison with the disks of others.
	slowDisk *atoll.SlowDisk
	clients  clientVerdict
}

// judge returns the verdicts by id. The members must be in the same order on all nodes.
func judge(members []member) map[string]verdict {
	spareVoters := -quorumOf(members)
	heard := 0
	for _, m := range members {
		if m.links != nil {
			heard++
		}
		if m.links != nil && m.voter {
			spareVoters++
		}
	}
	clients := judgeClients(members)
	verdicts := make(map[string]verdict, len(members))
	for _, accused := range members {
		v := verdict{name: accused.name, complaint: complaintsAbout(accused, members), isolatedFor: isolationOf(accused, members)}
		costsVote := accused.voter && accused.links != nil
		v.setAside = len(v.by) > max(1, heard/2) && (!costsVote || spareVoters > 0)
		if v.setAside && costsVote {
			spareVoters--
		}
		v.busy = accused.links.GetBusy() && !v.setAside
		v.slowDisk = accused.links.GetSlowDisk()
		if known := clients[accused.id]; known != nil {
			v.clients = *known
		}
		verdicts[accused.id] = v
	}
	return verdicts
}

func complaintsAbout(accused member, members []member) (all complaint) {
	for _, m := range members {
		c, complains := m.complaintAbout(accused)
		if !complains {
			continue
		}
		if all.fault == "" {
			all = c
		}
		all.by = append(all.by, m.name)
	}
	return all
}

func quorumOf(members []member) int {
	voters := 0
	for _, m := range members {
		if m.voter {
			voters++
		}
	}
	return voters/2 + 1
}

// isolationOf returns how long a node has had answers from too few voters for a quorum.
func isolationOf(node member, members []member) time.Duration {
	var silences []time.Duration
	for _, m := range members {
		if m.voter {
			silences = append(silences, node.silenceOf(m))
		}
	}
	if len(silences) == 0 {
		return 0
	}
	slices.Sort(silences)
	return silences[quorumOf(members)-1]
}
