package gates

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// knownKinds is how many answers of isOfKind a node remembers.
const knownKinds = 1 << 14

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

// holdsEvidence reports whether a manifest lists only evidence, by its types or by its blobs, and none of those could be unpacked.
func (k *Keeper) holdsEvidence(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error) {
	var config string
	var layers []string
	listed, err := k.checkContent(ctx, repository, manifest, func(content []byte) bool {
		config, layers = gate.ArtifactBlobs(content)
		return gate.IsEvidence(content)
	})
	if err != nil || !listed && len(layers) == 0 {
		return false, err
	}
	blobs := blobsOf(manifest)
	// After an error, nothing more is read.
	all := func(kind blobKind, digests ...string) (holds bool) {
		if err == nil {
			holds, err = k.allOfKind(ctx, repository, manifest, kind, digests)
		}
		return holds
	}
	known := listed && all(noProgram, blobs...) ||
		len(layers) <= maxDocuments && all(emptyConfig, config) && all(document, layers...) ||
		len(layers) <= maxFeedTables && all(feedConfig, config) && all(feedTable, layers...)
	evidence := known && all(noArchive, blobs...)
	return evidence, err
}

// allOfKind reports whether some blobs of a manifest are all of one kind. One that is missing is of none.
func (k *Keeper) allOfKind(ctx context.Context, repository string, manifest *proto.Manifest, kind blobKind, digests []string) (bool, error) {
	for _, digest := range digests {
		holds, err := k.isOfKind(ctx, repository, digest, kind)
		if metadata.IsAbsent(err) && k.fetchEvidence(ctx, repository, manifest) {
			holds, err = k.isOfKind(metadata.WithBarrier(ctx), repository, digest, kind)
		}
		if metadata.IsAbsent(err) {
			return false, nil
		}
		if err != nil || !holds {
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
	turn, err := k.reading.Acquire(ctx, 1)
	if err != nil {
		return false, err
	}
	defer turn.Release()
	content, err := smallblob.Manifest(ctx, k.Store, k.Blobs, repository, manifest)
	if errors.Is(err, smallblob.ErrDamaged) {
		err = refusal.ErrManifestDamaged
	}
	return err == nil && holds(content), err
}

// isOfKind reads a blob of a repository, unless the answer is known.
func (k *Keeper) isOfKind(ctx context.Context, repository, digest string, kind blobKind) (bool, error) {
	question := kind.name + " " + digest
	if holds, known := k.kinds.Get(question); known {
		return holds, nil
	}
	blob, err := k.Store.Blob(ctx, repository, digest)
	if err != nil {
		return false, err
	}
	turn, err := k.reading.Acquire(ctx, 1)
	if err != nil {
		return false, err
	}
	defer turn.Release()
	holds, err := kind.has(ctx, k.Blobs, blob)
	if err != nil {
		return false, err
	}
	k.kinds.Add(question, holds)
	return holds, nil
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
