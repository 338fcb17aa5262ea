package blobstore

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// maxRescues bounds how often an extent is stored again because holders failed meanwhile.
const maxRescues = 3

// rescue stores an extent again that is readable but would not survive the loss of another node, or of a protected
// zone: it reads the extent back from its durable shards and encodes it for the nodes that are healthy now. The first
// version becomes garbage, since no record names it. cause is why it came out short.
//
// The append holds no stripes meanwhile, so its rescue gets memory like any other append.
func (a *appender) rescue(ctx context.Context, extent *proto.Extent, cause error) ([]*proto.Extent, error) {
	if a.rescues == 0 {
		return nil, fmt.Errorf("give up after storing an extent again %d times: %w", maxRescues, cause)
	}
	a.store.log.Info().Hex("extent", extent.GetId()).Uint64("bytes", extent.GetSize()).AnErr("cause", cause).
		Msg("extent lost its redundancy while it was written; storing it again")
	a.store.rescues.Add(1)
	defer a.store.rescues.Add(-1)
	return a.store.storeAgain(ctx, extent, func(source io.Reader) *appender {
		again := a.store.newAppender(a.key, source, nil)
		again.again, again.rescues, again.avoid, again.full = a.again, a.rescues-1, a.avoid, a.full
		return again
	})
}

// IsRescuing reports whether a push here has lost a holder, and needs all that are left until its extent is stored again.
func (s *Store) IsRescuing() bool { return s.rescues.Load() > 0 }

// reencode stores an extent again, in the layout and on the nodes that suit the cluster now. It returns the new
// extents, which are durable with all their shards but not recorded. It fails like Append.
func (s *Store) reencode(ctx context.Context, extent *proto.Extent, plan extentPlan) ([]*proto.Extent, error) {
	extents, err := s.storeAgain(ctx, extent, func(source io.Reader) *appender {
		a := s.newAppender(plan.key, &pacedReader{ctx, s.pace, source}, nil)
		a.again, a.full = plan, plan.full
		return a
	})
	if err != nil {
		return nil, err
	}
	for _, e := range extents {
		if slices.Contains(e.GetHolders(), "") {
			return nil, fmt.Errorf("store extent %x again: a node was too slow: %w", extent.GetId(), layout.ErrInsufficientNodes)
		}
	}
	return extents, nil
}

// storeAgain reads an extent back and stores it with the appender that newAppender returns.
func (s *Store) storeAgain(ctx context.Context, extent *proto.Extent, newAppender func(io.Reader) *appender) ([]*proto.Extent, error) {
	source, err := s.readFrom(ctx, &extentSources{repairs: true}, blobRecord{extents: []*proto.Extent{extent}}, 0, extent.GetSize())
	if err != nil {
		return nil, fmt.Errorf("store extent %x again: %w", extent.GetId(), err)
	}
	defer source.Close()
	again := newAppender(source)
	defer again.close()
	var extents []*proto.Extent
	var size uint64
	for !again.ended {
		again.again.replaces, again.again.offset = extent.GetId(), size
		more, err := again.appendExtent(ctx)
		if err != nil {
			return nil, fmt.Errorf("store extent %x again: %w", extent.GetId(), err)
		}
		for _, e := range more {
			size += e.GetSize()
		}
		extents = append(extents, more...)
	}
	if size != extent.GetSize() {
		return nil, fmt.Errorf("store extent %x again: %d bytes of %d: %w", extent.GetId(), size, extent.GetSize(), layout.ErrChecksum)
	}
	return extents, nil
}
