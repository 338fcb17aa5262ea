package chain

import "slices"

// An edge is in a crowd if minCrowd edges are fetching within crowdHops of it in its chain. They have begun at about the same time.
const minCrowd, crowdHops = 5, 7

// Position tells an edge what it may expect of its chain.
type Position struct {
	// Ahead counts the edges that a frame passes on its way to this one.
	Ahead int `json:"ahead,omitempty"`
	// BestRate is the swarm's highest rate.
	BestRate uint64 `json:"best_rate,omitempty"`
	// ChainRate is the mean of the highest rates of those edges ahead that have received anything.
	ChainRate uint64 `json:"chain_rate,omitempty"`
	// IsCrowd is set if so many edges around it are fetching that they can check each other's measurements. At least half of them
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
	if rates := s.byID[id].clusterRatesAround(); len(rates) >= minCrowd {
		slices.Sort(rates)
		position.IsCrowd = true
		position.ClusterRate = rates[len(rates)/2]
	}
	return position
}

// clusterRatesAround returns what the edges within crowdHops of m expect from the cluster, if they are fetching. It includes
// the zeros of those that are still measuring, since the highest results come in first. m may be nil.
func (m *member) clusterRatesAround() (rates []uint64) {
	first, count := m, 1+crowdHops
	for first != nil && first.parent != nil && count <= 2*crowdHops {
		first = first.parent
		count++
	}
	for other := first; other != nil && count > 0; other = other.child {
		count--
		if other.reported && !other.Done {
			rates = append(rates, other.ClusterRate)
		}
	}
	return rates
}
