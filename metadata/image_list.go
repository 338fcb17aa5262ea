package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// ListedManifest is a manifest with its use, and with the records of its tags by name.
type ListedManifest struct {
	Manifest *proto.Manifest
	Activity *proto.Activity
	Tags     map[string]*proto.Tag
}

// ListManifests returns a page of all manifests of a repository, by digest. Error: ErrUnavailable.
func (s *Store) ListManifests(ctx context.Context, repository, after string, limit int) (page []ListedManifest, more bool, err error) {
	err = s.readNamed(ctx, func(v view) error {
		return v.Scan(bucketManifests, span{Prefix: keyOf(repository, ""), After: []byte(after)}, func(digest, _ []byte) error {
			if more = len(page) == pageLimit(limit); more {
				return errStop
			}
			listed, err := v.listedManifest(repository, string(digest))
			page = append(page, listed)
			return err
		})
	})
	return page, more, err
}

func (v view) listedManifest(repository, digest string) (listed ListedManifest, err error) {
	listed = ListedManifest{Manifest: &proto.Manifest{}, Tags: map[string]*proto.Tag{}}
	if _, err = v.Record(bucketManifests, keyOf(repository, digest), listed.Manifest); err != nil {
		return listed, err
	}
	if listed.Activity, err = v.activity(repository, digest); err != nil {
		return listed, err
	}
	return listed, v.Scan(bucketTagsByManifest, span{Prefix: keyOf(repository, digest, "")}, func(name, _ []byte) error {
		tag := &proto.Tag{}
		listed.Tags[string(name)] = tag
		_, err := v.Record(bucketTags, keyOf(repository, string(name)), tag)
		return err
	})
}
