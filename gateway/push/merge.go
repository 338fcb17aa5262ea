package push

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/proto"
)

// Each chunk of an upload becomes an extent, and a blob may have metadata.MaxExtents. So that small chunks do not limit
// the size of blobs, an upload with many extents gets its small ones merged on the way.

const (
	// mergedBytes is the least size of a merged extent.
	mergedBytes = 16 << 20
	// unmergedExtents is how many extents an upload has before any are merged. Most uploads finish earlier.
	unmergedExtents = 1 << 10
	// mergeEvery is the number of extents after which they are merged even if smaller than mergedBytes.
	mergeEvery = 1 << 12
	// mergeTime limits how long a client waits for merging.
	mergeTime = 10 * time.Second
)

// mergeDue reports whether to merge the last extents after a chunk, given the upload's size before and after it and its
// number of extents. Those that begin at from or later are merged.
func mergeDue(before, size uint64, extents uint32) (from uint64, due bool) {
	from = before / mergedBytes * mergedBytes
	bytes := size - from
	if extents < unmergedExtents || bytes >= 2*mergedBytes { // After a large chunk there would be too much to write again.
		return from, false
	}
	return from, bytes >= mergedBytes || extents%mergeEvery == 0
}

// Merge merges the last extents of an upload if due; before is the upload without the push. Errors are only logged: the
// chunk is stored, and the upload merely has more extents than necessary.
func (r *Receiver) Merge(ctx context.Context, p *Push, before *proto.Upload) {
	from, due := mergeDue(before.GetSize(), p.Progress.Size, before.GetExtentCount()+1)
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mergeTime)
	defer cancel()
	if err := r.mergeFrom(ctx, p, from); err != nil {
		r.log.Info().Err(err).Str("repository", p.Repository).Str("upload", p.UploadID).Msg("cannot merge small extents of an upload")
	}
}

// mergeFrom replaces the extents from a byte on by one.
func (r *Receiver) mergeFrom(ctx context.Context, p *Push, from uint64) error {
	upload, err := r.Upload(ctx, p.Repository, p.UploadID, p.Owner, from)
	if err != nil {
		return fmt.Errorf("look up upload %s: %w", p.UploadID, err)
	}
	if upload.GetSize() != p.Progress.Size || len(upload.GetExtents()) < 2 {
		return nil // another request continues it, or there is nothing to merge
	}
	var bytes uint64
	for _, extent := range upload.GetExtents() {
		bytes += extent.GetSize()
	}
	source, err := r.blobs.Read(ctx, upload.GetExtents(), 0, bytes)
	if err != nil {
		return fmt.Errorf("read the last %d bytes: %w", bytes, err)
	}
	defer source.Close()
	// The hashes cover the whole upload already, so the result of hashing these bytes again is ignored.
	begin := blobstore.Progress{UploadID: p.UploadID, Size: upload.GetSize() - bytes}
	// A hash must start where an extent does, so one that starts among the merged extents is dropped.
	hashes := hashesUpTo(upload.GetHashStates(), begin.Size)
	begin.Hashes = hashes
	stored, merged, _, err := r.blobs.Append(ctx, begin, source, nil)
	if err != nil {
		return fmt.Errorf("store the last %d bytes again: %w", bytes, err)
	}
	if stored.Size != upload.GetSize() {
		return fmt.Errorf("store the last %d bytes again: there were %d: %w", bytes, stored.Size-begin.Size, io.ErrUnexpectedEOF)
	}
	err = r.records.ExtendUpload(ctx, &proto.ExtendUpload{
		Id: p.UploadID, Repository: p.Repository, ExpectedSize: upload.GetSize(), Extents: merged, HashStates: hashes, RewrittenBytes: bytes,
	})
	if err != nil {
		return fmt.Errorf("record the last %d bytes again: %w", bytes, err)
	}
	return nil
}
