package metadata

import (
	"cmp"
	"context"
	"errors"
)

// standingTags is how many tags a Standing has.
const standingTags = 20

// Standing is what ties a manifest to the rest of its repository.
type Standing struct {
	// Tags are the first tags that point at it, by name.
	Tags     []string
	MoreTags bool
	// Index is one of the indexes that list it; empty for none.
	Index string
	// AttachedTo is the image that one of Tags is attached to, as package attachment says; empty for none.
	AttachedTo string
	// Immutable says that an immutable tag keeps it from being deleted: its own, an index's, or that of the image that it is attached to.
	Immutable bool
}

// Standing returns what ties a manifest to its repository; nothing for one that is not there. Error: ErrUnavailable.
func (s *Store) Standing(ctx context.Context, repository, digest string) (standing Standing, err error) {
	err = s.readNamed(ctx, func(v view) (err error) {
		own := span{Prefix: keyOf(repository, digest, "")}
		if standing.Tags, standing.MoreTags, err = v.Suffixes(bucketTagsByManifest, own, standingTags); err != nil {
			return err
		}
		for _, tag := range standing.Tags {
			subject, err := v.tagSubject(repository, tag, digest)
			if err != nil {
				return err
			}
			standing.AttachedTo = cmp.Or(standing.AttachedTo, subject)
		}
		indexes, _, err := v.Suffixes(bucketManifestParents, own, 1)
		if err != nil {
			return err
		}
		standing.Index = cmp.Or(indexes...)
		level, err := v.Level()
		if err != nil {
			return err
		}
		err = (&commandTx{view: v, policy: s.LocalPolicy(), level: level}).checkDeletable(repository, digest)
		if _, standing.Immutable = errors.AsType[*refusal](err); standing.Immutable {
			return nil
		}
		return err
	})
	return standing, err
}
