package metadata

import (
	"errors"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// These reads tell what has become of the images and tags that a change names. They answer from this node's state, which is at least
// as new as a change that it has returned.

// Belonging says what a manifest belongs to, whether it is there or in history. Of one that is gone, nothing is known.
type Belonging struct {
	// Listed says that an image index lists it.
	Listed bool
	// Subject is the image that it refers to, or empty. Manifest is then its record, without the content.
	Subject  string
	Manifest *proto.Manifest
}

// LocalBelonging returns what a manifest belongs to.
func (s *Store) LocalBelonging(repository, digest string) (b Belonging, err error) {
	err = s.machine.view(func(v view) error {
		for _, parents := range []bucket{bucketManifestParents, bucketDeletedParents} {
			if b.Listed, err = v.HasPrefix(parents, keyOf(repository, digest, "")); err != nil || b.Listed {
				return err
			}
		}
		b.Manifest, _, err = v.anyManifest(repository, digest)
		b.Subject = b.Manifest.GetSubject()
		return err
	})
	return b, err
}

// Fate is what has become of a tag, an image and their repository.
type Fate struct {
	// Current is what the tag points at, or empty.
	Current string
	// There says that the repository has the image; Restorable that it does, or that history has all of it.
	There, Restorable bool
	// RepositoryRestorable says that the repository is gone, and that history keeps images of it.
	RepositoryRestorable bool
}

// LocalFate returns what has become of a tag and an image. Each may be empty.
func (s *Store) LocalFate(repository, tag, digest string) (fate Fate, err error) {
	err = s.machine.view(func(v view) error {
		var current proto.Tag
		_, tagErr := v.Record(bucketTags, keyOf(repository, tag), &current)
		there, thereErr := v.Has(bucketManifestAges, keyOf(repository, digest))
		restorable, restorableErr := v.isRestorable(repository, digest, map[string]bool{})
		exists, existsErr := v.Has(bucketRepositories, keyOf(repository))
		kept, keptErr := v.HasPrefix(bucketDeleted, keyOf(repository, ""))
		fate = Fate{current.GetDigest(), there, restorable, !exists && kept}
		return errors.Join(tagErr, thereErr, restorableErr, existsErr, keptErr)
	})
	return fate, err
}

// LocalRestorable returns the digest of the image that a restore of a missing tag or digest would bring; empty if there is none.
func (s *Store) LocalRestorable(repository, reference string) string {
	digest, restorable := reference, false
	_ = s.machine.view(func(v view) error { // After any error, nothing is known to be restorable.
		used, err := v.scopeUsage(policy.Scope{Name: repository})
		if used.GetBytes() > 0 && !isDigest(reference) {
			_, digest, err = s.earlierDigest(v, repository, reference, time.Time{})
		}
		if err == nil {
			restorable, err = v.isRestorable(repository, digest, map[string]bool{})
		}
		return err
	})
	if !restorable {
		return ""
	}
	return digest
}

// LocalRemedy returns the command for that restore; empty if there is none.
func (s *Store) LocalRemedy(repository, reference string) string {
	switch {
	case s.checkNotCached(repository) != nil || s.LocalRestorable(repository, reference) == "":
		return ""
	case isDigest(reference):
		return "'atoll image restore " + repository + "@" + reference + "'"
	}
	return "'atoll tag restore " + repository + ":" + reference + "'"
}
