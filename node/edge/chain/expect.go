package chain

// minShare is the part of its parent's rate that an edge in a chain should get at least.
const minShare = 4

// shortChain is how many edges the smallest cluster with redundancy could feed at full speed.
const shortChain = 3

// Expectation tells an edge how to judge its parent.
type Expectation struct {
	// Compare says that the edge should read from the cluster if that is faster. It is not for the edges within a long
	// chain, which would overrun the cluster.
	Compare bool `json:"compare,omitempty"`
	// MinRate is for the others. With fewer bytes a second, the stream from the parent is what holds the edge up.
	MinRate uint64 `json:"min_rate,omitempty"`
	// Ahead counts the edges that a frame passes on its way to this one, and BestRate is the swarm's highest rate.
	Ahead    int    `json:"ahead,omitempty"`
	BestRate uint64 `json:"best_rate,omitempty"`
}

// Expectation returns what an edge may expect of the parent that its last report has brought.
func (s *Swarm) Expectation(id string) Expectation {
	m := s.byID[id]
	if m == nil || m.parent == nil {
		return Expectation{}
	}
	if m.parent.Done || m.last().countAhead() < shortChain {
		return Expectation{Compare: true}
	}
	return Expectation{MinRate: m.parent.Rate / minShare, Ahead: m.countAhead(), BestRate: s.best}
}

// countAhead counts the edges before m in its chain that are still fetching.
func (m *member) countAhead() (count int) {
	for p := m.parent; p != nil && !p.Done; p = p.parent {
		count++
	}
	return count
}
