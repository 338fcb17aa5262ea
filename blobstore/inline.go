package blobstore

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// A blob of a few KiB is not worth its shards: a stream, a file and two fsyncs on each holder. Its bytes are stored in
// the command that records its extent, which is durable on most nodes anyway, and from there in every node's records.
// Such an extent is inline. It has neither layout nor holders, so there is nothing to scrub, repair, move or sweep.

// areInline reports whether all extents are inline.
func areInline(extents []*proto.Extent) bool {
	return !slices.ContainsFunc(extents, func(e *proto.Extent) bool { return !layout.IsInline(e) })
}

// endsInline reports whether everything that is left of the source fits into an inline extent. The intake holds more
// than that, so it has seen the end in this case.
func (a *appender) endsInline() bool {
	return a.intake.ended && a.offset+uint64(a.intake.to-a.intake.from) <= a.inlineEnd && a.store.allNodesHaveRoom()
}

// allNodesHaveRoom reports whether no healthy node is down to its reserve. The reserve is for the records, and inline
// extents are in the records of every node. What a node reported before it became unreachable does not count.
func (s *Store) allNodesHaveRoom() bool {
	return !slices.ContainsFunc(s.cluster.Nodes(), func(n layout.NodeInfo) bool { return n.Healthy && n.FreeBytes == 0 })
}

// appendInline makes an inline extent of everything that is left. It needs no holders, but still refuses if the cluster
// has too few nodes for a shard.
func (a *appender) appendInline(ctx context.Context) ([]*proto.Extent, error) {
	if _, err := a.store.planExtent(ctx, a.plan(true)); err != nil {
		return nil, err
	}
	content := make([]byte, a.intake.to-a.intake.from)
	a.intake.take(content)
	a.ended = a.intake.exhausted()
	a.hasher.writeBytes(content)
	return []*proto.Extent{{Id: newInlineID(time.Now()), Size: uint64(len(content)), Content: content, Era: a.store.catalog.Era()}}, nil
}

// inlineTimeBytes is the length of the time at the beginning of an inline extent's id: Unix milliseconds, as in a
// UUIDv7 (RFC 9562). The rest is random.
const inlineTimeBytes = 6

// newInlineID returns an id for an inline extent. The state stores their bytes by id, so that extents pushed at about
// the same time share pages. Ids of extents in shards are random instead, which spreads the shards over folders.
func newInlineID(now time.Time) []byte {
	id := layout.NewExtentID()
	copy(id, binary.BigEndian.AppendUint64(nil, uint64(now.UnixMilli()))[8-inlineTimeBytes:])
	return id
}

// readableLayout returns the layout for reading an extent. For an inline one it is empty, but all bytes must be there.
func readableLayout(e *proto.Extent) (layout.Layout, error) {
	if !layout.IsInline(e) {
		return layout.Of(e)
	}
	if uint64(len(e.GetContent())) != e.GetSize() {
		return layout.Layout{}, fmt.Errorf("inline extent %x has %d bytes of %d: %w", e.GetId(), len(e.GetContent()), e.GetSize(), layout.ErrInvalid)
	}
	return layout.Layout{}, nil
}

// inlineGroup returns a part of an inline extent as a group that is already fetched and has no memory of its own.
func inlineGroup(p part) *group {
	done := make(chan struct{})
	close(done)
	return &group{offset: p.offset, done: done, pieces: [][]byte{p.extent.GetContent()[p.offset : p.offset+p.length]}}
}
