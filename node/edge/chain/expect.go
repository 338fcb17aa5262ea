package chain

// minShare is the part of its parent's rate that an edge in a chain should get at least.
const minShare = 4

// Expectation tells an edge how to judge its parent.
type Expectation struct {
	// Compare says that the edge is one of the first two of its chain that fetch. It should read from the cluster if
	// that is faster. The others gain by that too, and would overrun the cluster if they all tried.
	Compare bool `json:"compare,omitempty"`
	// MinRate is for the others. With fewer bytes a second, the stream from the parent is what holds the edge up.
	MinRate uint64 `json:"min_rate,omitempty"`
}

// Expectation returns what an edge may expect of the parent that its last report has brought.
func (s *Swarm) Expectation(id string) Expectation {
	m := s.byID[id]
	if m == nil || m.parent == nil {
		return Expectation{}
	}
	if source := m.parent.parent; source == nil || source.Done {
		return Expectation{Compare: true}
	}
	return Expectation{MinRate: m.parent.Rate / minShare}
}
