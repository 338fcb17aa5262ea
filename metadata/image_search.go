package metadata

import (
	"context"
)

// digestSearchLevel is the level from which manifests are found by their digest alone.
const digestSearchLevel = 2

func (c *commandTx) indexDigest(repository, digest string) error {
	if c.level < digestSearchLevel {
		return nil
	}
	return c.PutValue(bucketRepositoriesByManifest, keyOf(digest, repository), nil)
}

func (c *commandTx) unindexDigest(repository, digest string) error {
	if c.level < digestSearchLevel {
		return nil
	}
	return c.Remove(bucketRepositoriesByManifest, keyOf(digest, repository))
}

// DigestMatch is a manifest that was found by its own digest, or by that of a blob that it refers to.
type DigestMatch struct {
	Repository, Manifest string
	// Blob is empty if the manifest's own digest matches.
	Blob string
}

// FindDigest returns at most limit manifests whose digest, or that of one of their blobs, begins with a text, in the repositories
// that may be looked into. It looks at no more than looks manifests and as many links.
// Error: ErrUnavailable.
func (s *Store) FindDigest(ctx context.Context, prefix string, may func(repository string) bool, looks, limit int) (matches []DigestMatch, err error) {
	var manifests, links []string
	err = s.readNamed(ctx, func(v view) (err error) {
		links, _, err = v.Suffixes(bucketRepositoriesByBlob, span{Prefix: []byte(prefix)}, looks)
		if err == nil {
			manifests, _, err = v.Suffixes(bucketRepositoriesByManifest, span{Prefix: []byte(prefix)}, looks)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, key := range manifests {
		if rest, repository := splitRepositoryKey(key); len(matches) < limit && may(repository) {
			matches = append(matches, DigestMatch{Repository: repository, Manifest: prefix + rest})
		}
	}
	for _, key := range links {
		rest, repository := splitRepositoryKey(key)
		if len(matches) == limit || !may(repository) {
			continue
		}
		err := s.machine.view(func(v view) error {
			users, _, err := v.Suffixes(bucketBlobReferences, span{Prefix: keyOf(repository, prefix+rest, "")}, limit-len(matches))
			for _, manifest := range users {
				matches = append(matches, DigestMatch{Repository: repository, Manifest: manifest, Blob: prefix + rest})
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return matches, nil
}

// TagMatch is a tag that was found by its name.
type TagMatch struct{ Repository, Tag string }

// FindTag is FindDigest for tags that begin with a text.
func (s *Store) FindTag(ctx context.Context, prefix string, may func(repository string) bool, looks, limit int) (matches []TagMatch, err error) {
	var keys []string
	err = s.readNamed(ctx, func(v view) (err error) {
		keys, _, err = v.Suffixes(bucketRepositoriesByTag, span{Prefix: []byte(prefix)}, looks)
		return err
	})
	for _, key := range keys {
		if rest, repository := splitRepositoryKey(key); len(matches) < limit && may(repository) {
			matches = append(matches, TagMatch{repository, prefix + rest})
		}
	}
	return matches, err
}
