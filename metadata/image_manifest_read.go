package metadata

import (
	"bytes"
	"context"
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

// manifest returns a manifest, including its bytes unless they are in a blob. Error: ErrManifestUnknown.
func (v view) manifest(repository, digest string) (*proto.Manifest, error) {
	manifest := &proto.Manifest{}
	key := keyOf(repository, digest)
	found, err := v.Record(bucketManifests, key, manifest)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, v.notFound(repository, ErrManifestUnknown)
	}
	if manifest.GetStoredAsBlob() {
		return manifest, nil
	}
	content, found, err := v.Value(bucketManifestContents, key)
	if err == nil && !found {
		err = fmt.Errorf("%w: manifest %s in repository %q has no content", ErrCorrupt, digest, repository)
	}
	manifest.Content = bytes.Clone(content)
	return manifest, err
}

// Manifest returns a manifest by its digest. Without a quorum it may return one
// whose deletion this node has not seen. Errors: ErrManifestUnknown,
// ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) Manifest(ctx context.Context, repository, digest string) (manifest *proto.Manifest, err error) {
	err = s.readContent(ctx, func(v view) error {
		manifest, err = v.manifest(repository, digest)
		return err
	})
	return manifest, s.explainAbsence(repository, digest, err)
}

// Manifests returns at most limit digests of the repository's manifests, after the given one in byte order, and whether
// there are more. Error: ErrUnavailable.
func (s *Store) Manifests(ctx context.Context, repository, after string, limit int) (digests []string, more bool, err error) {
	return readPage(ctx, s.read, bucketManifests, span{Prefix: keyOf(repository, ""), After: []byte(after)}, limit)
}

// ManifestByTag returns the manifest that a tag points at. Errors:
// ErrManifestUnknown, ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) ManifestByTag(ctx context.Context, repository, tag string) (manifest *proto.Manifest, err error) {
	err = s.readNamed(ctx, func(v view) error {
		var target proto.Tag
		found, err := v.Record(bucketTags, keyOf(repository, tag), &target)
		if err != nil {
			return err
		}
		if !found {
			return v.notFound(repository, ErrManifestUnknown)
		}
		manifest, err = v.manifest(repository, target.GetDigest())
		return err
	})
	return manifest, s.explainAbsence(repository, tag, err)
}

// ManifestBlob returns the blob that has a manifest's bytes. Errors: ErrManifestUnknown, also for a manifest that is
// not stored as a blob, ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) ManifestBlob(ctx context.Context, repository, digest string) (blob *proto.Blob, err error) {
	err = s.readContent(ctx, func(v view) error {
		manifest, err := v.manifest(repository, digest)
		if err != nil {
			return err
		}
		if !manifest.GetStoredAsBlob() {
			return fmt.Errorf("%w: %s is not stored as a blob", ErrManifestUnknown, digest)
		}
		blob, err = v.blob(digest)
		return err
	})
	return blob, err
}

// RetainManifest is Manifest for a caller who relies on the manifest staying. If untagged manifests are collected, it
// keeps this one for at least half of StoreConfig.UntaggedAge. Errors: those of Manifest, and ErrOutcomeUnknown.
func (s *Store) RetainManifest(ctx context.Context, repository, digest string) (*proto.Manifest, error) {
	var manifest *proto.Manifest
	var since int64
	var unconfirmed bool
	err := s.readContent(ctx, func(v view) (err error) {
		if manifest, err = v.manifest(repository, digest); err != nil {
			return err
		}
		if unconfirmed, err = s.isUnconfirmed(v, repository, digest); err != nil {
			return err
		}
		since, _, err = v.untaggedSince(repository, digest)
		return err
	})
	if err != nil {
		return nil, s.explainAbsence(repository, digest, err)
	}
	age := s.Ages().Untagged
	if age == 0 {
		since = 0
	}
	over, err := s.isHalfOver(since, age)
	if err != nil {
		return nil, err
	}
	if !over && !unconfirmed {
		return manifest, nil
	}
	err = s.renew(ctx, over, &proto.Command{Body: &proto.Command_RenewManifest{RenewManifest: &proto.RenewManifest{
		Repository: repository, Digest: digest,
	}}})
	if err != nil {
		return nil, err
	}
	return manifest, nil
}

// Referrers returns at most limit manifests whose subject is the given digest, after another digest and sorted by
// digest, and whether there are more. They come without content. An unknown repository has none. Error: ErrUnavailable.
func (s *Store) Referrers(ctx context.Context, repository, subject, after string, limit int) (referrers []*proto.Manifest, more bool, err error) {
	limit = pageLimit(limit)
	err = s.readNamed(ctx, func(v view) error {
		var digests []string
		digests, more, err = v.Suffixes(bucketReferrers, span{Prefix: keyOf(repository, subject, ""), After: []byte(after)}, limit)
		if err != nil {
			return err
		}
		for _, digest := range digests {
			manifest := &proto.Manifest{}
			if err := v.MustRecord(bucketManifests, keyOf(repository, digest), manifest); err != nil {
				return err
			}
			referrers = append(referrers, manifest)
		}
		return nil
	})
	return referrers, more, err
}
