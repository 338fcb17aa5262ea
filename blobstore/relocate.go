package blobstore

import (
	"bytes"
	"context"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/proto"
)

// This file lets readers follow extents that repair moves or replaces under them, since the old shards are deleted within seconds.
// Where the shards on record don't suffice, readers fall back to stand-ins: older or newer files with the same bytes.

// Lookup returns the extents that are on record now for a blob, from some extent's first byte on.
type Lookup = func(context.Context) ([]*proto.Extent, error)

// blobRecord is what a reader knows of its blob.
type blobRecord struct {
	extents []*proto.Extent
	// lookup is nil if the extents can't be looked up again.
	lookup Lookup
}

// follow returns the record for reading the extents. The digest is empty unless they are known to be a whole blob.
func (s *Store) follow(digest string, extents []*proto.Extent) blobRecord {
	blob := blobRecord{extents: extents}
	if s.cfg.Follow != nil && len(extents) > 0 && !areInline(extents) {
		blob.lookup = s.cfg.Follow(digest, extents[0].GetId())
	}
	return blob
}

// relocate reports whether the reader can go on from other places after a source has failed: those of a newer record, or else the
// stand-ins for the byte that it has reached.
func (r *reader) relocate(failed *extentSource) bool {
	if r.standIns == nil || r.standInsAt != r.offset {
		if r.followRecord(failed) {
			return true
		}
		r.standIns, r.standInsAt = r.findStandIns(), r.offset
	}
	if len(r.standIns) == 0 {
		return false
	}
	next := r.standIns[0]
	r.standIns = r.standIns[1:]
	return r.continueWith(r.offset+next.length, next)
}

// followRecord looks the blob up again, and turns to its places unless those are the ones that have failed.
func (r *reader) followRecord(failed *extentSource) bool {
	if r.blob.lookup != nil {
		if extents, err := r.blob.lookup(r.ctx); err == nil {
			r.blob.extents = extents
		}
	}
	return !slices.ContainsFunc(r.blob.extents, failed.isOf) && r.continueWith(r.offset)
}

// continueWith has the reader read some parts, and then the record's extents from an offset on.
func (r *reader) continueWith(offset uint64, first ...part) bool {
	rest, err := cutParts(r.blob.extents, offset, r.limit-offset)
	if err != nil {
		return false
	}
	r.dropGroups()
	r.parts = append(first, rest...)
	return true
}

// findStandIns returns the parts of other shard files that have the reader's next bytes. The result is not nil.
func (r *reader) findStandIns() []part {
	found := []part{}
	parts, err := cutParts(r.blob.extents, r.offset, r.limit-r.offset)
	if err != nil || len(parts) == 0 {
		return found
	}
	wanted := parts[0]
	files := r.store.findFiles(r.ctx, &proto.FindShardsRequest{ExtentId: wanted.extent.GetId()})
	for _, other := range layout.Assemble(files, wanted.extent) {
		l, err := layout.Of(other)
		offset := layout.OffsetIn(other.GetId(), wanted.extent.GetId(), wanted.offset)
		if err == nil && offset < other.GetSize() {
			found = append(found, part{extent: other, layout: l, offset: offset, length: min(wanted.length, other.GetSize()-offset)})
		}
	}
	return found
}

// isOf reports whether the source reads from the places that this record of an extent names.
func (e *extentSource) isOf(extent *proto.Extent) bool {
	return bytes.Equal(e.id, extent.GetId()) && slices.Equal(e.holders, extent.GetHolders())
}

// isRecorded reports whether a shard is still on record where a source expects it, as far as this node knows.
func (s *Store) isRecorded(source *extentSource, number int) bool {
	recorded, err := upkeep.ExtentsOfOrigin(s.catalog, source.id)
	return err != nil || slices.ContainsFunc(recorded, func(extent *proto.Extent) bool {
		return bytes.Equal(extent.GetId(), source.id) && extent.GetHolders()[number] == source.holders[number]
	})
}
