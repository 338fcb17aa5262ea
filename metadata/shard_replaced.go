package metadata

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// Holders delete the shards that repair has replaced within seconds, and readers that miss them look up the record again.

// replacedLevel is the level at which all nodes' readers do that.
const replacedLevel = 5

// noteReplaced has a shard's holder told that it is leaving the records.
func (c *commandTx) noteReplaced(e *proto.Extent, number int) {
	if holder := e.GetHolders()[number]; holder != "" && c.level >= replacedLevel {
		c.replaced = append(c.replaced, &proto.ShardRef{ExtentId: e.GetId(), ShardNumber: uint32(number), NodeId: holder})
	}
}

// maxDepartedShards bounds the memory of shardsMissingFrom. The sweep finds the others.
const maxDepartedShards = 1 << 19

// shardsMissingFrom returns the shards that the state places on this node, and a later state does not. A node that was away for long
// catches up by a snapshot, and never applies the entries that have replaced them.
func (m *Machine) shardsMissingFrom(later *state.Copy) (departed []*proto.ShardRef) {
	if m.cfg.Replaced == nil || later.Level() < replacedLevel {
		return nil
	}
	node := m.cfg.NodeID
	compare := func(before, after view) error {
		return before.Scan(bucketShardsByNode, span{Prefix: keyOf(node, "")}, func(id, number []byte) error {
			if len(departed) == maxDepartedShards {
				return errStop
			}
			laterNumber, _, err := after.Value(bucketShardsByNode, keyOf(node, string(id)))
			if err == nil && !bytes.Equal(number, laterNumber) {
				departed = append(departed, &proto.ShardRef{ExtentId: bytes.Clone(id), ShardNumber: binary.BigEndian.Uint32(number), NodeId: node})
			}
			return err
		})
	}
	err := m.view(func(before view) error {
		return later.View(func(after state.View) error { return compare(before, view{View: after}) })
	})
	if err != nil {
		m.cfg.Logger.Warn().Err(err).Msg("cannot tell which shards were replaced while this node was away; the sweep will")
	}
	return departed
}

// extentsOfOwner returns the ids of all extents of the blob, upload or list of packages that owns an extent; none if that is gone.
func (v view) extentsOfOwner(owned *proto.ExtentRecord) ([][]byte, error) {
	if digest := owned.GetBlobDigest(); digest != "" {
		blob, err := v.findRecord[*proto.BlobRecord](bucketBlobs, keyOf(digest))
		return blob.GetExtentIds(), err
	}
	if digest := owned.GetLayerDigest(); digest != "" {
		layer, err := v.findRecord[*proto.LayerState](bucketLayers, keyOf(digest))
		return layer.GetList().GetExtentIds(), err
	}
	upload, err := v.findRecord[*proto.UploadRecord](bucketUploads, keyOf(owned.GetUploadId()))
	if err != nil || upload == nil {
		return nil, err
	}
	return v.uploadExtents(owned.GetUploadId(), upload, 0)
}

// Follow returns a function that looks up a reader's extents again, however repair has replaced them by then: those of the blob with a
// digest or, without a digest, those that hold the bytes of an extent and all after it. It returns nil if that extent is not in this
// node's state. The function fails with ErrExtentUnknown if the bytes are no longer on record, or with ErrUnavailable.
func (s *Store) Follow(digest string, id []byte) func(context.Context) ([]*proto.Extent, error) {
	if digest != "" {
		return s.lookup(&proto.ExtentRecord{Owner: &proto.ExtentRecord_BlobDigest{BlobDigest: digest}}, 0)
	}
	var record proto.ExtentRecord
	var offset uint64
	err := s.machine.view(func(v view) error {
		if found, err := v.Record(bucketExtents, id, &record); err != nil || !found {
			return err
		}
		ids, err := v.extentsOfOwner(&record)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(ids, func(other []byte) bool { return bytes.Equal(other, id) })
		before, err := v.bareExtents(ids[:max(0, at)])
		offset, _ = sizeOf(0, before)
		return err
	})
	if err != nil || record.GetExtent() == nil {
		return nil
	}
	return s.lookup(&record, offset)
}

// lookup waits for the newest records, since those of a node that lags name the shards that have just been missed.
func (s *Store) lookup(owned *proto.ExtentRecord, offset uint64) func(context.Context) ([]*proto.Extent, error) {
	return func(ctx context.Context) ([]*proto.Extent, error) {
		return s.readCurrent(ctx, func(v view) ([]*proto.Extent, error) { return v.ownersExtentsFrom(owned, offset) })
	}
}

// ownersExtentsFrom returns the extents of an extent's owner from the one that begins at an offset on.
func (v view) ownersExtentsFrom(owned *proto.ExtentRecord, offset uint64) ([]*proto.Extent, error) {
	ids, err := v.extentsOfOwner(owned)
	if err != nil {
		return nil, err
	}
	extents, err := v.extents(ids)
	if err != nil {
		return nil, err
	}
	var begins uint64
	for i, e := range extents {
		if begins == offset {
			return extents[i:], nil
		}
		begins += e.GetSize()
	}
	return nil, fmt.Errorf("%w: the bytes that are being read are no longer on record", ErrExtentUnknown)
}
