package refill

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/atollregistry/atoll/node/recovery/verify"
	"github.com/atollregistry/atoll/proto"
)

// This file has the sources on the nodes' own disks. They read before they copy, so a hopeless blob causes no writes.

// maxGuessedBytes bounds what one attempt reads of files that only have the right size. It picks them at random, so all get their turn.
const maxGuessedBytes = 4 << 30

var (
	errNotCached = errors.New("the blob is not cached")
	errNoFiles   = errors.New("too few sound shards were found, with or without a record")
)

// ranges opens a part of a blob.
type ranges func(offset, length uint64) (io.ReadCloser, error)

func (open ranges) copy(to io.Writer, offset, length uint64) error {
	content, err := open(offset, length)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(to, content)
	return err
}

// hasLostParts reports whether the bytes of all lost extents can be read.
func (open ranges) hasLostParts(blob *proto.Blob, lost []*proto.Extent) bool {
	offset := uint64(0)
	for _, extent := range blob.GetExtents() {
		if slices.ContainsFunc(lost, hasIDOf(extent)) && open.copy(io.Discard, offset, extent.GetSize()) != nil {
			return false
		}
		offset += extent.GetSize()
	}
	return true
}

// matches reports whether all bytes can be read, and have the blob's digest.
func (open ranges) matches(blob *proto.Blob) bool {
	digester, err := verify.NewDigester(blob.GetDigest())
	if err == nil {
		err = open.copy(digester, 0, blob.GetSize())
	}
	return err == nil && digester.Check() == nil
}

func hasIDOf(extent *proto.Extent) func(*proto.Extent) bool {
	return func(other *proto.Extent) bool { return bytes.Equal(other.GetId(), extent.GetId()) }
}

func (r *Refiller) shardsOf(ctx context.Context, extents []*proto.Extent) ranges {
	return func(offset, length uint64) (io.ReadCloser, error) { return r.Blobs.Read(ctx, extents, offset, length) }
}

// copyFromCache takes the pieces that the cache lacks from the shards.
func (r *Refiller) copyFromCache(ctx context.Context, blob *proto.Blob, to io.Writer) error {
	lost, err := r.Store.LostExtents(blob.GetDigest())
	if err != nil {
		return err
	}
	cached := ranges(func(offset, length uint64) (io.ReadCloser, error) {
		return r.Blobs.Pull(ctx, blob.GetDigest(), blob.GetExtents(), offset, length, false)
	})
	if !r.Blobs.Caches(blob.GetDigest()) || !cached.hasLostParts(blob, lost) {
		return errNotCached
	}
	return cached.copy(to, 0, blob.GetSize())
}

// copyFromShardFiles first reads as any reader does, which uses the sound cells of damaged shards, and files that descend from the same
// extent. Then it guesses by size, which finds the files of another push.
func (r *Refiller) copyFromShardFiles(ctx context.Context, blob *proto.Blob, to io.Writer) error {
	lost, err := r.Store.LostExtents(blob.GetDigest())
	if err != nil {
		return err
	}
	if related := r.shardsOf(ctx, blob.GetExtents()); related.hasLostParts(blob, lost) {
		return related.copy(to, 0, blob.GetSize())
	}
	guesses := r.guess(ctx, blob, lost)
	rand.Shuffle(len(guesses), func(i, j int) { guesses[i], guesses[j] = guesses[j], guesses[i] })
	for i := 0; i < len(guesses) && uint64(i)*blob.GetSize() < maxGuessedBytes; i++ {
		if guessed := r.shardsOf(ctx, guesses[i]); guessed.matches(blob) {
			return guessed.copy(to, 0, blob.GetSize())
		}
	}
	return errNoFiles
}

// guess returns lists of extents that may be the blob.
func (r *Refiller) guess(ctx context.Context, blob *proto.Blob, lost []*proto.Extent) (guesses [][]*proto.Extent) {
	for _, whole := range r.Blobs.Lookalikes(ctx, blob.GetSize()) {
		guesses = append(guesses, []*proto.Extent{whole})
	}
	if len(lost) != 1 || len(blob.GetExtents()) == 1 {
		return guesses
	}
	if at := slices.IndexFunc(blob.GetExtents(), hasIDOf(lost[0])); at >= 0 {
		for _, part := range r.Blobs.Lookalikes(ctx, lost[0].GetSize()) {
			guesses = append(guesses, slices.Replace(slices.Clone(blob.GetExtents()), at, at+1, part))
		}
	}
	return guesses
}
