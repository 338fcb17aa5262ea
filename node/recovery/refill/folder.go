package refill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/proto"
)

var errLink = errors.New("it is a link, so give its target")

// oldFolder is any folder that an operator has shown to a node. Only shards and cached pieces are read there, and nothing is written.
type oldFolder struct {
	*Refiller
	// origins and sizes are those of the lost extents.
	origins map[string]bool
	sizes   map[uint64]bool
	// pieces has an entry for each lost blob, and in that its cached pieces by their offsets.
	pieces map[string]map[uint64]cache.ForeignPiece
	// files counts all shards and pieces.
	files int
	// skipped describes the files and folders that were not read.
	skipped []string
}

func (r *Refiller) newOldFolder(lost []string) (*oldFolder, error) {
	f := &oldFolder{
		Refiller: r, origins: map[string]bool{}, sizes: map[uint64]bool{}, pieces: map[string]map[uint64]cache.ForeignPiece{},
	}
	for _, digest := range lost {
		f.pieces[digest] = map[uint64]cache.ForeignPiece{}
		extents, err := r.Store.LostExtents(digest)
		if err != nil {
			return nil, err
		}
		for _, extent := range extents {
			f.origins[string(extent.GetId()[:layout.OriginBytes])] = true
		}
		loss, err := r.Store.LocalLoss(digest)
		if err != nil {
			return nil, err
		}
		for _, size := range loss.GetSizes() {
			f.sizes[size] = true
		}
	}
	return f, nil
}

// search copies the shards to this node that may belong to a lost blob, and notes the pieces.
func (f *oldFolder) search(ctx context.Context, dir string) error {
	root := dir + string(filepath.Separator) // So it may be a link.
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = f.look(ctx, path)
		} else if err == nil && entry.Type() == fs.ModeSymlink {
			err = errLink
		}
		if ctx.Err() != nil || errors.Is(err, layout.ErrNoSpace) {
			return errors.Join(ctx.Err(), err)
		}
		if err != nil && path == root {
			return fmt.Errorf("%w: give a folder that the node's user may read, on the node's machine", err)
		}
		if err != nil {
			f.Log.Warn().Err(err).Str("path", path).Msg("skipped a part of an old folder")
			f.skipped = append(f.skipped, fmt.Sprintf("%s: %v", path, err))
		}
		return nil
	})
	if err == nil && f.files == 0 {
		return fmt.Errorf("%s has no shards and no cache: check that the disk is mounted there, and that the node's user may read it%s",
			dir, f.describeSkipped("; "))
	}
	return err
}

// describeSkipped is empty if all was read.
func (f *oldFolder) describeSkipped(prefix string) string {
	if len(f.skipped) == 0 {
		return ""
	}
	return prefix + "skipped were " + brief.Join(f.skipped, maxNamed, "; ")
}

func (f *oldFolder) look(ctx context.Context, path string) error {
	if piece, isPiece := cache.ForeignPieceAt(path); isPiece {
		f.files++
		if pieces := f.pieces[piece.Digest]; pieces != nil {
			pieces[piece.Offset] = piece
		}
		return nil
	}
	shard, isShard := disk.ForeignShardAt(path)
	if !isShard {
		return nil
	}
	f.files++
	if helps, err := f.mayHelp(shard); err != nil || !helps {
		return err
	}
	return f.Blobs.TakeShard(ctx, shard)
}

// mayHelp reports whether a shard descends from a lost extent, or belongs to no extent and has the size of a lost one.
func (f *oldFolder) mayHelp(shard disk.ForeignShard) (bool, error) {
	if f.origins[string(shard.ID.Extent[:layout.OriginBytes])] || len(f.sizes) == 0 {
		return len(f.origins) > 0, nil
	}
	if known, err := upkeep.ExtentsOfOrigin(f.Store, shard.ID.Extent[:]); err != nil || len(known) > 0 {
		return false, err
	}
	file, err := shard.Describe()
	return f.sizes[file.GetExtentSize()], err
}

// copy takes the bytes for which the folder has no piece from the shards.
func (f *oldFolder) copy(ctx context.Context, blob *proto.Blob, to io.Writer) error {
	pieces := f.pieces[blob.GetDigest()]
	if len(pieces) == 0 {
		return errors.ErrUnsupported
	}
	for offset := uint64(0); offset < blob.GetSize(); {
		next, open := blob.GetSize(), f.shardsOf(ctx, blob.GetExtents())
		if piece := pieces[offset]; piece.Bytes > 0 {
			next, open = offset+piece.Bytes, openPiece(piece)
		}
		for later := range pieces {
			if later > offset {
				next = min(next, later)
			}
		}
		if err := open.copy(to, offset, next-offset); err != nil {
			return err
		}
		offset = next
	}
	return nil
}

// openPiece opens a piece from its beginning.
func openPiece(piece cache.ForeignPiece) ranges {
	return func(_, length uint64) (io.ReadCloser, error) {
		file, err := os.Open(piece.Path)
		return struct {
			io.Reader
			io.Closer
		}{io.LimitReader(file, int64(length)), file}, err
	}
}
