package metadata

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file walks from an index down to its parts, and from a part up to its indexes.

// indexesAbove returns at most limit indexes that list a manifest, or an index that does, according to parents.
func (v view) indexesAbove(repository, digest string, limit int, parents ...bucket) ([]string, error) {
	found := []string{digest}
	for i := 0; i < len(found); i++ {
		for _, b := range parents {
			indexes, _, err := v.Suffixes(b, span{Prefix: keyOf(repository, found[i], "")}, limit+1-len(found))
			if err != nil {
				return nil, err
			}
			found = append(found, slices.DeleteFunc(indexes, func(index string) bool { return slices.Contains(found, index) })...)
		}
	}
	return found[1:], nil
}

// eachPart visits a manifest and then all that it lists, directly or not, each once. A manifest is nil if neither the repository nor its
// history has it. visit can return errStop.
func (v view) eachPart(repository, top string, visit func(digest string, manifest *proto.Manifest, live bool) error) error {
	seen := map[string]bool{}
	for queue := []string{top}; len(queue) > 0; queue = queue[1:] {
		if seen[queue[0]] {
			continue
		}
		seen[queue[0]] = true
		manifest, live, err := v.anyManifest(repository, queue[0])
		if err == nil {
			err = visit(queue[0], manifest, live)
		}
		if errors.Is(err, errStop) {
			return nil
		} else if err != nil {
			return err
		}
		queue = append(queue, partsOf(manifest)...)
	}
	return nil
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
