package metadata

import (
	"errors"
	"math"
	"slices"
	"strings"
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
	// names are the present and former tags of an image that has parts.
	names []string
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
	found := &members{parts: DirectParts(manifest)}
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
	tag, err := v.findRecord[*proto.Tag](bucketTags, keyOf(repository, name))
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
	if f.names, err = v.digestsIn(repository, digest, bucketTagsByManifest); err != nil {
		return nil, err
	}
	f.names = append(f.names, f.formerTags[digest]...)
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
	return walk([]string{top}, func(digest string) ([]string, error) {
		if f.members[digest] != nil {
			return nil, nil
		}
		found, err := v.membersOf(f.repository, digest)
		if err != nil || found == nil {
			return nil, err
		}
		f.digests = append(f.digests, digest)
		f.members[digest] = found
		return found.manifests(), nil
	})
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

// isNamedAfterImage reports whether a tag is one of the image's with a prefix or a suffix, as 1-amd64 is of 1. Any other tag of a
// platform, like stable, is a release of its own.
func (f *family) isNamedAfterImage(tag string) bool {
	tag = strings.ReplaceAll(tag, "_", "-")
	return slices.ContainsFunc(f.names, func(name string) bool {
		name = strings.ReplaceAll(name, "_", "-")
		return strings.HasPrefix(tag, name+"-") || strings.HasSuffix(tag, "-"+name)
	})
}

// addTagsOf leaves out the tags of a nested index, which is a release of its own.
func (f *family) addTagsOf(v view, part string) error {
	names, err := v.digestsIn(f.repository, part, bucketTagsByManifest)
	if err != nil || len(f.members[part].parts) > 0 {
		return err
	}
	for _, name := range names {
		tag, err := v.tagTarget(f.repository, name)
		if err != nil {
			return err
		}
		if f.isNamedAfterImage(name) {
			f.members[part].tags = append(f.members[part].tags, tag)
		}
	}
	return nil
}

// addIfHelper leaves out an index that runs, and one that was pushed after the image and within the last hour: it may be of the next build.
func (f *family) addIfHelper(v view, digest string, now time.Time) error {
	index, _, err := v.anyManifest(f.repository, digest)
	if err != nil || slices.ContainsFunc(DirectParts(index), func(part string) bool { return !f.isPart[part] }) {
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
