package blobstore

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/traces"
)

// IsReadError reports whether sending a file has failed because of the file, not the connection.
func IsReadError(err error) bool { return cache.IsReadError(err) }

// openCache opens the cache. It returns nil if the cache is disabled or can't be opened, since the node
// can do without.
func openCache(cfg Config, first *disk.Disk) *cache.Cache {
	if cfg.CacheBytes == 0 {
		if err := os.RemoveAll(cfg.CacheDir); err != nil {
			cfg.Logger.Warn().Err(err).Msg("cannot delete the disabled cache")
		}
		return nil
	}
	opened, err := cache.Open(cache.Config{
		Dir: cfg.CacheDir, Bytes: cfg.CacheBytes, Logger: cfg.Logger, RequireSpace: first.RequireSpace, Room: first.CacheRoom,
		IsDeleted: cfg.IsDeleted,
	})
	if err != nil {
		cfg.Logger.Error().Err(err).Msg("cannot open the cache; blobs are sent without it")
		return nil
	}
	return opened
}

// Pull is Read for a client. A blob with a digest may come from this node's cache, or be added to it. The pieces of
// worthy blobs are kept there, and others if they are read a second time. Blobs that are completely inline need no disk.
func (s *Store) Pull(ctx context.Context, digest string, extents []*proto.Extent, offset, length uint64, worthy bool) (io.ReadCloser, error) {
	if areInline(extents) {
		return s.Read(ctx, extents, offset, length)
	}
	size := blobSize(extents)
	blob := s.follow(digest, extents)
	// The cache would only have the same file again. But what it has from before may be the last sound copy.
	copiedHere := size <= uint64(s.cfg.CopiedBlobBytes) && s.isMirroredHere(extents) && !s.Caches(digest)
	if s.cache == nil || size <= uint64(s.cfg.SmallBlobBytes) || copiedHere {
		return s.readFrom(ctx, nil, blob, offset, length)
	}
	if offset > size || length > size-offset {
		return nil, fmt.Errorf("read blob: %d bytes from %d of %d: %w", length, offset, size, layout.ErrInvalid)
	}
	from := func(sources *extentSources) cache.Source {
		return func(read context.Context, offset, length uint64) (io.ReadCloser, error) {
			return s.readFrom(traces.For(read, ctx), sources, blob, offset, length)
		}
	}
	request := cache.Request{
		Digest: digest, Size: size, Offset: offset, Length: length, Worthy: worthy,
		Source:     from(&extentSources{}),
		FillSource: from(&extentSources{rotates: true}), // The other nodes probably fill their caches too.
	}
	cached := s.cache.Open(ctx, request)
	if cached == nil {
		return s.readFrom(ctx, nil, blob, offset, length)
	}
	return cached, nil
}

func blobSize(extents []*proto.Extent) (size uint64) {
	for _, extent := range extents {
		size += extent.GetSize()
	}
	return size
}

// AtHand reports whether this node can read a blob without other nodes.
func (s *Store) AtHand(digest string, extents []*proto.Extent) bool {
	return s.isMirroredHere(extents) || s.cache != nil && s.cache.Has(digest)
}

// isMirroredHere reports whether this node has all extents, either as mirrored shards or inline.
func (s *Store) isMirroredHere(extents []*proto.Extent) bool {
	return !slices.ContainsFunc(extents, func(e *proto.Extent) bool {
		return !layout.IsInline(e) && (e.GetLayout().GetDataShards() > 1 || !slices.Contains(e.GetHolders(), s.cluster.Self()))
	})
}

// Keeps reports whether this node's cache could take pieces of the blob.
func (s *Store) Keeps(extents []*proto.Extent) bool {
	return s.cache != nil && s.cache.Takes(blobSize(extents))
}

// Cache returns the cache's status; ok is false if there is no cache.
func (s *Store) Cache() (status cache.Status, ok bool) {
	if s.cache == nil {
		return cache.Status{}, false
	}
	return s.cache.Status(), true
}
