package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/proto"
)

// sight is what the leader sees at one moment. Its times are Unix milliseconds by the leader's clock.
type sight struct {
	now, elected  int64
	leader        string
	term          uint64
	level         uint32
	members       []member
	addresses     []*proto.FloatingAddress
	deadAddresses map[string]occurrence
	repairing     bool
	repairReason  string
	losing        bool
	// refills are not recorded yet.
	refills []refill
}

type member struct {
	*proto.Node
	// stats is its last heartbeat; nil if it has never answered this process.
	stats              *proto.HeartbeatResponse
	silence            time.Duration
	setAside, unserved string
	// healed counts its damaged shards that were replaced since the last record.
	healed uint64
	// memory is nil if it is not known. Its ages count back from recalled.
	memory   *proto.Recollection
	recalled int64
}

func (m member) isAway() bool { return m.silence >= peers.HealthyFor }

// planner compares a sight with the old basis, and fills the draft and the next basis.
type planner struct {
	sight
	draft
	old, next *proto.TimelineBasis
}

// plan returns the command that brings the timeline up to date; nil if it is.
func plan(stored metadata.Timeline, seen sight) *proto.PutTimeline {
	p := &planner{
		sight: seen, stored: stored.Entries, held: map[topic]bool{}, old: stored.Basis,
		next: &proto.TimelineBasis{Revision: stored.Basis.Revision, Term: seen.term, Leader: seen.leader, Level: seen.level, Addresses: map[string]string{}},
	}
	outage := p.outage()
	for _, m := range p.members {
		p.noteMember(m)
		p.noteConditions(m)
		if m.isAway() {
			p.noteAbsence(m, outage)
		}
	}
	if outage != nil {
		p.add(topic{kind: kindNoQuorum}, *outage)
	}
	p.noteCluster()
	p.noteDamage()
	p.noteAddresses()
	p.endOthers(p.now)
	if len(p.changed) == 0 && pb.Equal(p.old, p.next) {
		return nil
	}
	return &proto.PutTimeline{Basis: p.next, Entries: p.changed}
}

// nodeIn returns what a basis has of a node; nil for nothing.
func nodeIn(basis *proto.TimelineBasis, id string) *proto.TimelineNode {
	for _, node := range basis.Nodes {
		if node.Id == id {
			return node
		}
	}
	return nil
}

// noteMember records a new node, process or release.
func (p *planner) noteMember(m member) {
	old := nodeIn(p.old, m.Id)
	next := &proto.TimelineNode{Id: m.Id, Name: m.Name, Release: old.GetRelease(), Process: old.GetProcess()}
	p.next.Nodes = append(p.next.Nodes, next)
	if old == nil && p.old.Revision > 0 {
		p.add(topic{kind: kindJoined, node: m.Name}, moment(p.now, ""))
	}
	if m.isAway() || m.memory == nil {
		return
	}
	p.noteReturn(m)
	next.Process = m.memory.Process
	next.Release = cmp.Or(clip(m.stats.GetRelease()), next.Release)
	if former := old.GetRelease(); former != "" && former != next.Release {
		p.add(topic{kindRelease, m.Name, next.Release}, moment(p.now, "it ran "+former+" before"))
	}
}

// noteConditions holds the entries of all that is special about a node, apart from its absence.
func (p *planner) noteConditions(m member) {
	note := func(kind string, holds bool, reason string) {
		if holds {
			p.hold(topic{kind: kind, node: m.Name}, occurrence{since: p.now, reason: reason})
		}
	}
	note(kindDown, m.Liveness == proto.Liveness_LIVENESS_DOWN, "it was away for longer than down-after")
	note(kindDrain, m.State == proto.NodeState_NODE_STATE_DRAINING, "")
	note(kindMaintenance, p.now < m.MaintenanceUntilUnixMs, "")
	note(kindSetAside, m.setAside != "", m.setAside)
	if m.isAway() {
		p.held[topic{kind: kindDiskFull, node: m.Name}] = true
		p.held[topic{kind: kindDiskFailed, node: m.Name}] = true
		return
	}
	note(kindUnserved, m.unserved != "", m.unserved)
	full, failed := m.diskFaults()
	note(kindDiskFull, len(full) > 0, "there was no room for "+strings.Join(full, " or "))
	note(kindDiskFailed, len(failed) > 0, strings.Join(failed, "; "))
}

func (m member) diskFaults() (full, failed []string) {
	if m.stats.GetLogDiskFull() {
		full = append(full, "the log and the state")
	}
	for _, disk := range m.stats.GetDisks() {
		switch {
		case disk.Fault != "":
			failed = append(failed, disk.Folder+": "+disk.Fault)
		case layout.DiskState(disk.State).IsObstacle():
			failed = append(failed, disk.Folder+": it "+layout.DiskState(disk.State).Error())
		case !m.Witness && (disk.FreeBytes == 0 || m.stats.FreeBytes == 0):
			full = append(full, "shards in "+disk.Folder)
		}
	}
	return full, failed
}

func (p *planner) noteCluster() {
	if p.level != p.old.Level {
		p.add(topic{kind: kindLevel, subject: fmt.Sprint(p.level)}, moment(p.now, ""))
	}
	if p.leader != p.old.Leader {
		p.add(topic{kind: kindLeader, node: p.leader}, moment(p.elected, p.takeover(p.old.Leader)))
	}
	for _, node := range p.old.Nodes {
		if nodeIn(p.next, node.Id) == nil {
			p.add(topic{kind: kindRemoved, node: node.Name}, moment(p.now, ""))
		}
	}
	if p.repairing {
		p.hold(topic{kind: kindRepair}, occurrence{since: p.now, reason: p.repairReason})
	}
}

func (p *planner) noteDamage() {
	if p.losing {
		p.hold(topic{kind: kindLost}, occurrence{since: p.now})
	}
	for _, m := range p.members {
		for range m.healed {
			p.add(topic{kind: kindHealed, node: m.Name}, moment(p.now, ""))
		}
	}
	for _, refill := range p.refills {
		p.add(topic{kind: kindRefilled, subject: refill.source}, moment(p.now, refill.reason))
	}
}

func (p *planner) noteAddresses() {
	for _, record := range p.addresses {
		// A planned move looks like an outage until the next heartbeat.
		if dead, is := p.deadAddresses[record.Address]; is && p.now-dead.since >= peers.PromptFor.Milliseconds() {
			p.hold(topic{kind: kindDeadAddress, subject: record.Address}, dead)
		}
		former := p.old.Addresses[record.Address]
		holder := cmp.Or(nodeIn(p.next, record.NodeId).GetName(), former)
		p.next.Addresses[record.Address] = holder
		if holder != former {
			p.add(topic{kindAddress, holder, record.Address}, moment(p.now, p.takeover(former)))
		}
	}
}

// takeover says which node has lost its leadership or an address, and what was wrong with it.
func (p *planner) takeover(former string) string {
	if former == "" {
		return ""
	}
	text := "it took over from " + former
	at := slices.IndexFunc(p.members, func(m member) bool { return m.Name == former })
	if at < 0 {
		return text + ", which was removed"
	}
	switch m := p.members[at]; {
	case m.stats.GetClosing():
		return text + ", which was shut down"
	case m.silence >= peers.PromptFor:
		return text + ", which did not answer"
	case p.hasRestarted(m):
		return text + ", which was restarted"
	case m.unserved != "":
		return text + ", to which clients could not connect"
	case m.setAside != "":
		return text + ", which was set aside"
	case p.now < m.MaintenanceUntilUnixMs:
		return text + ", which was in maintenance"
	}
	return text
}
