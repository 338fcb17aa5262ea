package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// Whoever verifies an image reads where its signatures may be. These reads return digests alone, since most of what they name
// has been examined before.

// ReferrerDigests is Referrers without their records. Error: ErrUnavailable.
func (s *Store) ReferrerDigests(ctx context.Context, repository, subject, after string, limit int) (digests []string, more bool, err error) {
	return s.digestsUnder(ctx, bucketReferrers, keyOf(repository, subject, ""), after, limit)
}

// IndexesOf returns at most limit digests of the repository's image indexes that list a manifest, after the given one in byte
// order, and whether there are more. Error: ErrUnavailable.
func (s *Store) IndexesOf(ctx context.Context, repository, digest, after string, limit int) (digests []string, more bool, err error) {
	return s.digestsUnder(ctx, bucketManifestParents, keyOf(repository, digest, ""), after, limit)
}

func (s *Store) digestsUnder(ctx context.Context, b bucket, prefix []byte, after string, limit int) (digests []string, more bool, err error) {
	return readPage(ctx, s.readNamed, b, span{Prefix: prefix, After: []byte(after)}, limit)
}

// TaggedDigests returns what some tags point at. Unknown tags are left out. Error: ErrUnavailable.
func (s *Store) TaggedDigests(ctx context.Context, repository string, tags ...string) (digests []string, err error) {
	err = s.readNamed(ctx, func(v view) error {
		digests = nil
		for _, name := range tags {
			var tag proto.Tag
			if found, err := v.Record(bucketTags, keyOf(repository, name), &tag); err != nil {
				return err
			} else if found {
				digests = append(digests, tag.GetDigest())
			}
		}
		return nil
	})
	return digests, err
}
