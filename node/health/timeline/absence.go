package timeline

import (
	"cmp"
	"slices"

	"github.com/atollregistry/atoll/consensus/util/brief"
)

// This file works out from the nodes' memories when a node or the quorum was missing.

const (
	reasonShutDown  = "it was shut down"
	reasonRestarted = "its process ended and was started again"
	reasonRanOn     = "its process kept running, so it hung or was cut off"
	// namesShown bounds the nodes that a reason names.
	namesShown = 8
)

func (p *planner) hasRestarted(m member) bool {
	known := nodeIn(p.old, m.Id).GetProcess()
	return known != 0 && m.memory != nil && m.memory.Process != known
}

// outage returns the time without a quorum that has ended since the last write; nil if there was none.
func (p *planner) outage() *occurrence {
	if p.old.Revision == 0 || p.old.Term == p.term {
		return nil
	}
	overlap := &occurrence{until: p.now, approximate: true}
	var missing []string
	for _, m := range p.members {
		if m.isAway() || m.memory == nil || p.hasRestarted(m) {
			missing = append(missing, m.Name)
		}
		if m.memory == nil {
			continue
		}
		gap := m.memory.Gap
		if gap.GetTerm() <= p.old.Term {
			return nil
		}
		since := m.recalled - gap.SinceAgoMs
		overlap.since = max(overlap.since, since)
		overlap.until = min(overlap.until, m.recalled-gap.UntilAgoMs)
		overlap.approximate = overlap.approximate && gap.SinceAgoMs > m.memory.StartedAgoMs
	}
	if overlap.since == 0 || overlap.until-overlap.since < leastGap.Milliseconds() {
		return nil
	}
	overlap.reason = outageReason(missing, len(p.members))
	return overlap
}

func outageReason(missing []string, members int) string {
	slices.Sort(missing)
	switch len(missing) {
	case 0:
		return "all nodes kept running, so some hung or were cut off from each other"
	case 1:
		return "node " + missing[0] + " was away"
	case members:
		return "all nodes were away"
	}
	return "nodes " + brief.Join(missing, namesShown, ", ") + " were away"
}

// noteAbsence holds the entry of a node that does not answer.
func (p *planner) noteAbsence(m member, outage *occurrence) {
	absence := occurrence{since: p.now - m.silence.Milliseconds()}
	if m.stats == nil && outage != nil {
		absence = occurrence{since: outage.since, approximate: true}
	}
	if m.stats.GetClosing() {
		absence.reason = reasonShutDown
	}
	p.hold(topic{kind: kindAway, node: m.Name}, p.witnessed(m, absence))
}

// noteReturn explains the absence of a node that answers again, and records one that no leader has seen.
func (p *planner) noteReturn(m member) {
	away := topic{kind: kindAway, node: m.Name}
	entry := p.latest(away)
	started := m.recalled - m.memory.StartedAgoMs
	switch {
	case !p.hasRestarted(m):
		if isOpen(entry) && started < entry.SinceUnixMs {
			p.explain(away, reasonRanOn)
		}
	case isOpen(entry), endsNear(entry, started) && entry.UntilUnixMs >= started:
		p.explain(away, reasonRestarted)
		p.end(away, started)
	default:
		stopped := max(m.recalled-m.memory.StoppedAgoMs, m.JoinedUnixMs)
		absence := p.witnessed(m, occurrence{since: min(stopped, started), until: started, approximate: true})
		absence.reason = cmp.Or(absence.reason, reasonRestarted)
		p.add(away, absence)
	}
}

// witnessed moves the beginning of an absence up to the last answer that any node has had. Answers long before it belong to an earlier one.
func (p *planner) witnessed(absent member, absence occurrence) occurrence {
	for _, m := range p.members {
		last := m.memory.GetLost()[absent.Id]
		at := m.recalled - last.GetAgoMs()
		if last == nil || at < absence.since-leastGap.Milliseconds() || at > cmp.Or(absence.until, p.now) {
			continue
		}
		absence.since = max(absence.since, at)
		absence.approximate = false
		if last.Closing {
			absence.reason = reasonShutDown
		}
	}
	return absence
}
