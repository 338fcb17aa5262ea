package metadata

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

const extentIDBytes = 16

// MaxExtents bounds the extents of one blob, since the blob's record lists them all and the command that creates it
// from an upload writes each of them.
const MaxExtents = 1 << 16

// checkExtents refuses extents that no writer would have stored at this offset of a blob. From MaxInlineExtentEnd on,
// no extent can be inline.
func (c *commandTx) checkExtents(extents []*proto.Extent, offset uint64) error {
	era, err := c.era()
	if err != nil {
		return err
	}
	seen := make(map[string]bool, len(extents))
	offset = min(offset, MaxInlineExtentEnd)
	for _, e := range extents {
		if err := checkEra(e, era); err != nil {
			return err
		}
		if err := c.checkExtent(e, offset); err != nil {
			return err
		}
		offset += min(e.GetSize(), MaxInlineExtentEnd-offset) // can't overflow
		if seen[string(e.GetId())] {
			return invalid("extent %x is listed twice", e.GetId())
		}
		seen[string(e.GetId())] = true
	}
	return nil
}

func (c *commandTx) checkExtent(e *proto.Extent, offset uint64) error {
	switch {
	case len(e.GetId()) != extentIDBytes:
		return invalid("extent id has %d bytes, not %d", len(e.GetId()), extentIDBytes)
	case e.GetSize() == 0:
		return invalid("extent %x is empty", e.GetId())
	case len(e.GetDamagedShards()) > 0:
		return invalid("extent %x is new and has damaged shards", e.GetId())
	}
	if err := checkForm(e, offset); err != nil {
		return err
	}
	exists, err := c.Has(bucketExtents, e.GetId())
	if err != nil {
		return err
	}
	if exists {
		return invalid("extent %x is recorded already", e.GetId())
	}
	return c.checkHolders(e)
}

// checkForm refuses an extent whose bytes are neither in shards nor inline.
func checkForm(e *proto.Extent, offset uint64) error {
	if isInline(e) {
		return checkInline(e, offset)
	}
	data, parity := int(e.GetLayout().GetDataShards()), int(e.GetLayout().GetParityShards())
	switch {
	case data < 1 || e.GetLayout().GetCellBytes() == 0:
		return invalid("extent %x has no layout", e.GetId())
	case len(e.GetContent()) > 0:
		return invalid("extent %x has a layout and %d bytes of content", e.GetId(), len(e.GetContent()))
	case len(e.GetHolders()) != data+parity:
		return invalid("extent %x has %d holders for %d shards", e.GetId(), len(e.GetHolders()), data+parity)
	}
	return nil
}

// checkHolders refuses an extent that could not be read from the members. Shards on nodes that were removed since count
// as missing, just as if the node had been removed a moment later, and get repaired.
func (c *commandTx) checkHolders(e *proto.Extent) error {
	held, gone := 0, ""
	for number, holder := range e.GetHolders() {
		if holder == "" {
			continue
		}
		if slices.Contains(e.GetHolders()[:number], holder) {
			return invalid("extent %x has two shards on node %s", e.GetId(), holder)
		}
		var node proto.Node
		found, err := c.Record(bucketNodes, keyOf(holder), &node)
		switch {
		case err != nil:
			return err
		case !found:
			return refuse(proto.Refusal_REFUSAL_HOLDER_UNKNOWN, "extent %x has a shard on %q", e.GetId(), holder)
		case node.GetState() == proto.NodeState_NODE_STATE_REMOVED:
			e.Holders[number], gone = "", holder
		case node.GetWitness():
			return invalid("extent %x has a shard on node %s, which is a witness", e.GetId(), holder)
		default:
			held++
		}
	}
	data := int(e.GetLayout().GetDataShards())
	switch {
	case held >= data:
		return nil
	case gone != "":
		return refuse(proto.Refusal_REFUSAL_HOLDER_UNKNOWN, "extent %x has a shard on %q", e.GetId(), gone)
	}
	return invalid("extent %x has %d shards, fewer than the %d that it takes to read it", e.GetId(), held, data)
}

// sizeOf returns start plus the sizes of all extents; ok is false if the sum overflows.
func sizeOf(start uint64, extents []*proto.Extent) (size uint64, ok bool) {
	size = start
	for _, e := range extents {
		sum, carry := bits.Add64(size, e.GetSize(), 0)
		if carry != 0 {
			return 0, false
		}
		size = sum
	}
	return size, true
}

func idsOf(extents []*proto.Extent) [][]byte {
	ids := make([][]byte, len(extents))
	for i, e := range extents {
		ids[i] = e.GetId()
	}
	return ids
}

// recordExtents stores extents that have passed checkExtents.
func (c *commandTx) recordExtents(extents []*proto.Extent, owner *proto.ExtentRecord) error {
	for _, e := range extents {
		e.Era = 0 // of no use any more
		if err := c.putContent(e); err != nil {
			return err
		}
		if err := c.putExtent(&proto.ExtentRecord{Extent: e, Owner: owner.GetOwner()}); err != nil {
			return err
		}
		for number, holder := range e.GetHolders() {
			if err := c.addShard(e, number, holder); err != nil {
				return err
			}
		}
	}
	return nil
}

// putExtent stores an extent, and lists it if it is degraded.
func (c *commandTx) putExtent(record *proto.ExtentRecord) error {
	e := record.GetExtent()
	degraded := slices.Contains(e.GetHolders(), "") || len(e.GetDamagedShards()) > 0
	if err := c.setMark(bucketDegraded, e.GetId(), degraded); err != nil {
		return err
	}
	return c.put(bucketExtents, e.GetId(), record)
}

// addShard records that a node holds a shard; an empty holder is ignored.
func (c *commandTx) addShard(e *proto.Extent, number int, holder string) error {
	if holder == "" {
		return nil
	}
	value := binary.BigEndian.AppendUint32(nil, uint32(number))
	if err := c.PutValue(bucketShardsByNode, keyOf(holder, string(e.GetId())), value); err != nil {
		return err
	}
	c.countShard(e, holder, 1)
	return nil
}

// dropShard is the inverse of addShard.
func (c *commandTx) dropShard(e *proto.Extent, holder string) error {
	if holder == "" {
		return nil
	}
	if err := c.Remove(bucketShardsByNode, keyOf(holder, string(e.GetId()))); err != nil {
		return err
	}
	c.countShard(e, holder, -1)
	return nil
}

// countShard adds to the number of shards that a node holds. saveUsage writes the sums once for each command.
func (c *commandTx) countShard(e *proto.Extent, holder string, shards int) {
	difference := c.usage[holder]
	difference.shards += int64(shards)
	difference.bytes += int64(shards) * int64(shardBytes(e))
	c.usage[holder] = difference
}

// usageDifference is by how much a command changes what a node holds.
type usageDifference struct{ shards, bytes int64 }

// saveUsage writes the differences to the records.
func (c *commandTx) saveUsage() error {
	for _, holder := range slices.Sorted(maps.Keys(c.usage)) {
		var usage proto.ShardUsage
		if _, err := c.Record(bucketShardUsage, keyOf(holder), &usage); err != nil {
			return err
		}
		shards := int64(usage.GetShards()) + c.usage[holder].shards
		bytes := int64(usage.GetBytes()) + c.usage[holder].bytes
		if shards < 0 || bytes < 0 {
			return fmt.Errorf("%w: node %s holds %d shards of %d bytes", ErrCorrupt, holder, shards, bytes)
		}
		usage.Shards, usage.Bytes = uint64(shards), uint64(bytes)
		if shards == 0 {
			if err := c.Remove(bucketShardUsage, keyOf(holder)); err != nil {
				return err
			}
		} else if err := c.put(bucketShardUsage, keyOf(holder), &usage); err != nil {
			return err
		}
	}
	return nil
}

// shardBytes returns the size of an extent's shards. Cells of the last stripe are shorter (blobstore/layout/layout.go).
func shardBytes(e *proto.Extent) uint64 {
	data, cell := uint64(e.GetLayout().GetDataShards()), uint64(e.GetLayout().GetCellBytes())
	full, rest := e.GetSize()/(data*cell), e.GetSize()%(data*cell)
	return full*cell + (rest+data-1)/data
}

// ownExtents makes a blob the owner of recorded extents.
func (c *commandTx) ownExtents(ids [][]byte, digest string) error {
	for _, id := range ids {
		var record proto.ExtentRecord
		if err := c.MustRecord(bucketExtents, id, &record); err != nil {
			return err
		}
		record.Owner = &proto.ExtentRecord_BlobDigest{BlobDigest: digest}
		if err := c.put(bucketExtents, id, &record); err != nil {
			return err
		}
	}
	return nil
}

// dropExtents deletes extents from the records. Their shards become garbage, which the holders sweep late enough for
// reads in progress.
func (c *commandTx) dropExtents(ids [][]byte) error {
	for _, id := range ids {
		var record proto.ExtentRecord
		if err := c.MustRecord(bucketExtents, id, &record); err != nil {
			return err
		}
		for _, holder := range record.GetExtent().GetHolders() {
			if err := c.dropShard(record.GetExtent(), holder); err != nil {
				return err
			}
		}
		if err := errors.Join(c.Remove(bucketDegraded, id), c.Remove(bucketExtents, id)); err != nil {
			return err
		}
		if err := c.dropContent(record.GetExtent()); err != nil {
			return err
		}
		c.dropped = append(c.dropped, DroppedExtent{Extent: record.GetExtent()})
	}
	return nil
}

func isDamaged(e *proto.Extent, number int) bool {
	return slices.Contains(e.GetDamagedShards(), uint32(number))
}

// areLost is isLost for recorded extents.
func (v view) areLost(ids [][]byte) (bool, error) {
	extents, err := v.bareExtents(ids)
	if err != nil {
		return false, err
	}
	return v.isLost(extents)
}

// isLost reports whether, by the records, one of the extents has too few intact shards to be read. Shards don't count
// if they are damaged, on no node, or on a node that is removed or down. Such a node may return with its shards; what
// was pushed again meanwhile then costs some space. Nodes that merely don't answer at the moment do count: most are
// back soon, or only unreachable from here. An inline extent needs no shards.
func (v view) isLost(extents []*proto.Extent) (bool, error) {
	counts := map[string]bool{"": false}
	for _, e := range extents {
		held := 0
		for number, holder := range e.GetHolders() {
			if _, known := counts[holder]; !known {
				there, err := v.isAvailable(holder)
				if err != nil {
					return false, err
				}
				counts[holder] = there
			}
			if counts[holder] && !isDamaged(e, number) {
				held++
			}
		}
		if held < int(e.GetLayout().GetDataShards()) {
			return true, nil
		}
	}
	return false, nil
}

// extents returns the extents with the given ids, in that order, including the bytes of inline ones.
func (v view) extents(ids [][]byte) ([]*proto.Extent, error) {
	extents, err := v.bareExtents(ids)
	if err != nil {
		return nil, err
	}
	for _, e := range extents {
		if err := v.fillContent(e); err != nil {
			return nil, err
		}
	}
	return extents, nil
}

// bareExtents is extents without the bytes of inline ones.
func (v view) bareExtents(ids [][]byte) ([]*proto.Extent, error) {
	extents := make([]*proto.Extent, len(ids))
	for i, id := range ids {
		var record proto.ExtentRecord
		if err := v.MustRecord(bucketExtents, id, &record); err != nil {
			return nil, err
		}
		extents[i] = record.GetExtent()
	}
	return extents, nil
}

// LiveShards reports for each shard whether it is on record at the node that the reference names, and the era of that
// answer. A shard that was not live two eras ago and is not live now never will be: it is garbage.
//
// That does not hold while a member has writes that the cluster has lost: their shards have no record here, and are needed
// to bring the writes back. So there is no answer then, and nothing is swept. Errors: ErrPrecondition in that case,
// ErrUnavailable, ErrUnverified.
func (s *Store) LiveShards(ctx context.Context, shards []*proto.ShardRef) (live []bool, era uint64, err error) {
	if err := s.AwaitVerified(ctx); err != nil {
		return nil, 0, err
	}
	live = make([]bool, len(shards))
	err = s.read(ctx, func(v view) error {
		if era, err = v.era(); err != nil {
			return err
		}
		if err := v.checkNoLostWrites(); err != nil {
			return err
		}
		for i, shard := range shards {
			if len(shard.GetExtentId()) != extentIDBytes {
				return fmt.Errorf("%w: extent id has %d bytes, not %d", ErrInvalid, len(shard.GetExtentId()), extentIDBytes)
			}
			var record proto.ExtentRecord
			if _, err := v.Record(bucketExtents, shard.GetExtentId(), &record); err != nil {
				return err
			}
			holders := record.GetExtent().GetHolders()
			number := int(shard.GetShardNumber())
			live[i] = number < len(holders) && holders[number] == shard.GetNodeId() && shard.GetNodeId() != ""
		}
		return nil
	})
	if err != nil {
		return nil, 0, err
	}
	return live, era, nil
}

// checkNoLostWrites fails with ErrPrecondition if a member has writes that the cluster has lost.
func (v view) checkNoLostWrites() error {
	nodes, err := v.nodes()
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if node.GetLostWritesUnixMs() != 0 && node.GetState() != proto.NodeState_NODE_STATE_REMOVED {
			return fmt.Errorf("%w: node %s has writes that the cluster has lost, so all shards are kept for 'atoll node rescue'",
				ErrPrecondition, node.GetName())
		}
	}
	return nil
}
