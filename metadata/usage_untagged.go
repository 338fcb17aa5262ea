package metadata

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// maxUntaggedCounted bounds the images that UntaggedUse looks at closely.
const maxUntaggedCounted = 20_000

// UntaggedUse is what the images take that have no tag, and that nothing deletes, since somebody has tagged or pulled them once.
type UntaggedUse struct {
	Images int
	// Bytes is what only they have in their repositories.
	Bytes uint64
	// Largest is the repository in which they take the most.
	Largest string
	// Partial says that there are more.
	Partial bool
}

// UntaggedUse counts in the repositories that are wanted and have no rule for untagged images. Error: ErrUnavailable.
func (s *Store) UntaggedUse(ctx context.Context, wanted func(repository string) bool) (use UntaggedUse, _ error) {
	kept := map[string][]string{}
	errEnough := errors.New("enough images are counted")
	looks := 0
	err := s.eachByTime(ctx, bucketUntagged, "", func(v view, _ int64, key string) error {
		repository, digest := splitRepositoryKey(key)
		if !wanted(repository) || s.LocalPolicy().UntaggedAfter(repository) > 0 {
			return nil
		}
		if looks++; looks > maxUntaggedCounted {
			return errEnough
		}
		manifests, err := s.keptOnlyForUse(v, repository, digest)
		if len(manifests) == 0 {
			return err
		}
		kept[repository] = append(kept[repository], manifests...)
		use.Images++
		return err
	})
	if use.Partial = errors.Is(err, errEnough); err != nil && !use.Partial {
		return UntaggedUse{}, err
	}
	var most uint64
	for _, repository := range slices.Sorted(maps.Keys(kept)) {
		bytes, err := s.FreesAtMost(ctx, &Inventory{Repository: repository}, kept[repository])
		if err != nil {
			return UntaggedUse{}, err
		}
		use.Bytes += bytes
		if bytes > most {
			most, use.Largest = bytes, repository
		}
	}
	return use, nil
}

// keptOnlyForUse returns an untagged manifest with the parts that no tag keeps, unless it expires or has a reason of its own to stay. An
// index of which tags keep every part is no image worth counting.
func (s *Store) keptOnlyForUse(v view, repository, digest string) (manifests []string, _ error) {
	manifest := &proto.Manifest{}
	if err := v.MustRecord(bucketManifests, keyOf(repository, digest), manifest); err != nil {
		return nil, err
	}
	activity, activityErr := v.activity(repository, digest)
	isCollected, collectedErr := v.isCollected(repository, manifest)
	stays, staysErr := v.staysUntagged(repository, manifest)
	isRetired := activity.GetRetiredUnixMs() != 0 && s.LocalPolicy().Retention(repository).Any()
	if err := errors.Join(activityErr, collectedErr, staysErr); err != nil || isCollected || stays || isRetired {
		return nil, err
	}
	for _, part := range DirectParts(manifest) {
		tags, err := v.tagsOf(repository, part, 1)
		if err != nil {
			return nil, err
		}
		if len(tags) == 0 {
			manifests = append(manifests, part)
		}
	}
	if len(manifests) == 0 && len(manifest.GetManifests()) > 0 {
		return nil, nil
	}
	return append(manifests, digest), nil
}
