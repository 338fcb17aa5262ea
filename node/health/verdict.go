// Package health decides which nodes only half work. verdict.go explains how, and DESIGN.md has the reasons.
package health

import (
	"slices"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// A node can run and still be of little use: its link or a disk is slow, its link loses large packets, or a firewall
// lets connections through in one direction only. Such a node slows down every push that it takes part in. But the node
// that notices may be the broken one itself, and Raft may suffer from the same fault, so neither one observer nor the
// log can decide. Instead all nodes exchange reports, and each applies the same pure function to them.
//
// The invariants are that one node's word sets no other aside, and that the voters which report and are not set aside
// remain a quorum if those that report are one. A verdict is only advice, so nodes may disagree for a moment.
//
//  1. Each node watches its links (monitor.go, probes.go), its disks (disks.go) and the paths of clients (clients.go).
//     Its findings (Monitor.Report) travel in both directions of every heartbeat, and count for a few seconds.
//  2. In every judgeInterval, Monitor.Run passes the members with their reports to judge, sorted by name.
//  3. complaintAbout finds what one member holds against another: a slow link, lost large packets, silence although
//     calls pass the other way, or a disk that is much slower than its own. A node that is simply dead is not accused.
//  4. judge sets a node aside if at least two members complain, and more than half of those that report. It stops
//     setting reporting voters aside when a quorum needs all that are left, and the order of names decides which stay.
//  5. isolationOf finds from a node's own report how long it has lacked answers from a quorum. So a node that hears no
//     reports can still tell that it should not lead (IsImpaired) or take clients (Unready).
//  6. judgeClients finds the nodes to which clients can't connect. That alone sets none aside, since their shards and
//     votes still work.
//
// Placement, reads, redirects, readiness, leadership, floating addresses and the status use the latest verdicts.
//
// No verdict is stored, and each is made anew from the reports, so it ends when the complaints do. A node that restarts
// begins without verdicts, and the silence of its former process does not count against it (silenceOf). The leader
// judges like any other node, so a change of the leader loses nothing.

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
