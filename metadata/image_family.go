package metadata

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// This file says what belongs to an image. DESIGN.md has the rules.

// familyLevel is the level from which members go to history with their image, and history keeps what a live index lists.
const familyLevel = 7

// family is an image with its members, as far as the repository or its history has them.
type family struct {
	repository string
	// digests has the image first, and then its members.
	digests []string
	// isNamed says that a deletion names the image itself, so that no index in history keeps it.
	isNamed bool
	// members has for each of those what directly belongs to it.
	members map[string]*members
	// isPart has what the image lists, directly or not. What its attachments list is no part.
	isPart map[string]bool
	// helpers are the untagged indexes that list only parts of the image, as the jobs of a matrix build leave them.
	helpers []string
	// formerTags are those of the whole repository, if the image has parts. An index that has had one is a release, and no helper.
	formerTags          map[string][]string
	formerSignatureTags []string
}

// members are what directly belongs to one manifest.
type members struct {
	parts, attached []string
	// tags are those of its signatures and, if it is a part, its own.
	tags []*proto.Target
}

// membersOf returns nil for a manifest that neither the repository nor its history has. Apply uses it, so its answers may change only
// with the level.
func (v view) membersOf(repository, digest string) (*members, error) {
	manifest, _, err := v.anyManifest(repository, digest)
	if err != nil || manifest == nil {
		return nil, err
	}
	found := &members{parts: partsOf(manifest)}
	if found.attached, err = v.digestsIn(repository, digest, bucketReferrers, bucketDeletedReferrers); err != nil {
		return nil, err
	}
	for _, name := range attachment.Tags(digest) {
		tag, err := v.tagTarget(repository, name)
		if err != nil {
			return nil, err
		}
		subject, err := v.tagSubject(repository, name, tag.GetDigest())
		if err != nil {
			return nil, err
		}
		if subject != "" {
			found.tags = append(found.tags, tag)
			found.attached = append(found.attached, tag.GetDigest())
		}
	}
	return found, nil
}

func (m *members) manifests() []string { return slices.Concat(m.parts, m.attached) }

// digestsIn returns all that some indexes have under a manifest.
func (v view) digestsIn(repository, digest string, buckets ...bucket) (all []string, _ error) {
	for _, b := range buckets {
		some, _, err := v.Suffixes(b, span{Prefix: keyOf(repository, digest, "")}, math.MaxInt)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

func (v view) tagTarget(repository, name string) (*proto.Target, error) {
	tag, err := findRecord[*proto.Tag](v, bucketTags, keyOf(repository, name))
	return &proto.Target{Tag: name, Digest: tag.GetDigest(), PushedUnixMs: tag.GetUpdatedUnixMs()}, err
}

// familyOf returns an image with its parts and attachments, the tags of its parts, and its helpers. It has no digests if the image is gone.
func (s *Store) familyOf(v view, repository, digest string) (*family, error) {
	f := &family{repository: repository, members: map[string]*members{}, isPart: map[string]bool{}}
	err := v.eachPart(repository, digest, func(part string, _ *proto.Manifest, _ bool) error {
		if part != digest {
			f.isPart[part] = true
		}
		return nil
	})
	if err == nil {
		err = f.add(v, digest)
	}
	if err != nil || s.origin.unchanged != nil { // A rescue repeats each removal by itself, and must not take what this site has added.
		return f, err
	}
	for _, member := range slices.Clone(f.digests[:min(len(f.digests), 1+maxParts)]) {
		if err := s.addFormerSignatures(v, f, member); err != nil {
			return nil, err
		}
	}
	if len(f.isPart) == 0 {
		return f, nil
	}
	if f.formerTags, err = s.formerTags(v, repository); err != nil {
		return nil, err
	}
	for _, part := range slices.Clone(f.digests) {
		if !f.isPart[part] {
			continue
		}
		if err := f.addTagsOf(v, part); err != nil {
			return nil, err
		}
		indexes, err := v.digestsIn(repository, part, bucketManifestParents, bucketDeletedParents)
		if err != nil {
			return nil, err
		}
		for _, index := range indexes {
			if f.members[index] != nil || len(f.formerTags[index]) > 0 {
				continue
			}
			if err := f.addIfHelper(v, index, s.cfg.Now()); err != nil {
				return nil, err
			}
		}
	}
	return f, nil
}

// add adds a manifest with all that is below it.
func (f *family) add(v view, top string) error {
	for queue := []string{top}; len(queue) > 0; queue = queue[1:] {
		if f.members[queue[0]] != nil {
			continue
		}
		found, err := v.membersOf(f.repository, queue[0])
		if err != nil {
			return err
		}
		if found == nil {
			continue
		}
		f.digests = append(f.digests, queue[0])
		f.members[queue[0]] = found
		queue = append(queue, found.manifests()...)
	}
	return nil
}

// addFormerSignatures adds what the signature tags of a manifest have pointed at before they moved or went.
func (s *Store) addFormerSignatures(v view, f *family, digest string) error {
	for _, tag := range attachment.Tags(digest) {
		changes, err := s.tagChanges(v, f.repository, tag, lastPlace, maxParts)
		for i := 0; i < len(changes) && err == nil; i++ {
			signature := changes[i].GetOldDigest()
			var subject string
			if subject, err = v.tagSubject(f.repository, tag, signature); err == nil && subject != "" {
				f.members[digest].attached = append(f.members[digest].attached, signature)
				f.formerSignatureTags = append(f.formerSignatureTags, tag)
				err = f.add(v, signature)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addTagsOf leaves out the tags of a nested index, which is a release of its own, and those that were set after the image was deleted.
func (f *family) addTagsOf(v view, part string) error {
	deleted, deletedErr := v.deleted(f.repository, f.digests[0])
	names, err := v.digestsIn(f.repository, part, bucketTagsByManifest)
	if err := errors.Join(deletedErr, err); err != nil || len(f.members[part].parts) > 0 {
		return err
	}
	for _, name := range names {
		tag, err := v.tagTarget(f.repository, name)
		if err != nil {
			return err
		}
		if deleted == nil || tag.GetPushedUnixMs() <= deleted.GetSinceUnixMs() {
			f.members[part].tags = append(f.members[part].tags, tag)
		}
	}
	return nil
}

// addIfHelper leaves out an index that runs, and one that was pushed after the image and within the last hour: it may be of the next build.
func (f *family) addIfHelper(v view, digest string, now time.Time) error {
	index, _, err := v.anyManifest(f.repository, digest)
	if err != nil || slices.ContainsFunc(partsOf(index), func(part string) bool { return !f.isPart[part] }) {
		return err
	}
	image, _, imageErr := v.anyManifest(f.repository, f.digests[0])
	activity, activityErr := v.activity(f.repository, digest)
	runs, runsErr := v.isReported(f.repository, digest)
	pushed := max(index.GetCreatedUnixMs(), activity.GetConfirmedUnixMs())
	isNew := pushed > max(image.GetCreatedUnixMs(), now.Add(-confirmedFor).UnixMilli())
	if err := errors.Join(imageErr, activityErr, runsErr); err != nil || isNew || runs {
		return err
	}
	if tagged, err := v.HasPrefix(bucketTagsByManifest, keyOf(f.repository, digest, "")); err != nil || tagged {
		return err
	}
	f.helpers = append(f.helpers, digest)
	return f.add(v, digest)
}

func (f *family) hasTag(name string) bool {
	return slices.ContainsFunc(f.digests, func(digest string) bool {
		return slices.ContainsFunc(f.members[digest].tags, func(tag *proto.Target) bool { return tag.GetTag() == name })
	})
}

// whyNeeded says what else than the family needs one of its manifests, or returns an empty string. An index counts if one of parents has it.
func (s *Store) whyNeeded(v view, f *family, digest string, parents ...bucket) (string, error) {
	if f.isNamed && digest == f.digests[0] {
		parents = []bucket{bucketManifestParents}
	}
	indexes, err := v.digestsIn(f.repository, digest, parents...)
	if err != nil {
		return "", err
	}
	if at := slices.IndexFunc(indexes, func(index string) bool { return f.members[index] == nil }); at >= 0 {
		return fmt.Sprintf("the image %s@%s has it too", f.repository, indexes[at]), nil
	}
	tags, err := v.digestsIn(f.repository, digest, bucketTagsByManifest)
	if err != nil {
		return "", err
	}
	for _, tag := range tags {
		if s.LocalPolicy().Immutable(f.repository, tag) {
			return "its tag " + tag + " is immutable", nil
		}
		if !f.hasTag(tag) {
			return "it has the tag " + tag, nil
		}
	}
	activity, err := v.activity(f.repository, digest)
	if f.isPart[digest] && s.cfg.Now().Sub(timeOf(activity.GetConfirmedUnixMs())) < confirmedFor {
		return "a push of the last hour may need it: delete it by its digest if none does", err
	}
	return "", err
}

// unneeded returns the tags and manifests of a family that nothing else needs. A helper stays if all its parts do.
func (s *Store) unneeded(v view, f *family, parents ...bucket) (targets []*proto.Target, _ error) {
	stays := map[string]bool{}
	keep := func(digests ...string) {
		for ; len(digests) > 0; digests = digests[1:] {
			if own := f.members[digests[0]]; own != nil && !stays[digests[0]] {
				stays[digests[0]] = true
				digests = append(digests, own.manifests()...)
			}
		}
	}
	for _, digest := range f.digests {
		why, err := s.whyNeeded(v, f, digest, parents...)
		if err != nil {
			return nil, err
		}
		if why != "" {
			keep(digest)
		}
	}
	for _, helper := range f.helpers {
		if !slices.ContainsFunc(f.members[helper].parts, func(part string) bool { return !stays[part] }) {
			keep(helper)
		}
	}
	for _, digest := range f.digests {
		if !stays[digest] {
			targets = append(targets, &proto.Target{Digest: digest})
			targets = append(targets, f.members[digest].tags...)
		}
	}
	return targets, nil
}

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
