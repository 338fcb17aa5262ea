package chain

import "time"

// cutInWindow is for how long after its start an edge lets newcomers go before it. It has to wait until they have caught
// up, so this bounds its delay.
const cutInWindow = 5 * time.Second

// place gives m the best parent that there is, or else the cluster.
func (s *Swarm) place(m *member, now time.Time) {
	m.began = now
	last := m.last()
	parent := s.choose(m, func(p *member) bool { return p != last && (p.child == nil || m.mayCutIn(p, now)) })
	if parent != nil && parent.child != nil {
		if parent.child.standing == m.standing {
			m.began = parent.child.began
		}
		parent.child.follow(m)
	}
	m.follow(parent)
}

// relieveCluster moves m behind an edge that is ahead and feeds nobody, if m reads from the cluster and there is one.
// So a chain that faults have torn apart grows together again.
func (s *Swarm) relieveCluster(m *member) bool {
	if m.parent != nil || m.faults >= maxFaults {
		return false
	}
	last := m.last()
	parent := s.choose(m, func(p *member) bool { return p != last && p.child == nil && p.Offset >= m.Offset })
	if parent != nil {
		m.follow(parent)
	}
	return parent != nil
}

// mayCutIn reports whether m may go between p and its child. That keeps the edges of a rack together, and suspects at
// the end.
func (m *member) mayCutIn(p *member, now time.Time) bool {
	switch next := p.child; {
	case m.child != nil:
		return false
	case m.standing != next.standing:
		return m.standing < next.standing
	default:
		return m.standing == good && p.Zone == m.Zone && next.Zone != m.Zone && now.Sub(next.began) < cutInWindow
	}
}

// choose returns the best parent for m among the edges that have a place for it, or nil. Among equals it takes the
// newest, which is the most likely to be alive and to have the blob still.
func (s *Swarm) choose(m *member, hasPlace func(*member) bool) (best *member) {
	for _, p := range s.members {
		if hasPlace(p) && p.mayFeed(m) && (best == nil || p.worthTo(m) >= best.worthTo(m)) {
			best = p
		}
	}
	return best
}

// mayFeed reports whether m is fit to be child's parent. Only suspects have to wait for a parent that is behind them.
func (m *member) mayFeed(child *member) bool {
	if m.Done && child.misses >= maxMisses && m.seen.Before(child.missed) {
		return false
	}
	return m.placed && m.standing <= min(child.standing, suspect) && (m.Offset >= child.Offset || child.standing != good)
}

// worthTo ranks a parent: the same rack counts most, then that nobody has to make way, then that it has the whole blob.
func (m *member) worthTo(child *member) (worth int) {
	for _, merit := range []bool{m.Zone == child.Zone, m.child == nil, m.Done} {
		if worth *= 2; merit {
			worth++
		}
	}
	return worth
}
