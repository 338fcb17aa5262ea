package operator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
)

// This file says what works during an outage, and remedy.go what to do about it.
//
// Scripts count the lines of 'atoll status' that have "leader" or "voter" between spaces, so no sentence of a status may
// have these words in the singular.

// Conditions that are not also a Health.
const (
	conditionElecting    = "electing"
	conditionPartial     = "partly-available"
	conditionUnavailable = "unavailable"
	conditionRescue      = "needs-rescue"
)

// situation has what a status is judged by, beside its nodes and blobs.
type situation struct {
	// writes is why this node is not ready for tags and pushes; nil if it is. It lags behind the loss of a quorum.
	writes error
	// placement is why new blobs find no nodes; nil if they do.
	placement error
	// unaudited says that this node refuses changes, since it can't write its audit log. With auditsPulls, it refuses those too.
	unaudited, auditsPulls bool
	// staleTags says that this node answers reads of tags without a quorum.
	staleTags bool
	// onlyMaintenance says that all shards that are out of reach are on nodes in maintenance.
	onlyMaintenance bool
	downAfter       time.Duration
}

func (in situation) refusesPulls() bool { return in.unaudited && in.auditsPulls }

// votes is the state of the voters, as one node sees it.
type votes struct {
	// led says that the node knows a leader.
	led bool
	// seats counts the voters, and present those that answer and count for a quorum.
	seats, present int
	// silent are the names of voters that don't answer and may be started. rolledBack ones answer, but don't count.
	silent, rolledBack []string
}

func votesOf(nodes []assessedNode) (v votes) {
	for _, n := range nodes {
		v.led = v.led || n.Leader
		if !n.hasSeat() {
			continue
		}
		v.seats++
		switch {
		case n.LostWrites != nil:
		case n.isSilent():
			v.silent = append(v.silent, n.ID)
		case n.RolledBack:
			v.rolledBack = append(v.rolledBack, n.ID)
		default:
			v.present++
		}
	}
	return v
}

// needed is the size of a quorum.
func (v votes) needed() int { return v.seats/2 + 1 }

// hasQuorum reports whether the node is in contact with a quorum; writes is as in situation.
func (v votes) hasQuorum(writes error) bool { return v.led && !errors.Is(writes, ErrNoMajority) }

// canContinue reports whether there would be a quorum with the nodes that are rolled back, as after 'atoll cluster continue'.
func (v votes) canContinue() bool {
	return len(v.rolledBack) > 0 && v.present+len(v.rolledBack) >= v.needed()
}

// isElecting reports whether there was a quorum a moment ago, and enough voters are there for the next.
func (v votes) isElecting(in situation) bool {
	return !v.led && in.writes == nil && v.present >= v.needed()
}

// judgeWorks sets what works at the answering node.
func (s *assessment) judgeWorks(in situation, v votes) {
	quorum := v.hasQuorum(in.writes)
	serves := quorum && in.writes == nil
	s.Works = &cluster.Works{
		Quorum: quorum, Tags: (serves || in.staleTags) && !in.refusesPulls(), StaleTags: in.staleTags && !quorum,
		Pushes: serves && in.placement == nil && !in.unaudited && s.Frozen == "", Repair: quorum && in.placement == nil,
	}
}

// judgeQuorum adds why tags and pushes fail, if they do.
func (s *assessment) judgeQuorum(in situation, v votes) {
	health, why, what := cluster.HealthReadOnly, in.writes, "tags or pushes"
	if why == nil {
		health, why = cluster.HealthDegraded, ErrNoMajority
	}
	if in.staleTags {
		what = "pushes"
	}
	const cannot = "this node can't serve %s: %v"
	switch {
	case errors.Is(why, metadata.ErrOutdated):
		s.worsen(health, "docs/upgrade.md#from-an-older-release",
			"this node serves nothing until the cluster's data of an older release are upgraded: %s", s.upgradeWaits)
	case !errors.Is(why, ErrNoMajority):
		s.worsen(health, seeQuorum, cannot, what, why)
	case s.Works.Quorum || v.isElecting(in):
	case v.present < v.needed() && len(v.silent) > 0 && !v.canContinue():
		s.worsen(health, seeQuorum, cannot+": it reaches %d of %d voters, and needs %d: %s; if they run, this node is cut off: check its network; "+
			"if they are gone for good, see docs/recover.md", what, why, v.present, v.seats, v.needed(), s.quorumRemedy(v))
	default:
		s.worsen(health, seeQuorum, cannot+": %s", what, why, s.quorumRemedy(v))
	}
}

// judgeUnreadable adds the blobs that can't be read, and how to get them back.
func (s *assessment) judgeUnreadable() {
	if gone := s.Blobs.Gone(); gone > 0 {
		s.worsen(cluster.HealthLosing, seeLostBlobs,
			"%d blobs are lost, since too many of their shards are gone or damaged: "+
				"if 'atoll cluster refill' finds no copy, push their images again, or show a node an old disk with 'atoll cluster refill --from'; "+
				"to give their images up, run 'atoll delete --forever', and run 'atoll cluster gc --skip-grace'", gone)
	}
	if s.Blobs.OutOfReach > 0 {
		s.worsen(cluster.HealthLosing, seeOutage,
			"%d blobs are out of reach, but not gone while their nodes keep their disks: %s, and don't wipe or remove "+
				"a node before that", s.Blobs.OutOfReach, s.reachRemedy())
	}
}

// judgeLinks adds the broken links between nodes that answer.
func (s *assessment) judgeLinks() {
	for _, link := range s.brokenLinks() {
		s.worsen(cluster.HealthDegraded, seeNetwork,
			"a broken link separates %s, although they run: check the network and the firewalls between their cluster ports", link)
	}
}

// brokenLinks describes the broken links between nodes that answer, like "n1 and n2 from n5".
func (s *assessment) brokenLinks() (links []string) {
	var told []string
	for _, n := range s.Nodes {
		far := slices.DeleteFunc(slices.Clone(n.cutFrom), func(name string) bool { return slices.Contains(told, name) })
		if len(far) == 0 || slices.Contains(told, n.ID) {
			continue
		}
		near := s.namesOf(func(other assessedNode) bool { return slices.Equal(other.cutFrom, n.cutFrom) })
		told = append(told, near...)
		links = append(links, listOf(near, "and")+" from "+listOf(far, "and"))
	}
	return links
}

// judgeUnready adds the nodes that answer, but have no part in the quorum. Without a quorum, that is true of all.
func (s *assessment) judgeUnready(in situation) {
	if !s.Works.Quorum || in.writes != nil {
		return
	}
	for _, n := range s.Nodes {
		if n.unready && !n.RolledBack {
			s.worsen(cluster.HealthDegraded, seeNodeAddress,
				"node %s answers, but stays unready, so it serves no tags or pushes and counts for no quorum: "+
					"'atoll status' on its machine says why", n.ID)
		}
	}
}

// judgeAway adds the zones and nodes that don't answer.
func (s *assessment) judgeAway(in situation) {
	for _, zone := range zonesOf(s.Nodes) {
		all := s.namesOf(func(n assessedNode) bool { return n.Zone == zone })
		if len(all) > 1 && !slices.ContainsFunc(s.Nodes, func(n assessedNode) bool {
			return n.Zone == zone && (!n.isSilent() || n.runs || n.MaintenanceUntil != nil)
		}) {
			s.worsen(cluster.HealthDegraded, seeZoneAway,
				"no node of zone %s answers (%s): check its power and network", zone, strings.Join(all, ", "))
		}
	}
	for _, n := range s.Nodes {
		switch {
		case n.LostWrites != nil:
		case n.MaintenanceUntil != nil:
			s.noteMaintenance(n)
		case n.State == cluster.StateDown && !n.isSilent():
			s.worsen(cluster.HealthDegraded, seeNodeAway,
				"node %s answers again, but counts as down until a quorum has recorded that", n.ID)
			// It runs, and has a problem that says what is wrong.
		case (n.SetAside || n.losesPackets) && n.State == cluster.StateUnreachable:
		case n.runs:
			s.worsen(cluster.HealthDegraded, seeNodeAway,
				"node %s does not answer this node, %s, but answers others: mend the link to it", n.ID, n.seen())
		case n.State == cluster.StateUnreachable:
			s.worsen(cluster.HealthDegraded, seeNodeAway, "node %s does not answer, %s: %s", n.ID, n.seen(),
				s.awayRemedy(n, in))
		case n.State == cluster.StateDown:
			s.worsen(cluster.HealthDegraded, seeNodeAway, "node %s is down, %s: %s", n.ID, n.seen(),
				s.awayRemedy(n, in))
		}
	}
}

// conclude sets the condition, the summary and the remedy, once all problems are known.
func (s *assessment) conclude(in situation) {
	electing := votesOf(s.Nodes).isElecting(in)
	s.Summary, s.Remedy = s.summary(in, electing), s.remedy(in)
	switch w := s.Works; {
	case slices.ContainsFunc(s.Nodes, func(n assessedNode) bool { return n.LostWrites != nil }):
		s.Condition = conditionRescue
	case s.Blobs.Gone() > 0:
		s.Condition = string(cluster.HealthLosing)
	case electing:
		s.Condition = conditionElecting
	case !w.Tags:
		s.Condition = conditionUnavailable
	case s.Blobs.OutOfReach > 0:
		s.Condition = conditionPartial
	case !w.Pushes:
		s.Condition = string(cluster.HealthReadOnly)
	default:
		s.Condition = string(s.Health)
	}
	s.concludeClients()
}

// summary says what clients can do, what they can't, and whether data is gone.
func (s *assessment) summary(in situation, electing bool) string {
	var first string
	switch w := s.Works; {
	case errors.Is(in.writes, metadata.ErrOutdated):
		return "pulls and pushes fail at this node until the upgrade goes on"
	case in.refusesPulls():
		return "without its audit log, this node refuses pulls and pushes"
	case electing:
		first = "tags and pushes wait for an election"
	case w.StaleTags:
		first = "without a quorum, pushes fail at this node, and its tags may be out of date"
	case !w.Quorum:
		first = "without a quorum, tags and pushes fail at this node"
	case !w.Tags:
		first = "tags and pushes fail at this node"
	case s.Standby:
		first = "pushes go to the primary"
	case s.Frozen != "":
		first = "pushes are refused, since the cluster is frozen"
	case in.unaudited:
		first = "without its audit log, this node refuses pushes"
	case !w.Pushes:
		first = "pushes of new layers fail"
	case s.Blobs.Lost == 0 && s.Blobs.AgeMS >= 0:
		return "pulls and pushes work"
	default:
		first = "pushes work"
	}
	pulls := "pulls work"
	if !s.Works.Tags {
		pulls = "pulls by digest work"
	}
	switch away, gone := s.Blobs.OutOfReach, s.Blobs.Gone(); {
	case s.Blobs.AgeMS < 0:
		return first + "; the blobs that can be pulled are still being counted"
	case gone > 0 && away > 0:
		return fmt.Sprintf("%s; %s, except for %d blobs that are gone and %d that are out of reach", first, pulls, gone, away)
	case gone > 0:
		return fmt.Sprintf("%s; %s, except for %d blobs that are gone", first, pulls, gone)
	case away > 0 && slices.ContainsFunc(s.Nodes, func(n assessedNode) bool { return n.diskInDoubt }):
		// Until that disk is written off, the records don't tell which of its node's shards are on it.
		return fmt.Sprintf("%s; %s, except for up to %d blobs that are out of reach; no blob is known to be gone", first, pulls, away)
	case away > 0:
		return fmt.Sprintf("%s; %s, except for %d blobs that are out of reach; no blob is known to be gone", first, pulls, away)
	}
	return first + "; " + pulls
}

// namesOf returns the names of the nodes that match.
func (s *assessment) namesOf(matches func(assessedNode) bool) (names []string) {
	for _, n := range s.Nodes {
		if matches(n) {
			names = append(names, n.ID)
		}
	}
	return names
}

// listOf joins words as in "a, b and c".
func listOf(words []string, conjunction string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " " + conjunction + " " + words[len(words)-1]
}
