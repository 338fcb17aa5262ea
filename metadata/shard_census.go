package metadata

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// BlobCensus counts blobs by the condition of their shards.
type BlobCensus struct {
	// Whole blobs have all their shards on healthy nodes, and Degraded ones fewer, but enough to be read.
	Whole, Degraded uint64
	// OutOfReach blobs can be read again once the unhealthy nodes are back. Gone ones can't even then.
	OutOfReach, Gone uint64
}

// CountBlobs counts the blobs in this node's state. Shards on removed nodes are gone. It reads only extents with a shard
// missing or on an unhealthy node, so it is quick while all is well. It does not hold up changes, so the numbers may be
// slightly off: they are for people. The missing shards of a node that lacks a disk may be on that, so they are not gone.
func (s *Store) CountBlobs(ctx context.Context, unhealthy func(nodeID string) bool, lacksDisk map[string]bool) (counts BlobCensus, err error) {
	census := &census{lacksDisk: lacksDisk, bad: map[string]bool{"": true}, gone: map[string]bool{"": true}}
	sources := []censusSource{{bucket: bucketDegraded}}
	for _, node := range s.LocalNodes() {
		if removed := node.GetState() == proto.NodeState_NODE_STATE_REMOVED; removed || unhealthy(node.GetId()) {
			census.bad[node.GetId()], census.gone[node.GetId()] = true, removed
			sources = append(sources, censusSource{bucketShardsByNode, keyOf(node.GetId(), ""), node.GetId()})
		}
	}
	for _, source := range sources {
		err := s.eachRecord(ctx, source.bucket, source.prefix, func(v view, id string, _ []byte) error {
			return census.extent(v, source, []byte(id))
		})
		if err != nil {
			return BlobCensus{}, fmt.Errorf("count blobs: %w", err)
		}
	}
	total, err := s.readLocal(func(v view) (uint64, error) { return v.Number(bucketCluster, keyBlobCount) })
	if err != nil {
		return BlobCensus{}, fmt.Errorf("count blobs: %w", err)
	}
	counts = census.counts
	counts.Whole = total - min(total, counts.Degraded+counts.OutOfReach+counts.Gone)
	return counts, nil
}

// censusSource lists extents that miss a shard for the same reason.
type censusSource struct {
	bucket bucket
	prefix []byte
	// holder is the unhealthy node whose shards are listed, or empty for shards that no node has.
	holder string
}

type census struct {
	// bad are the holders whose shards count as missing, including the empty one. Those that are gone won't come back.
	bad, gone map[string]bool
	lacksDisk map[string]bool
	counts    BlobCensus
}

// extent counts the blob that an extent belongs to, unless the blob is counted elsewhere. Each blob is counted at its
// first extent that misses a shard, for that extent's first reason. This way the census need not remember
// millions of blobs.
func (n *census) extent(v view, source censusSource, id []byte) error {
	var record proto.ExtentRecord
	if err := v.MustRecord(bucketExtents, id, &record); err != nil {
		return err
	}
	digest := record.GetBlobDigest()
	if digest == "" || n.reason(record.GetExtent()) != source.holder {
		return nil
	}
	var blob proto.BlobRecord
	if err := v.MustRecord(bucketBlobs, keyOf(digest), &blob); err != nil {
		return err
	}
	first, unreadable, gone := true, false, false
	for _, other := range blob.GetExtentIds() {
		if err := v.MustRecord(bucketExtents, other, &record); err != nil {
			return err
		}
		missing := missingShards(record.GetExtent(), n.bad)
		if missing > 0 && first && !bytes.Equal(other, id) {
			return nil
		}
		first = first && missing == 0
		parity := int(record.GetExtent().GetLayout().GetParityShards())
		unreadable = unreadable || missing > parity
		gone = gone || n.goneShards(record.GetExtent()) > parity
	}
	switch {
	case gone:
		n.counts.Gone++
	case unreadable:
		n.counts.OutOfReach++
	default:
		n.counts.Degraded++
	}
	return nil
}

func (n *census) goneShards(extent *proto.Extent) (gone int) {
	for number, holder := range extent.GetHolders() {
		if n.gone[holder] || isDamaged(extent, number) && !n.lacksDisk[holder] {
			gone++
		}
	}
	return gone
}

// reason returns the holder under which an extent is counted: the empty one if a shard is damaged or on no
// node, otherwise the first bad one.
func (n *census) reason(extent *proto.Extent) string {
	if slices.Contains(extent.GetHolders(), "") || len(extent.GetDamagedShards()) > 0 {
		return ""
	}
	i := slices.IndexFunc(extent.GetHolders(), func(holder string) bool { return n.bad[holder] })
	if i < 0 {
		return ""
	}
	return extent.GetHolders()[i]
}

// missingShards counts the shards that are damaged, or have one of the bad holders.
func missingShards(extent *proto.Extent, bad map[string]bool) (missing int) {
	for number, holder := range extent.GetHolders() {
		if bad[holder] || isDamaged(extent, number) {
			missing++
		}
	}
	return missing
}
