package gates

import (
	"context"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// IsBuildCache reports whether a manifest is a build cache by its content, so that no runtime can start it.
func (k *Keeper) IsBuildCache(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error) {
	if len(manifest.GetManifests()) > 0 || !isIndex(manifest) && artifact.MayRun(manifest) {
		return false, nil
	}
	var config string
	claimed, err := k.checkContent(ctx, repository, manifest, func(content []byte) bool {
		config = gate.CacheConfig(content)
		return config != ""
	})
	if err != nil || !claimed || k.Store.LocalPolicy().Cached(repository) { // Nobody pushes to a cached repository.
		return false, err
	}
	return k.allOfKind(ctx, repository, manifest, cacheConfig, []string{config})
}

// isExempt reports whether those for whom a manifest is meant get it without a verdict.
func (k *Keeper) isExempt(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error) {
	if cache, err := k.IsBuildCache(ctx, repository, manifest); err != nil || cache {
		return cache, err
	}
	return k.IsEvidence(ctx, repository, manifest)
}

// isLazyIndex reports whether a manifest has only tables for lazy pulling, and so nothing to examine. It still needs the signatures
// that a gate requires, since those tables decide which files a container sees.
func (k *Keeper) isLazyIndex(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error) {
	if artifact.MayRun(manifest) || artifact.KindOf(manifest) != artifact.LazyIndex {
		return false, nil
	}
	blobs := blobsOf(manifest)
	holds, err := k.checkContent(ctx, repository, manifest, gate.HasNoTables)
	if holds {
		holds, err = k.allOfKind(ctx, repository, manifest, emptyConfig, blobs[:1])
	}
	if holds {
		holds, err = k.allOfKind(ctx, repository, manifest, noProgram, blobs)
	}
	if holds {
		holds, err = k.allOfKind(ctx, repository, manifest, noArchive, blobs)
	}
	return holds, err
}

func blobsOf(manifest *proto.Manifest) (digests []string) {
	for _, blob := range manifest.GetBlobs() {
		digests = append(digests, blob.GetDigest())
	}
	return digests
}
