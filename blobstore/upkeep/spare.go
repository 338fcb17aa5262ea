package upkeep

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// A record is only a claim: its holders may have been reset since. So a file that is not on record here goes only if it is known to be
// spare. Its successors are the shards on record that have taken its place, and their holders must confirm them.

const (
	// originPage is how many extents of one origin are listed at once. Most have one.
	originPage = 4
	// confirmBytes bounds the shards that a holder is asked about at once, unless there is only one.
	confirmBytes = 1 << 30
)

// Holders asks a node which of some shards, with so many bytes in all, it has now.
type Holders func(ctx context.Context, node string, shards []*proto.ShardRef, bytes int64) (sound []bool, err error)

// verdict says whether a file can go.
type verdict int

const (
	// noSuccessor: no record descends from the same extent.
	noSuccessor verdict = iota
	// confirmed: all its successors are there and sound.
	confirmed
	// unconfirmed: it may be needed.
	unconfirmed
)

// ExtentsOfOrigin returns the extents on record that descend from the same one as the extent with this id.
func ExtentsOfOrigin(catalog Catalog, id []byte) (found []*proto.Extent, err error) {
	for after := id[:layout.OriginBytes]; ; {
		page, err := catalog.Extents(after, originPage)
		if err != nil {
			return nil, fmt.Errorf("list extents: %w", err)
		}
		for _, extent := range page {
			if after = extent.GetId(); !layout.SameOrigin(after, id) {
				return found, nil
			}
			found = append(found, extent)
		}
		if len(page) < originPage {
			return found, nil
		}
	}
}

// successor is a shard that a holder is asked about, for the file with an index.
type successor struct {
	shard *proto.ShardRef
	bytes int64
	file  int
}

// successorsOf returns the successors of a file: the same shard elsewhere, or else all shards of its origin. ok is false if one is missing
// according to the records.
func successorsOf(id layout.ShardID, recorded []*proto.Extent) (successors []successor, ok bool) {
	for _, extent := range recorded {
		l, err := layout.Of(extent)
		if err != nil {
			return nil, false
		}
		for number, holder := range extent.GetHolders() {
			if bytes.Equal(extent.GetId(), id.Extent[:]) && uint32(number) != id.Number {
				continue
			}
			if holder == "" || slices.Contains(extent.GetDamagedShards(), uint32(number)) {
				return nil, false
			}
			shard := &proto.ShardRef{ExtentId: extent.GetId(), ShardNumber: uint32(number), NodeId: holder}
			successors = append(successors, successor{shard: shard, bytes: l.ShardBytes()})
		}
	}
	return successors, true
}

// judge returns a verdict for each file. This node's records must be up to date. It fails only if they can't be read.
func (s *Sweeps) judge(ctx context.Context, files []layout.ShardID) ([]verdict, error) {
	verdicts := make([]verdict, len(files))
	questions := map[string][]successor{}
	for i, id := range files {
		recorded, err := ExtentsOfOrigin(s.catalog, id.Extent[:])
		if err != nil {
			return nil, err
		}
		successors, ok := successorsOf(id, recorded)
		if !ok {
			verdicts[i] = unconfirmed
		}
		for _, next := range successors {
			verdicts[i] = confirmed
			next.file = i
			questions[next.shard.GetNodeId()] = append(questions[next.shard.GetNodeId()], next)
		}
	}
	for node, successors := range questions {
		for _, doubtful := range s.askHolder(ctx, node, successors) {
			verdicts[doubtful.file] = unconfirmed
		}
	}
	return verdicts, nil
}

// askHolder returns the successors that their node has not confirmed.
func (s *Sweeps) askHolder(ctx context.Context, node string, left []successor) (doubtful []successor) {
	for s.Holders != nil && len(left) > 0 {
		var shards []*proto.ShardRef
		var size int64
		for _, next := range left {
			if len(shards) == droppedAtOnce || len(shards) > 0 && size+next.bytes > confirmBytes {
				break
			}
			shards = append(shards, next.shard)
			size += next.bytes
		}
		sound, err := s.Holders(ctx, node, shards, size)
		if err != nil || len(sound) != len(shards) {
			s.log.Debug().Err(err).Str("peer", node).Msg("a holder has not confirmed its shards, so the files that they replace stay")
			return append(doubtful, left...)
		}
		for i := range shards {
			if !sound[i] {
				doubtful = append(doubtful, left[i])
			}
		}
		left = left[len(shards):]
	}
	return doubtful
}

// releaseDuplicates lets those duplicates go at once whose blobs are confirmed. The holders report what they find, so the others are
// there when the blob turns out to be lost.
func (s *Sweeps) releaseDuplicates(ctx context.Context, shards []droppedShard) {
	confirmed := map[string]bool{}
	for i, shard := range shards {
		if shard.duplicates == "" || s.Blob == nil {
			continue
		}
		if _, asked := confirmed[shard.duplicates]; !asked {
			confirmed[shard.duplicates] = s.confirmBlob(ctx, shard.duplicates)
		}
		shards[i].unread = confirmed[shard.duplicates]
	}
}

func (s *Sweeps) confirmBlob(ctx context.Context, digest string) bool {
	extents, err := s.Blob(ctx, digest)
	all, sound := successorsOf(layout.ShardID{}, slices.DeleteFunc(extents, layout.IsInline))
	questions := map[string][]successor{}
	for _, next := range all {
		questions[next.shard.GetNodeId()] = append(questions[next.shard.GetNodeId()], next)
	}
	for node, successors := range questions {
		sound = len(s.askHolder(ctx, node, successors)) == 0 && sound
	}
	return sound && err == nil
}
