package chain

// Position tells an edge what it may expect of its chain.
type Position struct {
	// Ahead counts the edges that a frame passes on its way to this one.
	Ahead int `json:"ahead,omitempty"`
	// BestRate is the swarm's highest rate.
	BestRate uint64 `json:"best_rate,omitempty"`
	// ChainRate is the mean of the highest rates of those edges ahead that have received anything.
	ChainRate uint64 `json:"chain_rate,omitempty"`
}

// Position returns where an edge's last report has put it.
func (s *Swarm) Position(id string) Position {
	position := Position{BestRate: s.best}
	var peaks, receivers uint64
	for m := s.byID[id]; m != nil && m.parent != nil; m = m.parent {
		position.Ahead++
		if m.parent.peak > 0 {
			peaks += m.parent.peak
			receivers++
		}
	}
	position.ChainRate = peaks / max(1, receivers)
	return position
}
