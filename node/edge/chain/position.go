package chain

import "slices"

// A crowd has at least minCrowd edges. The first maxSampled speak for it.
const minCrowd, maxSampled = 5, 15

// Position tells an edge what it may expect of its chain.
type Position struct {
	// Ahead counts the edges that a frame passes on its way to this one.
	Ahead int `json:"ahead,omitempty"`
	// BestRate is the swarm's highest rate.
	BestRate uint64 `json:"best_rate,omitempty"`
	// ChainRate is the mean of the highest rates of those edges ahead that have received anything.
	ChainRate uint64 `json:"chain_rate,omitempty"`
	// IsCrowd is set if so many edges are fetching that they can check each other's measurements. At least half of them
	// then expect ClusterRate from the cluster.
	IsCrowd     bool   `json:"is_crowd,omitempty"`
	ClusterRate uint64 `json:"cluster_rate,omitempty"`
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
	if rates := s.sampleClusterRates(); len(rates) >= minCrowd {
		slices.Sort(rates)
		position.IsCrowd = true
		position.ClusterRate = rates[len(rates)/2]
	}
	return position
}

// sampleClusterRates returns what the edges expect from the cluster that have been fetching longest. It includes the
// zeros of those that are still measuring, since the highest results come in first.
func (s *Swarm) sampleClusterRates() (rates []uint64) {
	for _, m := range s.members {
		if m.reported && !m.Done {
			rates = append(rates, m.ClusterRate)
		}
		if len(rates) == maxSampled {
			break
		}
	}
	return rates
}
