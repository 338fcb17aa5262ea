package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/recovery/verify"
	atoll "github.com/atollregistry/atoll/proto"
)

// partsFirst returns a function that visits an image after its parts, and none twice over all its calls. read returns nil for an image
// that is left out.
func partsFirst[Image any](read func(digest string) (*Image, error), partsOf func(*Image) []string, visit func(*Image) error) (walk func(digest string) error) {
	done := map[string]bool{}
	walk = func(digest string) error {
		if done[digest] {
			return nil
		}
		done[digest] = true
		image, err := read(digest)
		if err != nil || image == nil {
			return err
		}
		for _, part := range partsOf(image) {
			if err := walk(part); err != nil {
				return err
			}
		}
		return visit(image)
	}
	return walk
}

// eachManifest calls visit for a repository's manifests, the children of an image index before it.
func eachManifest(ctx context.Context, store *metadata.Store, repository string, visit func(*atoll.Manifest) error) error {
	read := func(digest string) (*atoll.Manifest, error) {
		manifest, err := store.Manifest(ctx, repository, digest)
		if errors.Is(err, metadata.ErrManifestUnknown) {
			return nil, nil // an image index may list missing manifests
		}
		return manifest, err
	}
	page := func(after string) ([]string, bool, error) { return store.Manifests(ctx, repository, after, listPage) }
	return verify.EachPage(page, partsFirst(read, metadata.DirectParts, visit))
}

// eachTag calls visit for the tags of a repository.
func eachTag(ctx context.Context, store *metadata.Store, repository string, visit func(tag string, manifest *atoll.Manifest) error) error {
	tags := func(after string) ([]string, bool, error) { return store.Tags(ctx, repository, after, listPage) }
	return verify.EachPage(tags, func(tag string) error {
		manifest, err := store.ManifestByTag(ctx, repository, tag)
		if err != nil {
			return err
		}
		return visit(tag, manifest)
	})
}

// losses has the digests of a repository's manifests that don't come back whole. A cluster accepts an image index without some of its
// images, so only this tells that the index and its tags are incomplete.
type losses map[string]bool

// add takes the result for a manifest or its tag, and returns why it is not whole.
func (l losses) add(manifest *atoll.Manifest, err error) error {
	if err == nil {
		err = l.within(manifest)
	}
	if err != nil && !errors.Is(err, errDeletedSince) {
		l[manifest.GetDigest()] = true
	}
	return err
}

// within names a lost image of an image index.
func (l losses) within(index *atoll.Manifest) error {
	for _, child := range index.GetManifests() {
		if l[child.GetDigest()] {
			return fmt.Errorf("the index lacks its image %s", child.GetDigest())
		}
	}
	return nil
}
