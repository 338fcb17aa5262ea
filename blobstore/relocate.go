package blobstore

import (
	"bytes"
	"context"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file lets readers follow extents that repair moves or replaces under them. The old shards are deleted within seconds.

// replacedLevel is the level from which replaced shards are deleted that soon.
const replacedLevel = 5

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

// relocate looks the blob up again after a source has failed. If the record has changed, the reader goes on from its new places.
func (r *reader) relocate(failed *extentSource) bool {
	if r.blob.lookup == nil {
		return false
	}
	extents, err := r.blob.lookup(r.ctx)
	if err != nil || slices.ContainsFunc(extents, failed.isOf) {
		return false
	}
	parts, err := cutParts(extents, r.offset, r.limit-r.offset)
	if err != nil {
		return false
	}
	r.dropGroups()
	r.parts = parts
	return true
}

// isOf reports whether the source reads from the places that this record of an extent names.
func (e *extentSource) isOf(extent *proto.Extent) bool {
	return bytes.Equal(e.id, extent.GetId()) && slices.Equal(e.holders, extent.GetHolders())
}

// isRecorded reports whether a shard is still on record where a source expects it, as far as this node knows.
func (s *Store) isRecorded(source *extentSource, number int) bool {
	before := slices.Clone(source.id) // The list begins after an id.
	if last := len(before) - 1; before[last] > 0 {
		before[last]--
	} else {
		before = before[:last]
	}
	next, err := s.catalog.Extents(before, 1)
	return err != nil || len(next) > 0 && bytes.Equal(next[0].GetId(), source.id) && next[0].GetHolders()[number] == source.holders[number]
}
