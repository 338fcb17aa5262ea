package blobstore

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/traces"
)

// IsReadError reports whether sending a file has failed because of the file, not the connection.
func IsReadError(err error) bool { return cache.IsReadError(err) }

// Pull is Read for a client. A blob with a digest may come from this node's cache, or be added to it. Its home keeps it
// from the first pull on, and so does any node if it is worthy. Others keep what is read a second time.
func (s *Store) Pull(ctx context.Context, digest string, extents []*proto.Extent, offset, length uint64, worthy bool) (io.ReadCloser, error) {
	blob := s.follow(digest, extents)
	if !s.usesCache(digest, extents) {
		return s.readFrom(ctx, nil, blob, offset, length)
	}
	size := blobSize(extents)
	if offset > size || length > size-offset {
		return nil, fmt.Errorf("read blob: %d bytes from %d of %d: %w", length, offset, size, layout.ErrInvalid)
	}
	readsToTheEnd := offset+length == size // A lazy pull asks for a few bytes, and should not wait for a whole piece.
	fillsHome := readsToTheEnd && !s.AtHand(digest, extents) && s.isHome(digest, extents)
	return s.openCached(ctx, cache.Request{
		Digest: digest, Size: size, Offset: offset, Length: length,
		Worthy:     worthy || fillsHome,
		Source:     s.sourceOf(ctx, blob, &extentSources{}),
		FillSource: s.sourceOf(ctx, blob, &extentSources{rotates: true}), // The other nodes may fill their caches too.
	})
}

// usesCache reports whether a blob is read through the cache. Of one that is whole on this node, the cache would only
// have the same bytes again. But what it has from before may be the last sound copy.
func (s *Store) usesCache(digest string, extents []*proto.Extent) bool {
	if len(s.caches) == 0 || areInline(extents) || blobSize(extents) <= uint64(s.cfg.SmallBlobBytes) {
		return false
	}
	return !s.isMirroredHere(extents) || s.Caches(digest)
}

// sourceOf returns the source from which a cache reads a blob's shards, within the trace of ctx.
func (s *Store) sourceOf(ctx context.Context, blob blobRecord, sources *extentSources) cache.Source {
	return func(read context.Context, offset, length uint64) (io.ReadCloser, error) {
		return s.readFrom(traces.For(read, ctx), sources, blob, offset, length)
	}
}

// openCached reads through the blob's cache, or past it if that refuses the request.
func (s *Store) openCached(ctx context.Context, request cache.Request) (io.ReadCloser, error) {
	if cached := s.caches.of(request.Digest, request.Size).Open(ctx, request); cached != nil {
		return cached, nil
	}
	return request.Source(ctx, request.Offset, request.Length)
}

func blobSize(extents []*proto.Extent) (size uint64) {
	for _, extent := range extents {
		size += extent.GetSize()
	}
	return size
}

// isHome reports whether this node is one of a blob's homes.
func (s *Store) isHome(digest string, extents []*proto.Extent) bool {
	return layout.Home(s.cluster.Nodes(), digest, extents, s.cluster.Self()) == s.cluster.Self()
}

// AtHand reports whether this node can read a blob without other nodes.
func (s *Store) AtHand(digest string, extents []*proto.Extent) bool {
	return s.isMirroredHere(extents) || slices.ContainsFunc(s.caches, func(c diskCache) bool { return c.Has(digest) })
}

// isMirroredHere reports whether this node has all extents, either as mirrored shards or inline.
func (s *Store) isMirroredHere(extents []*proto.Extent) bool {
	return !slices.ContainsFunc(extents, func(e *proto.Extent) bool {
		return !layout.IsInline(e) && (e.GetLayout().GetDataShards() > 1 || !slices.Contains(e.GetHolders(), s.cluster.Self()))
	})
}

// Keeps reports whether this node could cache pieces of the blob.
func (s *Store) Keeps(extents []*proto.Extent) bool {
	size := blobSize(extents)
	return slices.ContainsFunc(s.caches, func(c diskCache) bool { return c.Takes(size) })
}
