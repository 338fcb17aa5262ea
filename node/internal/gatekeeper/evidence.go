package gatekeeper

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/gateway/manifests"
	"github.com/atollregistry/atoll/gateway/refusal"
	"github.com/atollregistry/atoll/gateway/smallblob"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// knownHeads is of how many blobs a node remembers whether they are archives.
const knownHeads = 1 << 14

// maxEvidenceBytes bounds an index and its parts together, if it is to count as evidence. Each pull of it reads them all.
const maxEvidenceBytes = manifests.MaxBytes

// errImage ends the look into an index at the first part that is no evidence.
var errImage = errors.New("not evidence")

// IsEvidence implements gateway.Gates. An index is evidence if all its parts are there and are evidence, as in the list of referrers
// that clients without that API keep under a tag.
func (k *Keeper) IsEvidence(ctx context.Context, repository string, top *proto.Manifest) (bool, error) {
	var size uint64
	whole, err := k.eachPart(ctx, subject{from: repository}, top, func(manifest *proto.Manifest) error {
		switch size += manifest.GetSize(); {
		case manifest == nil, size > maxEvidenceBytes, len(manifest.GetOptionalBlobs()) > 0, isIndex(manifest) && len(manifest.GetBlobs()) > 0:
			return errImage
		case isIndex(manifest):
			return nil
		}
		evidence, err := k.holdsEvidence(ctx, repository, manifest)
		if err == nil && !evidence {
			return errImage
		}
		return err
	})
	if errors.Is(err, errImage) {
		return false, nil
	}
	return whole, err
}

// holdsEvidence reports whether a manifest lists only evidence, and none of its blobs could be unpacked. One that is missing may.
func (k *Keeper) holdsEvidence(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error) {
	if listed, err := k.checkContent(ctx, repository, manifest, gate.IsEvidence); err != nil || !listed {
		return false, err
	}
	for _, blob := range manifest.GetBlobs() {
		archive, err := k.isArchive(ctx, repository, blob.GetDigest())
		if metadata.IsAbsent(err) && k.fetchEvidence(ctx, repository, manifest) {
			archive, err = k.isArchive(metadata.WithBarrier(ctx), repository, blob.GetDigest())
		}
		if archive || metadata.IsAbsent(err) {
			return false, nil
		} else if err != nil {
			return false, err
		}
	}
	return true, nil
}

// checkContent reports whether something holds of a manifest's bytes, which may be in a blob.
func (k *Keeper) checkContent(ctx context.Context, repository string, manifest *proto.Manifest, holds func([]byte) bool) (bool, error) {
	if !manifest.GetStoredAsBlob() {
		return holds(manifest.GetContent()), nil
	}
	if err := k.reading.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer k.reading.Release(1)
	content, err := smallblob.Manifest(ctx, k.Store, k.Blobs, repository, manifest)
	if errors.Is(err, smallblob.ErrDamaged) {
		err = refusal.ErrManifestDamaged
	}
	return err == nil && holds(content), err
}

// isArchive is gate.IsArchive for a blob of a repository.
func (k *Keeper) isArchive(ctx context.Context, repository, digest string) (bool, error) {
	if archive, known := k.archives.Get(digest); known {
		return archive, nil
	}
	blob, err := k.Store.Blob(ctx, repository, digest)
	if err != nil {
		return false, err
	}
	if err := k.reading.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer k.reading.Release(1)
	head, err := smallblob.Head(ctx, k.Blobs, blob, gate.HeadBytes)
	if err != nil {
		return false, err
	}
	archive := gate.IsArchive(head)
	k.archives.Add(digest, archive)
	return archive, nil
}

// fetchEvidence reports whether it has fetched the blobs of a cached manifest.
func (k *Keeper) fetchEvidence(ctx context.Context, repository string, manifest *proto.Manifest) bool {
	if !k.Store.LocalPolicy().Cached(repository) {
		return false
	}
	bounded, cancel := context.WithTimeout(ctx, verdictTimeout)
	defer cancel()
	err := k.Upstreams.FetchEvidence(bounded, repository, manifest)
	if err != nil {
		k.Log.Warn().Err(err).Str("repository", repository).Str("digest", manifest.GetDigest()).Msg("cannot fetch an attachment, so gates take it for an image")
	}
	return err == nil
}
