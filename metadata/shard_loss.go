package metadata

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

const (
	// lostListed is how many blobs Losses lists.
	lostListed = 20
	// lostRepositories is how many repositories it lists for each.
	lostRepositories = 10
)

// Losses is what the cluster could no longer read without a node.
type Losses struct {
	// Blobs and Uploads count lost blobs and uploads in progress.
	Blobs, Uploads uint64
	// AlreadyLost counts those of the blobs that are lost even with the node, and with all others that were not removed.
	AlreadyLost uint64
	// First lists the first lost blobs, in the order of the node's extents.
	First []LostBlob
}

// LostBlob is a blob that would be lost.
type LostBlob struct {
	Digest string
	// Size in bytes.
	Size uint64
	// Repositories lists the first repositories that link the blob.
	Repositories []string
}

// Losses returns what would be lost with a node, by this node's state, if the gone ones are lost as well. It reads
// every extent with a shard on the node. Errors: ErrCorrupt, ErrClosed.
func (s *Store) Losses(ctx context.Context, nodeID string, gone func(nodeID string) bool) (*Losses, error) {
	count := &lossCount{node: nodeID, bad: map[string]bool{"": true, nodeID: true}, losses: &Losses{}, uploads: map[string]bool{}}
	count.removed = map[string]bool{"": true}
	for _, node := range s.LocalNodes() {
		count.removed[node.GetId()] = node.GetState() == proto.NodeState_NODE_STATE_REMOVED
		if count.removed[node.GetId()] || gone(node.GetId()) {
			count.bad[node.GetId()] = true
		}
	}
	err := s.eachRecord(ctx, bucketShardsByNode, keyOf(nodeID, ""), func(v view, id string, _ []byte) error {
		return count.extent(v, []byte(id))
	})
	if err != nil {
		return nil, fmt.Errorf("find what would be lost: %w", err)
	}
	return count.losses, nil
}

type lossCount struct {
	node string
	// bad are the holders whose shards count as missing, including the empty one.
	bad map[string]bool
	// removed are those of them that never return.
	removed map[string]bool
	losses  *Losses
	// uploads have been counted.
	uploads map[string]bool
}

// extent counts the owner of an extent that would be lost. A blob is counted at the first of its extents that would be.
func (n *lossCount) extent(v view, id []byte) error {
	var record proto.ExtentRecord
	if err := v.MustRecord(bucketExtents, id, &record); err != nil || !n.isLost(record.GetExtent()) {
		return err
	}
	if record.GetLayerDigest() != "" {
		return nil // A list of packages is made again.
	}
	if record.GetBlobDigest() == "" {
		if !n.uploads[record.GetUploadId()] {
			n.uploads[record.GetUploadId()] = true
			n.losses.Uploads++
		}
		return nil
	}
	var blob proto.BlobRecord
	if err := v.MustRecord(bucketBlobs, keyOf(record.GetBlobDigest()), &blob); err != nil {
		return err
	}
	isReached, isAlreadyLost := false, false
	for _, other := range blob.GetExtentIds() {
		var part proto.ExtentRecord
		if err := v.MustRecord(bucketExtents, other, &part); err != nil {
			return err
		}
		isReached = isReached || bytes.Equal(other, id)
		if !isReached && n.isLost(part.GetExtent()) {
			return nil // counted there
		}
		isAlreadyLost = isAlreadyLost || missingShards(part.GetExtent(), n.removed) > int(part.GetExtent().GetLayout().GetParityShards())
	}
	if isAlreadyLost {
		n.losses.AlreadyLost++
	}
	return n.blob(v, record.GetBlobDigest(), blob.GetSize())
}

// isLost reports whether the node has a shard that the extent can't do without.
func (n *lossCount) isLost(extent *proto.Extent) bool {
	return slices.Contains(extent.GetHolders(), n.node) && missingShards(extent, n.bad) > int(extent.GetLayout().GetParityShards())
}

func (n *lossCount) blob(v view, digest string, size uint64) error {
	n.losses.Blobs++
	if len(n.losses.First) == lostListed {
		return nil
	}
	repositories, _, err := v.Suffixes(bucketRepositoriesByBlob, span{Prefix: keyOf(digest, "")}, lostRepositories)
	n.losses.First = append(n.losses.First, LostBlob{Digest: digest, Size: size, Repositories: repositories})
	return err
}
