package blobstore

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// Sending a blob from one file costs far less than gathering its shards from other nodes. Clients are redirected to the
// blob's home, so the home caches a new blob soon after the push, before anybody waits for it.
//
// The invariant is that nothing depends on this. The shards stay the durable form, and whatever is not prefetched is
// cached at its first pull.
//
//  1. Each node applies the command that stores a blob, and Stored adds the blob to its queue. No node tells another.
//  2. prefetch takes the first blob of the queue. It drops one that is gone, has its home elsewhere, or is whole here.
//  3. It waits for a moment in which the node neither writes nor reads blobs, but no longer than prefetchPause.
//  4. It fetches the blob's next piece, and puts the blob at the end of the queue, so that a model does not hold up the
//     layers behind it. If the cache has no room, or the piece can't be read, it drops the blob.
//  5. The node's scanner reads new layers too. Scan does that through the cache, so they share one read of the shards.
//
// The queue is only in memory, and forgets its oldest blobs when it is full. A crash loses it.

const (
	maxNewBlobs = 4096
	// prefetchPause is how long a piece waits for other work, and lullPoll how often it looks whether that has ended.
	prefetchPause = 2 * time.Second
	lullPoll      = 50 * time.Millisecond
)

// Stored tells the store of blobs that are new on record, by their digests and sizes. It does not block.
func (s *Store) Stored(blobs []*proto.Blob) {
	for _, blob := range blobs {
		if s.isPrefetched(blob.GetSize()) {
			s.newBlobs.Add(blob.GetDigest(), 0)
			loop.Nudge(s.moreNewBlobs)
		}
	}
}

// isPrefetched reports whether homes cache new blobs of a size. Smaller ones are mostly whole on their holders.
func (s *Store) isPrefetched(size uint64) bool {
	return len(s.caches) > 0 && size > uint64(max(s.cfg.SmallBlobBytes, s.cfg.CopiedBlobBytes))
}

// NewBlobs returns how many blobs this node has yet to prefetch, or to leave to their homes.
func (s *Store) NewBlobs() int { return s.newBlobs.Len() }

// prefetch caches the new blobs whose home this node is, until ctx ends.
func (s *Store) prefetch(ctx context.Context) {
	for ctx.Err() == nil {
		digest, offset, found := s.newBlobs.GetOldest()
		switch {
		case !found:
			select {
			case <-s.moreNewBlobs:
			case <-ctx.Done():
			}
		case s.prefetchPiece(ctx, digest, offset):
			s.newBlobs.Add(digest, offset+cache.PieceBytes)
		default:
			s.newBlobs.Remove(digest)
		}
	}
}

// prefetchPiece caches a blob's piece at an offset, and reports whether to go on with the next one.
func (s *Store) prefetchPiece(ctx context.Context, digest string, offset uint64) bool {
	blob, err := s.cfg.LocalBlob(digest)
	if err != nil || s.isMirroredHere(blob.GetExtents()) || !s.isHome(digest, blob.GetExtents()) {
		return false
	}
	if !s.caches.of(digest, blob.GetSize()).Holds(digest, offset) {
		s.awaitLull(ctx)
	}
	request := s.backgroundRequest(ctx, blob, true)
	request.Offset = offset
	fetched := ctx.Err() == nil && s.caches.of(digest, blob.GetSize()).Fetch(ctx, request)
	return fetched && offset+cache.PieceBytes < blob.GetSize()
}

// awaitLull waits until the node neither writes nor reads blobs, or for prefetchPause.
func (s *Store) awaitLull(ctx context.Context) {
	for range prefetchPause / lullPoll {
		writes := s.appends.Load() > 0 || s.disks.Writing() > 0
		reads := s.readers.Load() > 0 || slices.ContainsFunc(s.caches, diskCache.IsRead)
		if !writes && !reads || loop.Sleep(ctx, lullPoll) != nil {
			return
		}
	}
}

// backgroundRequest returns the request with which the node reads a whole blob for itself.
func (s *Store) backgroundRequest(ctx context.Context, blob *proto.Blob, caches bool) cache.Request {
	return cache.Request{
		Digest: blob.GetDigest(), Size: blob.GetSize(), Length: blob.GetSize(), Background: true, Worthy: caches,
		Source: s.sourceOf(ctx, s.follow(blob.GetDigest(), blob.GetExtents()), &extentSources{}),
	}
}

// Scan is Read for a whole blob that the node examines. It takes what the cache has, and adds to that only if the blob
// is about to be prefetched here.
func (s *Store) Scan(ctx context.Context, blob *proto.Blob) (io.ReadCloser, error) {
	digest, extents := blob.GetDigest(), blob.GetExtents()
	if !s.usesCache(digest, extents) {
		return s.Read(ctx, extents, 0, blob.GetSize())
	}
	return s.openCached(ctx, s.backgroundRequest(ctx, blob, s.newBlobs.Contains(digest) && s.isHome(digest, extents)))
}

// IsPrefetchedElsewhere reports whether a new blob is better scanned by another node, which reads it anyway.
func (s *Store) IsPrefetchedElsewhere(blob *proto.Blob) bool {
	extents := blob.GetExtents()
	return s.isPrefetched(blob.GetSize()) && !s.isMirroredHere(extents) && !s.isHome(blob.GetDigest(), extents)
}
