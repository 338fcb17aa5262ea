package metadata

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/family"
	"github.com/atollregistry/atoll/proto"
)

// This file reads images with all that belongs to them, from a repository and its history. Packages family and attachment have the rules.

// familyLevel is the level from which members go to history with their image, and history keeps what a live index lists.
const familyLevel = 7

// members are what directly belongs to one manifest.
type members struct {
	parts, attached []string
	// signatureTags are the tags that are attached to it.
	signatureTags []*proto.Target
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
			found.signatureTags = append(found.signatureTags, tag)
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

// storedManifest is a manifest of the repository or of its history.
type storedManifest struct {
	family.Manifest
	record   *proto.Manifest
	activity *proto.Activity
	isLive   bool
	// allTags has those that attach it to another image too.
	allTags []string
}

// member is a manifest of some images, with its place in them.
type member struct {
	*storedManifest
	family.Membership
	members
	// jobs are the indexes that it has merged.
	jobs []string
	// formerSignatureTags were attached to it, and have moved or gone.
	formerSignatureTags []string
}

// below returns the manifests that belong to it.
func (m *member) below() []string { return slices.Concat(m.parts, m.attached, m.jobs) }

// familyReader reads images in one transaction, and each record once. It is a family.Repository.
type familyReader struct {
	view
	store      *Store
	repository string
	trailTags  map[string][]family.FormerTag
	// signedBy has the manifests that each signature's tag on the trail has pointed at.
	signedBy  map[string][]string
	manifests map[string]*storedManifest
	indexes   map[string][]string
	// members has all that gather has found, and order their digests.
	members map[string]*member
	order   []string
}

func (s *Store) newFamilyReader(v view, repository string) (*familyReader, error) {
	trailTags, err := s.trailTags(v, repository)
	r := &familyReader{
		view: v, store: s, repository: repository, trailTags: trailTags, signedBy: map[string][]string{},
		manifests: map[string]*storedManifest{}, indexes: map[string][]string{}, members: map[string]*member{},
	}
	for digest, tags := range trailTags {
		for _, tag := range tags {
			if attachment.NamedAfter(tag.Name) != "" {
				r.signedBy[tag.Name] = append(r.signedBy[tag.Name], digest)
			}
		}
	}
	return r, err
}

// Manifest implements family.Repository.
func (r *familyReader) Manifest(digest string) (*family.Manifest, error) {
	stored, err := r.stored(digest)
	if stored == nil {
		return nil, err
	}
	return &stored.Manifest, nil
}

// Indexes implements family.Repository.
func (r *familyReader) Indexes(digest string) (indexes []string, err error) {
	indexes, isKnown := r.indexes[digest]
	if !isKnown {
		indexes, err = r.digestsIn(r.repository, digest, bucketManifestParents, bucketDeletedParents)
		r.indexes[digest] = indexes
	}
	return indexes, err
}

// stored returns nil for a manifest that is gone.
func (r *familyReader) stored(digest string) (*storedManifest, error) {
	if stored, isKnown := r.manifests[digest]; isKnown {
		return stored, nil
	}
	record, isLive, err := r.anyManifest(r.repository, digest)
	if err != nil || record == nil {
		return nil, err
	}
	activity, activityErr := r.activity(r.repository, digest)
	tags, tagsErr := r.digestsIn(r.repository, digest, bucketTagsByManifest)
	platforms, platformsErr := r.statedPlatforms(r.repository, record)
	err = errors.Join(activityErr, tagsErr, platformsErr)
	isAttached := func(tag string) bool {
		subject, subjectErr := r.tagSubject(r.repository, tag, digest)
		err = errors.Join(err, subjectErr)
		return subject != ""
	}
	stored := &storedManifest{record: record, activity: activity, isLive: isLive, allTags: tags}
	stored.Manifest = family.Manifest{
		Digest: digest, Pushed: time.UnixMilli(record.GetCreatedUnixMs()), Parts: DirectParts(record), Platforms: platforms,
		Tags:       slices.DeleteFunc(slices.Clone(tags), isAttached),
		FormerTags: slices.DeleteFunc(formerTagsOf(activity, r.trailTags[digest]), func(tag family.FormerTag) bool { return isAttached(tag.Name) }),
		Downloaded: activity.GetDownloaded(),
	}
	if err != nil {
		return nil, err
	}
	r.manifests[digest] = stored
	return stored, nil
}

// member returns a manifest with its place, and nil if it is gone.
func (r *familyReader) member(digest string) (*member, error) {
	if known := r.members[digest]; known != nil {
		return known, nil
	}
	stored, err := r.stored(digest)
	if err != nil || stored == nil {
		return nil, err
	}
	membership, err := family.MembershipOf(r, &stored.Manifest)
	if err != nil {
		return nil, err
	}
	r.members[digest] = &member{storedManifest: stored, Membership: membership}
	return r.members[digest], nil
}

// gather reads some images with all that is below them, also what is a release of its own. It is called once.
func (r *familyReader) gather(images []string) error {
	return walk(images, func(digest string) ([]string, error) {
		m, err := r.member(digest)
		if err != nil || m == nil {
			return nil, err
		}
		direct, err := r.membersOf(r.repository, digest)
		if err != nil {
			return nil, err
		}
		m.members = *direct
		r.order = append(r.order, digest)
		if r.store.isRescue() {
			return m.below(), nil
		}
		err = errors.Join(r.addJobs(m), r.addFormerSignatures(m))
		return m.below(), err
	})
}

// isRescue reports whether the store repeats another site's removals. It does so one by one, and must not take what this site has added.
func (s *Store) isRescue() bool { return s.origin.unchanged != nil }

// addJobs looks among the other indexes that list a part of an index.
func (r *familyReader) addJobs(index *member) error {
	for _, part := range index.parts {
		others, err := r.Indexes(part)
		if err != nil {
			return err
		}
		for _, digest := range others {
			other, err := r.member(digest)
			if err != nil {
				return err
			}
			if other != nil && slices.Contains(other.MergedBy, index.Digest) && !slices.Contains(index.jobs, digest) {
				index.jobs = append(index.jobs, digest)
			}
		}
	}
	return nil
}

// addFormerSignatures adds what the signature tags of a manifest have pointed at before they moved or went.
func (r *familyReader) addFormerSignatures(m *member) error {
	for _, tag := range attachment.Tags(m.Digest) {
		for _, signature := range slices.Sorted(slices.Values(r.signedBy[tag])) {
			subject, err := r.tagSubject(r.repository, tag, signature)
			if err != nil {
				return err
			}
			if subject != "" {
				m.attached = append(m.attached, signature)
				m.formerSignatureTags = append(m.formerSignatureTags, tag)
			}
		}
	}
	return nil
}
