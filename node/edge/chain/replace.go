package chain

import "time"

const (
	// maxFaults is how many parents in a row may fail an edge before it is sent to the cluster. The fault may be its own.
	maxFaults = 6
	// Edges that are done send no reports, so they may have vanished long ago. An edge tries maxMisses of them.
	maxMisses = 2
	// An edge is slow if its parent is more than leadBytes ahead, and it has received no more than 1/parentShare of its
	// parent's rate, or 1/bestShare of the swarm's best, for slowFor. No rate is slow by itself.
	leadBytes   = 4 << 20
	parentShare = 2
	bestShare   = 8
	slowFor     = 3 * time.Second
	// compareAfter is when the first edge changes places with the second.
	compareAfter = 10 * time.Second
)

// blame replaces the parent that has failed m, unless that was done already.
func (m *member) blame() {
	if m.parent == nil || m.parent.id != m.Parent.ID {
		return
	}
	if m.parent.Done {
		m.misses, m.missed = m.misses+1, m.seen
	}
	if m.Fault == Wrong {
		m.parent.standing = barred
	}
	m.parent.demote()
	if m.faults++; m.faults >= maxFaults {
		m.follow(nil)
	}
}

// demote takes m out of its chain. If it reports again, it gets a place behind the good edges.
func (m *member) demote() {
	m.standing = max(m.standing, suspect)
	m.leave()
}

// review looks for a remedy if m gets its bytes more slowly than it could.
func (s *Swarm) review(m *member, now time.Time) {
	due := s.dueRate(m)
	switch {
	case m.Rate > due:
		m.slowSince, m.owed = time.Time{}, 0
		s.compare(m, now)
	case m.parent != nil && !m.parent.Done && s.moveToIdle(m):
	case m.parent != nil && !m.parent.Done && m.parent.Offset <= m.Offset+leadBytes:
		m.slowSince = time.Time{} // The cause is further up the chain.
	case m.slowSince.IsZero():
		m.slowSince = now
	case now.Sub(m.slowSince) < slowFor:
	case m.owed == 0 && m.parent != nil:
		// Either end of the stream may be the cause. The next parent will show which.
		m.owed = max(due, 1)
		m.parent.demote()
	case m.owed > 0 && m.standing == good:
		m.demote()
	}
}

// dueRate returns the rate at or below which m is slow.
func (s *Swarm) dueRate(m *member) uint64 {
	switch {
	case m.parent == nil:
		return m.owed
	case m.parent.Done:
		return max(m.owed, s.best/bestShare)
	default:
		return max(m.owed, s.best/bestShare, m.parent.Rate/parentShare)
	}
}

// moveToIdle gives m a parent that has the whole blob and feeds nobody, if there is one.
func (s *Swarm) moveToIdle(m *member) bool {
	idle := s.choose(m, func(p *member) bool { return p.Done && p.child == nil })
	if idle != nil {
		m.follow(idle)
	}
	return idle != nil
}

// compare has m change places with its parent if that reads from the cluster, once in a swarm's life. A slow first edge
// makes all others equally slow, so it shows only behind another.
func (s *Swarm) compare(m *member, now time.Time) {
	first := m.parent
	if s.compared || first == nil || first.parent != nil || !first.placed || first.Done || m.standing != good {
		return
	}
	if now.Sub(first.began) < compareAfter || first.Offset > m.Offset+leadBytes {
		return
	}
	if m.Size > 0 && m.Size < m.Offset+m.Rate*uint64(compareAfter.Seconds()) { // A new stream would cost more than it could save.
		return
	}
	s.compared = true
	m.follow(nil)
	if m.child != nil {
		m.child.follow(first)
	}
	first.follow(m)
}
