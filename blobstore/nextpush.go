package blobstore

import (
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// CheckPush returns why no new blob could be stored now if the nodes with the given ids stopped answering as well:
// ErrInsufficientNodes or ErrNoSpace. It returns nil if one could.
func (s *Store) CheckPush(without ...string) error {
	nodes := s.nodes()
	for i := range nodes {
		nodes[i].Healthy = nodes[i].Healthy && !slices.Contains(without, nodes[i].ID)
	}
	_, err := layout.Choose(nodes, false, 0, s.rules())
	return err
}

// NextPush says what a large blob would survive if it were pushed now: the loss of so many nodes, and of any zone but the
// exposed ones. Unlike Protection, it depends on which nodes answer and have room. It fails like CheckPush.
func (s *Store) NextPush() (parity int, exposed []string, err error) {
	nodes := s.nodes()
	next, err := layout.Choose(nodes, false, 0, s.rules())
	if err != nil {
		return 0, nil, err
	}
	return int(next.GetParityShards()), exposedZones(nodes, int(next.GetDataShards()), int(next.GetParityShards())), nil
}

// exposedZones returns the zones that may get more than m of k+m shards, sorted. Placement fills the zones evenly, so that
// happens only if the shards don't fit with m in each.
func exposedZones(nodes []layout.NodeInfo, k, m int) (exposed []string) {
	takers := map[string]int{}
	for _, n := range nodes {
		if layout.HasRoom(n, 0) {
			takers[n.Zone]++
		}
	}
	fit := 0
	for zone, count := range takers {
		fit += min(count, m)
		if count > m {
			exposed = append(exposed, zone)
		}
	}
	if fit >= k+m {
		return nil
	}
	slices.Sort(exposed)
	return exposed
}
