package metadata

import (
	"context"
	"regexp"
	"strings"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// attachmentLevel is the level from which Apply tells signature tags from others by their content, keeps signatures whose image
// is in another repository, and lets an immutable tag protect what is attached to its image.
const attachmentLevel = 3

// isDigest tells digests from tags, which have no colon.
func isDigest(reference string) bool { return strings.Contains(reference, ":") }

// tagSubject returns the digest that a tag is attached to, if it points at this manifest of the repository or of its history.
// The digest has the form of attachment.NamedAfter, and is empty if the tag names an image of its own.
func (v view) tagSubject(repository, tag, digest string) (string, error) {
	if attachment.NamedAfter(tag) == "" {
		return "", nil
	}
	find := func(digest string) (*proto.Manifest, error) {
		manifest, _, err := v.anyManifest(repository, digest)
		return manifest, err
	}
	manifest, err := find(digest)
	if err != nil || manifest == nil {
		return "", err
	}
	return attachment.Subject(tag, manifest, find)
}

// signedImage returns the whole digest of the image that a tag is attached to; empty unless the repository has that image.
func (v view) signedImage(repository, tag, digest string) (string, error) {
	subject, err := v.tagSubject(repository, tag, digest)
	if err != nil || subject == "" {
		return "", err
	}
	rests, _, err := v.Suffixes(bucketManifestAges, span{Prefix: keyOf(repository, subject)}, 1)
	if len(rests) == 0 {
		return "", err
	}
	return subject + rests[0], err
}

var level2SignatureTag = regexp.MustCompile(`^sha256-([0-9a-f]{64})(\.|$)`)

// signsImage reports whether a tag is attached to an image that the repository has. Below attachmentLevel its name decides.
func (v view) signsImage(repository, tag, digest string) (bool, error) {
	level, err := v.Level()
	if err != nil {
		return false, err
	}
	if level >= attachmentLevel {
		image, err := v.signedImage(repository, tag, digest)
		return image != "", err
	}
	match := level2SignatureTag.FindStringSubmatch(tag)
	if match == nil || "sha256:"+match[1] == digest {
		return false, nil
	}
	return v.Has(bucketManifestAges, keyOf(repository, "sha256:"+match[1]))
}

// hasSubject reports whether the manifest's subject is in its repository.
func (v view) hasSubject(repository string, manifest *proto.Manifest) (bool, error) {
	if manifest.GetSubject() == "" {
		return false, nil
	}
	return v.Has(bucketManifests, keyOf(repository, manifest.GetSubject()))
}

// isKeptBySubject is hasSubject, but from attachmentLevel on the subject may be in any repository.
func (v view) isKeptBySubject(repository string, manifest *proto.Manifest) (bool, error) {
	if here, err := v.hasSubject(repository, manifest); err != nil || here || manifest.GetSubject() == "" {
		return here, err
	}
	if level, err := v.Level(); err != nil || level < attachmentLevel {
		return false, err
	}
	return v.isAnywhere(manifest.GetSubject())
}

// isAnywhere reports whether any repository has a manifest whose digest begins so. After an upgrade it says yes until all
// manifests are indexed.
func (v view) isAnywhere(digest string) (bool, error) {
	if pending, err := v.Has(bucketCluster, []byte(keyManifestDigests)); err != nil || pending {
		return pending, err
	}
	return v.HasPrefix(bucketRepositoriesByManifest, []byte(digest))
}

// noteExtended names in a push the lists of signatures that it adds to, since Apply does not parse content. This node's state
// may be behind, so it asks for a read index. Lists that are stored as blobs have no content here: the caller compares those.
func (s *Store) noteExtended(ctx context.Context, put *proto.PutManifest) error {
	if !s.LocalPolicy().HasImmutableAround(put.GetRepository()) {
		put.Extends = nil
		return nil
	}
	for _, tag := range put.GetTags() {
		if attachment.NamedAfter(tag) == "" {
			continue
		}
		current, err := s.TaggedManifests(ctx, put.GetRepository(), tag)
		if err != nil {
			return err
		}
		if attachment.Extends(put.GetManifest().GetContent(), current[tag].GetContent()) {
			put.Extends = append(put.Extends, current[tag].GetDigest())
		}
	}
	return nil
}

// AttachedManifests is TaggedManifests without the tags that name an image of their own.
func (s *Store) AttachedManifests(ctx context.Context, repository string, tags ...string) (map[string]*proto.Manifest, error) {
	manifests, err := s.TaggedManifests(ctx, repository, tags...)
	if err != nil || len(manifests) == 0 {
		return manifests, err
	}
	return manifests, s.machine.view(func(v view) error {
		for tag, manifest := range manifests {
			if subject, err := v.tagSubject(repository, tag, manifest.GetDigest()); err != nil {
				return err
			} else if subject == "" {
				delete(manifests, tag)
			}
		}
		return nil
	})
}
