package metadata

import (
	"bytes"
	"context"
	"slices"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/eras"
)

// maxMoves bounds the shards that one command can move or report.
const maxMoves = 1000

func init() {
	declareCommand((*commandTx).moveShards, commandKind{atStandby: true})
	declareCommand((*commandTx).replaceExtent, commandKind{atStandby: true})
	declareCommand((*commandTx).reportShards, commandKind{atStandby: true})
}

// moveShards records new locations of shards. It leaves out moves that come too late: the extent may have been deleted,
// another node may have moved the shard, or the mover was delayed for so long that its copy may have been swept.
func (c *commandTx) moveShards(command *proto.MoveShards) error {
	if len(command.GetMoves()) > maxMoves {
		return invalid("%d moves in one command, more than %d", len(command.GetMoves()), maxMoves)
	}
	era, err := c.era()
	if err != nil {
		return err
	}
	for _, move := range command.GetMoves() {
		if move.GetEra() > era || eras.IsOver(move.GetEra(), era) {
			continue // The sweep may have removed the shard.
		}
		var record proto.ExtentRecord
		found, err := c.Record(bucketExtents, move.GetExtentId(), &record)
		if err != nil {
			return err
		}
		if !found {
			continue
		}
		allowed, err := c.mayMove(record.GetExtent(), move)
		if err != nil {
			return err
		}
		if !allowed {
			continue
		}
		if move.GetFrom() != move.GetTo() {
			c.noteReplaced(record.GetExtent(), int(move.GetShardNumber()))
		}
		if err := c.moveShard(&record, int(move.GetShardNumber()), move.GetTo()); err != nil {
			return err
		}
		c.result.Moved++
	}
	return nil
}

// mayMove reports whether the shard is still where the mover found it, and whether the new holder can have it: a node
// has at most one shard of an extent, and a draining node or a witness gets no new ones.
func (c *commandTx) mayMove(e *proto.Extent, move *proto.ShardMove) (bool, error) {
	number := int(move.GetShardNumber())
	if number >= len(e.GetHolders()) || e.GetHolders()[number] != move.GetFrom() || move.GetTo() == "" {
		return false, nil
	}
	if move.GetTo() == move.GetFrom() {
		return true, nil
	}
	var node proto.Node
	found, err := c.Record(bucketNodes, keyOf(move.GetTo()), &node)
	takes := found && node.GetState() == proto.NodeState_NODE_STATE_ACTIVE && !node.GetWitness()
	return takes && !slices.Contains(e.GetHolders(), move.GetTo()), err
}

// moveShard assigns a shard to another node, or to none, and clears its damage.
func (c *commandTx) moveShard(record *proto.ExtentRecord, number int, to string) error {
	e := record.GetExtent()
	if from := e.GetHolders()[number]; from != to {
		if err := c.dropShard(e, from); err != nil {
			return err
		}
		e.Holders[number] = to
		if err := c.addShard(e, number, to); err != nil {
			return err
		}
	}
	e.DamagedShards = slices.DeleteFunc(e.GetDamagedShards(), func(damaged uint32) bool { return damaged == uint32(number) })
	return c.putExtent(record)
}

// reportShards marks shards as damaged.
func (c *commandTx) reportShards(command *proto.ReportShards) error {
	if len(command.GetShards()) > maxMoves {
		return invalid("%d shards in one command, more than %d", len(command.GetShards()), maxMoves)
	}
	for _, shard := range command.GetShards() {
		var record proto.ExtentRecord
		found, err := c.Record(bucketExtents, shard.GetExtentId(), &record)
		if err != nil {
			return err
		}
		e, number := record.GetExtent(), int(shard.GetShardNumber())
		if !found || number >= len(e.GetHolders()) || shard.GetNodeId() == "" || e.GetHolders()[number] != shard.GetNodeId() {
			continue
		}
		if place, known := slices.BinarySearch(e.GetDamagedShards(), shard.GetShardNumber()); !known {
			e.DamagedShards = slices.Insert(e.GetDamagedShards(), place, shard.GetShardNumber())
		}
		if err := c.putExtent(&record); err != nil {
			return err
		}
	}
	return nil
}

// replaceExtent replaces an extent by others with the same bytes.
func (c *commandTx) replaceExtent(command *proto.ReplaceExtent) error {
	id := command.GetExtentId()
	var old proto.ExtentRecord
	found, err := c.Record(bucketExtents, id, &old)
	if err != nil {
		return err
	}
	if !found {
		return refuse(proto.Refusal_REFUSAL_EXTENT_UNKNOWN, "extent %x", id)
	}
	if size, ok := sizeOf(0, command.GetExtents()); !ok || size != old.GetExtent().GetSize() {
		return invalid("extent %x has %d bytes, but its replacement has %d", id, old.GetExtent().GetSize(), size)
	}
	// The real offset in the blob does not matter: replacements are never inline.
	if err := c.checkExtents(command.GetExtents(), MaxInlineExtentEnd); err != nil {
		return err
	}
	if err := c.replaceInOwner(&old, id, command.GetExtents()); err != nil {
		return err
	}
	if err := c.dropExtents([][]byte{id}); err != nil {
		return err
	}
	for number := range old.GetExtent().GetHolders() {
		c.noteReplaced(old.GetExtent(), number)
	}
	return c.recordExtents(command.GetExtents(), &proto.ExtentRecord{Owner: old.GetOwner()})
}

// replaceInOwner replaces an extent's id in the record of its owner.
func (c *commandTx) replaceInOwner(old *proto.ExtentRecord, id []byte, next []*proto.Extent) error {
	if old.GetLayerDigest() != "" {
		return c.replaceInList(old.GetLayerDigest(), id, next)
	}
	if old.GetBlobDigest() == "" {
		return c.replaceInUpload(old.GetUploadId(), id, next)
	}
	var blob proto.BlobRecord
	if err := c.MustRecord(bucketBlobs, keyOf(old.GetBlobDigest()), &blob); err != nil {
		return err
	}
	exchanged, err := replaceID(blob.GetExtentIds(), id, idsOf(next))
	if err != nil {
		return err
	}
	blob.ExtentIds = exchanged
	return c.put(bucketBlobs, keyOf(old.GetBlobDigest()), &blob)
}

// replaceID returns ids with one of them replaced.
func replaceID(ids [][]byte, id []byte, next [][]byte) ([][]byte, error) {
	at := slices.IndexFunc(ids, func(other []byte) bool { return bytes.Equal(other, id) })
	if at < 0 {
		return nil, ErrCorrupt
	}
	if len(ids)+len(next) > MaxExtents {
		return nil, invalid("extent %x can't be replaced: its owner would have more than %d extents", id, MaxExtents)
	}
	return slices.Concat(ids[:at], next, ids[at+1:]), nil
}

// MoveShards records new locations of at most 1000 shards, and returns how many moves were carried out. The copies of
// the others are garbage. Errors: ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) MoveShards(ctx context.Context, moves []*proto.ShardMove) (moved int, err error) {
	result, err := s.propose(ctx, &proto.Command{Body: &proto.Command_MoveShards{MoveShards: &proto.MoveShards{Moves: moves}}})
	return int(result.GetMoved()), err
}

// ReportShards marks at most 1000 shards as damaged, ignoring those that have moved since. Errors: ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ReportShards(ctx context.Context, shards []*proto.ShardRef) error {
	return s.submit(ctx, &proto.ReportShards{Shards: shards})
}

// ReplaceExtent replaces an extent by durable ones with the same bytes. The old shards become garbage. Errors:
// ErrExtentUnknown, ErrHolderUnknown, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ReplaceExtent(ctx context.Context, id []byte, extents []*proto.Extent) error {
	return s.submit(ctx, &proto.ReplaceExtent{ExtentId: id, Extents: extents})
}

// Extents returns up to limit extents from this node's state, sorted by id, starting after the given id or at the first
// if that is nil. A result shorter than limit is the last. Inline extents come without their bytes. Errors:
// ErrCorrupt, ErrClosed.
func (s *Store) Extents(after []byte, limit int) ([]*proto.Extent, error) {
	return s.extentsListed(bucketExtents, span{After: after}, limit)
}

// DegradedExtents is Extents for those with missing or damaged shards.
func (s *Store) DegradedExtents(after []byte, limit int) ([]*proto.Extent, error) {
	return s.extentsListed(bucketDegraded, span{After: after}, limit)
}

// CountDegraded counts the extents with missing or damaged shards in this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) CountDegraded() (extents uint64, err error) {
	err = s.eachRecord(context.Background(), bucketDegraded, nil, func(view, string, []byte) error {
		extents++
		return nil
	})
	return extents, err
}

// ExtentsOn is Extents for those with a shard on a node.
func (s *Store) ExtentsOn(nodeID string, after []byte, limit int) ([]*proto.Extent, error) {
	return s.extentsListed(bucketShardsByNode, span{Prefix: keyOf(nodeID, ""), After: after}, limit)
}

// extentsListed returns the extents whose ids end the bucket's keys.
func (s *Store) extentsListed(b bucket, keys span, limit int) (extents []*proto.Extent, err error) {
	err = s.machine.view(func(v view) error {
		ids, _, err := v.Suffixes(b, keys, limit)
		if err != nil {
			return err
		}
		extents = make([]*proto.Extent, len(ids))
		for i, id := range ids {
			var record proto.ExtentRecord
			if err := v.MustRecord(bucketExtents, []byte(id), &record); err != nil {
				return err
			}
			extents[i] = record.GetExtent()
		}
		return nil
	})
	return extents, err
}

// ShardUsage returns what each node holds, by node id, from this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) ShardUsage() (usage map[string]*proto.ShardUsage, err error) {
	usage = make(map[string]*proto.ShardUsage)
	err = s.machine.view(func(v view) error {
		return v.Scan(bucketShardUsage, span{}, func(node, value []byte) error {
			of := &proto.ShardUsage{}
			usage[string(node)] = of
			return state.Decode(bucketShardUsage, node, value, of)
		})
	})
	return usage, err
}
