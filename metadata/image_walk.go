package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/atollregistry/atoll/proto"
)

// This file walks from an index down to its parts, and from a part up to its indexes.

// DirectParts returns the digests that an image index lists.
func DirectParts(index *proto.Manifest) (digests []string) {
	for _, part := range index.GetManifests() {
		digests = append(digests, part.GetDigest())
	}
	return digests
}

// Walk visits some manifests and then those that visit returns for each, nearest first and each once. It gives up as soon as it knows of
// more than limit, and is then not whole. Apply uses it, so its order is frozen.
func Walk(first []string, limit int, visit func(digest string) (next []string, err error)) (whole bool, _ error) {
	seen := map[string]bool{}
	for queue := appendNew(nil, first, seen); len(queue) > 0 && len(seen) <= limit; queue = queue[1:] {
		next, err := visit(queue[0])
		if err != nil {
			return false, err
		}
		queue = appendNew(queue, next, seen)
	}
	return len(seen) <= limit, nil
}

// appendNew appends the digests that are not in seen, and adds them there.
func appendNew(list, digests []string, seen map[string]bool) []string {
	for _, digest := range digests {
		if !seen[digest] {
			seen[digest] = true
			list = append(list, digest)
		}
	}
	return list
}

// walk is Walk without a limit. visit can return errStop.
func walk(first []string, visit func(digest string) (next []string, err error)) error {
	if _, err := Walk(first, math.MaxInt, visit); !errors.Is(err, errStop) {
		return err
	}
	return nil
}

// indexesAbove returns at most limit indexes that list a manifest, or an index that does, according to parents.
func (v view) indexesAbove(repository, digest string, limit int, parents ...bucket) ([]string, error) {
	found := []string{digest}
	seen := setOf(found)
	for i := 0; i < len(found); i++ {
		for _, b := range parents {
			indexes, _, err := v.Suffixes(b, span{Prefix: keyOf(repository, found[i], "")}, limit+1-len(found))
			if err != nil {
				return nil, err
			}
			found = appendNew(found, indexes, seen)
		}
	}
	return found[1:], nil
}

// eachPart visits a manifest and then all that it lists, directly or not, each once. A manifest is nil if neither the repository nor its
// history has it. visit can return errStop.
func (v view) eachPart(repository, top string, visit func(digest string, manifest *proto.Manifest, live bool) error) error {
	return walk([]string{top}, func(digest string) ([]string, error) {
		manifest, live, err := v.anyManifest(repository, digest)
		if err != nil {
			return nil, err
		}
		return DirectParts(manifest), visit(digest, manifest, live)
	})
}

// relatives returns a manifest with all its parts, the indexes above it, and their other parts. Only its own parts may exceed the limit.
func (v view) relatives(repository, digest string, limit int) (found []string, _ error) {
	partsErr := v.eachPart(repository, digest, func(part string, _ *proto.Manifest, _ bool) error {
		found = append(found, part)
		return nil
	})
	own, seen := len(found), setOf(found)
	indexes, err := v.indexesAbove(repository, digest, limit, bucketManifestParents, bucketDeletedParents)
	found = appendNew(found, indexes, seen)
	for i := own; i < len(found) && len(found)-own < limit && err == nil; i++ {
		var manifest *proto.Manifest
		manifest, _, err = v.anyManifest(repository, found[i])
		found = appendNew(found, DirectParts(manifest), seen)
	}
	return found[:own+min(len(found)-own, limit)], cmp.Or(partsErr, err)
}

// PartsOf returns what an index of a repository or of its history lists, also what is missing. It returns one more than limit if there
// are more. Errors: ErrManifestUnknown, ErrUnavailable.
func (s *Store) PartsOf(ctx context.Context, repository, index string, limit int) (parts []string, err error) {
	err = s.read(ctx, func(v view) error {
		return v.eachPart(repository, index, func(digest string, manifest *proto.Manifest, _ bool) error {
			switch {
			case digest == index && manifest == nil:
				return fmt.Errorf("%w: %s in repository %q", ErrManifestUnknown, index, repository)
			case len(parts) > limit:
				return errStop
			case digest != index:
				parts = append(parts, digest)
			}
			return nil
		})
	})
	return parts, err
}
