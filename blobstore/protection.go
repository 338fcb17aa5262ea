package blobstore

import (
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// Protection returns the protection of the cluster as it is, or as it would be once the nodes with the given ids have
// been drained and removed. It says nothing about existing extents.
func (s *Store) Protection(without ...string) layout.Protection {
	return layout.Protect(s.nodes(), s.rules(), without...)
}

// rules returns the rules for the layout of new extents, with the cluster's settings.
func (s *Store) rules() layout.Rules {
	r := s.cfg.rules()
	r.Redundancy = s.catalog.LocalSettings().GetRedundancy()
	return r
}

// heldFor is how long the sizes of the nodes' shards are used before they are read again. Every new extent needs them.
const heldFor = time.Second

// heldBytes caches what each node holds.
type heldBytes struct {
	mu     sync.Mutex
	read   time.Time
	byNode map[string]*proto.ShardUsage
}

// nodes returns the cluster's data nodes, with what each holds.
func (s *Store) nodes() []layout.NodeInfo {
	nodes := s.cluster.Nodes()
	s.held.mu.Lock()
	defer s.held.mu.Unlock()
	if time.Since(s.held.read) >= heldFor {
		usage, err := s.catalog.ShardUsage()
		if err != nil {
			s.log.Warn().Err(err).Msg("cannot read what the nodes hold; the last known sizes are used")
			usage = s.held.byNode
		}
		s.held.read, s.held.byNode = time.Now(), usage
	}
	for i := range nodes {
		nodes[i].HeldBytes = s.held.byNode[nodes[i].ID].GetBytes()
	}
	return nodes
}
