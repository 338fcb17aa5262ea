// Package chain decides which edge feeds which.
//
// The edges of a site that fetch the same blob form a chain: each has one parent and at most one child, so every stream
// has a whole link to itself. The package has no clock and does no I/O. The tracker and cmd/simulate both run it, and
// node/edge/swarm/DESIGN.md explains its rules.
package chain

import (
	"slices"
	"time"
)

// FrameBytes is how much of a blob one signature covers.
const FrameBytes = 256 << 10

// PartBytes is how much of a frame an edge receives and verifies before it passes it on.
const PartBytes = 32 << 10

const (
	// minInterval is the time between an edge's reports. It grows so that a swarm sends at most reportsPerSecond.
	minInterval      = time.Second
	reportsPerSecond = 1000
	// missedReports is how many intervals an edge may be silent while it fetches, before it is forgotten.
	missedReports = 15
)

// Fault says why an edge has given up its parent.
type Fault string

// The faults of parents.
const (
	// Gone means that the parent could not be reached, fell silent, or did not have the frame.
	Gone Fault = "gone"
	// Wrong means that it sent a frame which the cluster had not signed.
	Wrong Fault = "wrong"
)

// Report is what an edge says about its download of a blob.
type Report struct {
	// Zone is the edge's rack, and Address is where its neighbours reach it.
	Zone    string `json:"zone,omitempty"`
	Address string `json:"address"`
	// Offset is how far the edge has come, and Done says that it has the whole blob.
	Offset uint64 `json:"offset"`
	Done   bool   `json:"done,omitempty"`
	// Size is that of the blob. An edge that has the whole blob may leave it out.
	Size uint64 `json:"size,omitempty"`
	// Rate is how many bytes a second it receives, of all blobs together.
	Rate uint64 `json:"rate"`
	// ClusterRate is how many it would get from the cluster, by its own measurement. It is 0 without one.
	ClusterRate uint64 `json:"cluster_rate,omitempty"`
	// Parent is the edge that it was last told to read from. Fault is set if that has failed.
	Parent Parent `json:"parent,omitzero"`
	Fault  Fault  `json:"fault,omitempty"`
}

// Parent is an edge to read from. The zero value stands for the cluster.
type Parent struct {
	ID      string `json:"id,omitempty"`
	Address string `json:"address,omitempty"`
}

// standing says whom an edge may feed.
type standing int

const (
	good    standing = iota // It feeds anybody.
	suspect                 // It was slow or gone, and feeds no good edge.
	barred                  // It sent wrong bytes, and feeds nobody.
)

// member is an edge in a swarm.
type member struct {
	id string
	// Report is its last one. reported is unset if only its child has named it.
	Report
	reported bool
	seen     time.Time
	// peak is the highest rate that it has reported.
	peak uint64
	// placed is unset while it has to be given a parent. If it is set, a nil parent stands for the cluster.
	placed        bool
	parent, child *member
	// began is when it got its place, or when the edge behind it did, if that was earlier.
	began    time.Time
	standing standing
	// faults counts the parents that have failed it since it last got a frame. At maxFaults it stays.
	faults int
	// misses counts the parents that were done and have failed it, and missed is when the last one did.
	misses int
	missed time.Time
	// slowSince is when it began to be slow. owed is the rate that it missed when its parent was replaced for that.
	slowSince time.Time
	owed      uint64
}

// Swarm is the edges of one site that fetch or have one blob. The zero value is empty. It is not safe for concurrent use.
type Swarm struct {
	members []*member // in the order of their arrival
	byID    map[string]*member
	// fetching counts the members that were not done at the last sweep.
	fetching int
	swept    time.Time
	// best is the highest rate that was reported.
	best uint64
	// compared is set once the first edge has changed places with the second.
	compared bool
}

// Len returns the number of edges that the swarm knows.
func (s *Swarm) Len() int { return len(s.members) }

// Interval returns the time after which an edge should report again.
func (s *Swarm) Interval() time.Duration {
	return max(minInterval, time.Duration(s.fetching)*time.Second/reportsPerSecond)
}

// Report records an edge's report, and returns whom it should read from.
func (s *Swarm) Report(id string, r Report, now time.Time) Parent {
	s.sweep(now)
	m := s.member(id, now)
	first := !m.reported
	if r.Offset < m.Offset { // It has lost what it had, and its child is now ahead of it.
		m.leave()
	}
	if r.Offset != m.Offset && m.faults < maxFaults {
		m.faults = 0
	}
	m.Report, m.reported, m.seen, s.best = r, true, now, max(s.best, r.Rate)
	m.peak = max(m.peak, r.Rate)
	switch {
	case r.Done:
		m.faults = 0
		m.follow(nil)
	case r.Fault != "":
		m.blame()
	case first && r.Parent.ID != "":
		m.resume(s.member(r.Parent.ID, now))
	case m.placed && !s.relieveCluster(m):
		s.review(m, now)
	}
	if !m.placed {
		s.place(m, now)
	}
	if m.parent == nil {
		return Parent{}
	}
	return Parent{ID: m.parent.id, Address: m.parent.Address}
}

// member returns an edge's record, which it adds if there is none.
func (s *Swarm) member(id string, now time.Time) *member {
	if s.byID == nil {
		s.byID = map[string]*member{}
	}
	if s.byID[id] == nil {
		s.byID[id] = &member{id: id, seen: now}
		s.members = append(s.members, s.byID[id])
	}
	return s.byID[id]
}

// sweep forgets edges that have stopped reporting before they were done.
func (s *Swarm) sweep(now time.Time) {
	if now.Sub(s.swept) < minInterval {
		return
	}
	patience := missedReports * s.Interval()
	s.swept, s.fetching = now, 0
	s.members = slices.DeleteFunc(s.members, func(m *member) bool {
		if m.Done && m.placed {
			return false
		}
		if now.Sub(m.seen) <= patience {
			s.fetching++
			return false
		}
		m.leave()
		delete(s.byID, m.id)
		return true
	})
}

// follow makes m, with all edges behind it, read from a parent that has no other child, or from the cluster.
func (m *member) follow(parent *member) {
	if m.parent != nil {
		m.parent.child = nil
	}
	m.parent, m.placed, m.slowSince = parent, true, time.Time{}
	if parent != nil {
		parent.child = m
	}
}

// leave takes m out of its chain, and closes the gap.
func (m *member) leave() {
	parent, child := m.parent, m.child
	m.follow(nil)
	m.placed = false
	if child != nil {
		child.follow(parent)
		child.placed = parent != nil
	}
}

// last returns the end of m's chain.
func (m *member) last() *member {
	for m.child != nil {
		m = m.child
	}
	return m
}

// resume keeps the parent that an earlier tracker has given m. That parent may not have reported yet.
func (m *member) resume(parent *member) {
	if !parent.reported {
		parent.Address = m.Parent.Address
	}
	if parent.child == nil && parent != m.last() {
		m.follow(parent)
	}
}
