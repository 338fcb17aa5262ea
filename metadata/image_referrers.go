package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// SomeReferrers are manifests that refer to another one.
type SomeReferrers struct {
	// Manifests come without content.
	Manifests []*proto.Manifest
	// More says that there are others.
	More bool
}

// referrersBytes bounds what FirstReferrers reads.
const referrersBytes = 2 << 20

// FirstReferrers returns, for each digest, at most limit manifests of the repository that refer to it. It returns fewer if they are large.
// Error: ErrUnavailable.
func (s *Store) FirstReferrers(ctx context.Context, repository string, digests []string, limit int) (found map[string]SomeReferrers, err error) {
	err = s.readNamed(ctx, func(v view) error {
		found = make(map[string]SomeReferrers, len(digests))
		left := referrersBytes
		for _, digest := range digests {
			referrers, more, err := v.Suffixes(bucketReferrers, span{Prefix: keyOf(repository, digest, "")}, limit)
			if err != nil {
				return err
			}
			some := SomeReferrers{More: more}
			for _, referrer := range referrers {
				if left <= 0 {
					some.More = true
					break
				}
				manifest := &proto.Manifest{}
				if err := v.MustRecord(bucketManifests, keyOf(repository, referrer), manifest); err != nil {
					return err
				}
				left -= partBytes
				for name, value := range manifest.GetAnnotations() {
					left -= len(name) + len(value)
				}
				some.Manifests = append(some.Manifests, manifest)
			}
			found[digest] = some
		}
		return nil
	})
	return found, err
}
