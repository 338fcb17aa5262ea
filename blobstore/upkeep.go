package blobstore

import (
	"context"

	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/proto"
)

// The parts of package upkeep that the store offers.

// RepairCluster finds and repairs problems with shards in the whole cluster until ctx ends. Only the leader should run
// it; it gives the work to the nodes that are to hold the results.
func (s *Store) RepairCluster(ctx context.Context) {
	defer s.repairStatus.Store(nil)
	upkeep.NewRepairer(s.repairWork()).Run(ctx)
}

// repairWork returns what the leader's repairer needs.
func (s *Store) repairWork() upkeep.RepairWork {
	return upkeep.RepairWork{
		Rules: s.cfg.rules(), Nodes: s.nodes, Catalog: s.catalog, Log: s.log,
		RebalanceThreshold: s.cfg.RebalanceThreshold, RebalanceMinBytes: s.cfg.RebalanceMinBytes,
		CarryOut: s.repairOn, Publish: s.repairStatus.Store,
	}
}

// RepairStatus returns the status of the repair; ok is false unless this node leads.
func (s *Store) RepairStatus() (status upkeep.RepairStatus, ok bool) {
	if now := s.repairStatus.Load(); now != nil {
		return *now, true
	}
	return upkeep.RepairStatus{}, false
}

// CheckDrain checks whether the other nodes could take a node's shards, and new blobs after that. It plans the move of
// each shard with the space that the nodes have now. It fails with ErrInsufficientNodes or ErrNoSpace if they could
// not, or with the catalog's error.
func (s *Store) CheckDrain(ctx context.Context, nodeID string) error {
	return upkeep.CheckDrain(ctx, s.rules(), s.nodes(), s.catalog, nodeID)
}

// Dropped tells the store that an extent is no longer on record. The sweep will delete its shards on this node. With
// unread, they are deleted at once: nobody reads them, and no record can name them again. Dropped does not block, and
// nothing depends on it, since the sweep finds the shards of missed calls by itself.
func (s *Store) Dropped(extent *proto.Extent, unread bool) { s.sweeps.Dropped(extent, unread) }

// DroppedDuplicate is Dropped for an extent of a blob that was pushed again. Its shards go at once if the blob's own are confirmed.
func (s *Store) DroppedDuplicate(extent *proto.Extent, digest string) {
	s.sweeps.DroppedDuplicate(extent, digest)
}

// Replaced tells the store of shards that repair has taken off the records. Those on this node are deleted within seconds, once
// their successors are confirmed, so every node must have Config.Follow. Like Dropped, it does not block, and nothing depends on it.
func (s *Store) Replaced(shards []*proto.ShardRef) { s.sweeps.Replaced(shards) }

// UnrecordedShards returns how many shards without a record this node has found on its disks, which wait for the sweep,
// and their bytes.
func (s *Store) UnrecordedShards() (shards, bytes uint64) { return s.sweeps.Unrecorded() }

// ScrubStatus returns the progress of this node's scrub.
func (s *Store) ScrubStatus() upkeep.ScrubStatus { return s.scrub.Status() }

// CompareShards makes this node check at once that it has all the shards that are on record here.
func (s *Store) CompareShards() { s.scrub.CompareSoon() }

// ScrubOn returns the status of a node's scrub, after starting one if now is set. The node may be this one.
func (s *Store) ScrubOn(ctx context.Context, node string, now bool) (*proto.ScrubResponse, error) {
	if node == s.cluster.Self() {
		return s.scrub.Tell(now), nil
	}
	conn, err := s.connTo(node)
	if err != nil {
		return nil, err
	}
	answer, err := proto.NewShardsClient(conn).Scrub(ctx, &proto.ScrubRequest{Now: now})
	return answer, link.FromStatus(err)
}
