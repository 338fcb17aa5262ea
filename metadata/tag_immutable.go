package metadata

import (
	"fmt"
	"math"
	"slices"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Immutable tags are enforced in the state machine, the only place where nothing can change between looking
// at the policy, looking at the tag, and changing it.

// subjectLooks bounds the repositories in which the image of a signature is looked for.
const subjectLooks = 1000

// mayProtect reports whether an immutable tag can protect anything in a repository. From attachmentLevel on, it may be in another.
func (c *commandTx) mayProtect(repository string) bool {
	return c.policy.AnyImmutable(repository) || c.level >= attachmentLevel && c.policy.HasImmutableAround(repository) && !c.policy.Cached(repository)
}

// checkTagMoves refuses to move protected tags to another manifest. Putting a tag where it already is moves nothing, and a list of
// signatures may be replaced by one that extends it.
func (c *commandTx) checkTagMoves(repository string, tags []string, digest string) error {
	if !c.mayProtect(repository) {
		return nil
	}
	for _, tag := range tags {
		var current proto.Tag
		found, err := c.Record(bucketTags, keyOf(repository, tag), &current)
		if err != nil {
			return err
		}
		if !found || current.GetDigest() == digest {
			continue
		}
		extended, err := c.extendsList(repository, tag, current.GetDigest())
		if err == nil && !extended {
			err = c.checkTagDeletable(repository, tag, current.GetDigest())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// extendsList reports whether the command adds to the signatures that a tag lists now.
func (c *commandTx) extendsList(repository, tag, current string) (bool, error) {
	if !slices.Contains(c.command.GetPutManifest().GetExtends(), current) {
		return false, nil
	}
	subject, err := c.tagSubject(repository, tag, current)
	return subject != "" && slices.Contains(attachment.Tags(subject), tag), err
}

// checkTagDeletable refuses to take a tag from its manifest if it is immutable, or attached to an immutable image.
func (c *commandTx) checkTagDeletable(repository, tag, digest string) error {
	if c.policy.Immutable(repository, tag) {
		return refuseImmutable(repository, tag)
	}
	if c.level < attachmentLevel {
		return nil
	}
	if !c.mayProtect(repository) {
		return nil
	}
	images, err := c.imagesOfTag(manifestIn{repository: repository, digest: digest}, tag)
	if err != nil {
		return err
	}
	return c.checkOwners(images, map[manifestIn]bool{})
}

// checkDeletable refuses to delete a manifest, or its tags one by one, if an immutable tag points at it or at an image
// index that lists it, or at an image that it is attached to: an immutable image keeps all its parts. It checks all of the manifest's tags, even if the
// command deletes only some: if a deletion takes several commands, the first must be refused if a later one would be.
func (c *commandTx) checkDeletable(repository, digest string) error {
	if !c.mayProtect(repository) {
		return nil
	}
	return c.checkOwners([]manifestIn{{repository: repository, digest: digest}}, map[manifestIn]bool{})
}

// manifestIn names a manifest of a repository.
type manifestIn struct {
	repository, digest string
	// foreign is set in a project that the command is not about. That project's rules don't bind others, and refusals don't name
	// what it has.
	foreign bool
}

// rulesFor returns the rules that make the tags of a manifest immutable.
func (c *commandTx) rulesFor(m manifestIn) *policy.Compiled {
	if m.foreign {
		return c.policy.WithProjects(policy.Projects{})
	}
	return c.policy
}

// checkOwners refuses if one of some manifests, or of their owners, has an immutable tag. It leaves out those in seen, and adds those
// that it has checked.
func (c *commandTx) checkOwners(queue []manifestIn, seen map[manifestIn]bool) error {
	for ; len(queue) > 0; queue = queue[1:] {
		m := queue[0]
		if seen[m] {
			continue
		}
		seen[m] = true
		tags, _, err := c.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(m.repository, m.digest, "")}, math.MaxInt)
		if err != nil {
			return err
		}
		rules := c.rulesFor(m)
		switch i := slices.IndexFunc(tags, func(tag string) bool { return rules.Immutable(m.repository, tag) }); {
		case i >= 0 && m.foreign:
			return &refusal{&proto.Result{Refusal: proto.Refusal_REFUSAL_TAG_IMMUTABLE, Detail: "it is attached to an immutable image in another project"}}
		case i >= 0:
			return refuseImmutable(m.repository, tags[i])
		}
		owners, err := c.ownersOf(m, tags)
		if err != nil {
			return err
		}
		for _, owner := range owners {
			owner.foreign = owner.foreign || m.foreign
			queue = append(queue, owner)
		}
	}
	return nil
}

// ownersOf returns the indexes that list a manifest with these tags and, from attachmentLevel on, the images that it is attached to.
func (c *commandTx) ownersOf(m manifestIn, tags []string) (owners []manifestIn, err error) {
	indexes, _, err := c.Suffixes(bucketManifestParents, span{Prefix: keyOf(m.repository, m.digest, "")}, math.MaxInt)
	for _, index := range indexes {
		owners = append(owners, manifestIn{repository: m.repository, digest: index})
	}
	if err != nil || c.level < attachmentLevel {
		return owners, err
	}
	var manifest proto.Manifest
	if _, err := c.Record(bucketManifests, keyOf(m.repository, m.digest), &manifest); err != nil {
		return nil, err
	}
	images, err := c.imagesOf(m.repository, manifest.GetSubject(), bucketManifestAges, m.digest)
	if err != nil {
		return nil, err
	}
	owners = append(owners, images...)
	for _, tag := range tags {
		if images, err = c.imagesOfTag(m, tag); err != nil {
			return nil, err
		}
		owners = append(owners, images...)
	}
	return owners, nil
}

// imagesOfTag returns the images that a tag of this manifest is attached to.
func (c *commandTx) imagesOfTag(m manifestIn, tag string) ([]manifestIn, error) {
	subject, err := c.tagSubject(m.repository, tag, m.digest)
	if err != nil {
		return nil, err
	}
	return c.imagesOf(m.repository, subject, bucketTags, tag)
}

// imagesOf returns the images that depend on an attachment, which has this name in a bucket. That is the subject in the attachment's
// repository. If it is not there, it is the subject in all repositories with immutable tags that have no copy of the attachment.
func (c *commandTx) imagesOf(repository, subject string, b bucket, name string) (images []manifestIn, err error) {
	if subject == "" {
		return nil, nil
	}
	here, _, err := c.Suffixes(bucketManifestAges, span{Prefix: keyOf(repository, subject)}, 1)
	if err != nil {
		return nil, err
	} else if len(here) > 0 {
		return []manifestIn{{repository: repository, digest: subject + here[0]}}, nil
	}
	elsewhere, _, err := c.Suffixes(bucketRepositoriesByManifest, span{Prefix: []byte(subject)}, subjectLooks)
	if err != nil {
		return nil, err
	}
	for _, rest := range elsewhere {
		digest, other := splitRepositoryKey(subject + rest)
		project := c.policy.Project(other)
		image := manifestIn{other, digest, project != nil && project != c.policy.Project(repository)}
		if !c.rulesFor(image).AnyImmutable(other) {
			continue
		}
		if copied, err := c.Has(b, keyOf(other, name)); err != nil {
			return nil, err
		} else if !copied {
			images = append(images, image)
		}
	}
	return images, nil
}

// checkUnlinkable refuses to unlink a blob that is part of an immutable image. It checks each manifest once, however
// many paths lead there, since all other commands wait meanwhile.
func (c *commandTx) checkUnlinkable(repository, digest string) error {
	if !c.mayProtect(repository) {
		return nil
	}
	seen := map[manifestIn]bool{}
	return c.Scan(bucketBlobReferences, span{Prefix: keyOf(repository, digest, "")}, func(manifest, _ []byte) error {
		return c.checkOwners([]manifestIn{{repository: repository, digest: string(manifest)}}, seen)
	})
}

func refuseImmutable(repository, tag string) error {
	return &refusal{&proto.Result{
		Refusal: proto.Refusal_REFUSAL_TAG_IMMUTABLE,
		Detail:  fmt.Sprintf("tag %q in repository %q", tag, repository),
		Tag:     tag,
	}}
}

// TagImmutableError is an ErrTagImmutable with the tag: of several tags to move, of those that point at the manifest
// to delete, or of the image that a signature is attached to.
type TagImmutableError struct {
	// Tag is the immutable tag; empty if it is in another project.
	Tag string
}

func (e *TagImmutableError) Error() string {
	if e.Tag == "" {
		return fmt.Sprintf("%v: this is attached to an immutable image in another project", ErrTagImmutable)
	}
	return fmt.Sprintf("%v: %q", ErrTagImmutable, e.Tag)
}

// Is makes the error match ErrTagImmutable.
func (e *TagImmutableError) Is(target error) bool { return target == ErrTagImmutable }
