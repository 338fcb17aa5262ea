package metadata

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// An index is torn if a part was deleted after the index had arrived. One that never came is only "not here". A torn index is
// broken only if somebody relies on it: it has a tag, or runs. A list of signatures and the index of a build's job are no such images.

var (
	// bucketListedDeleted has repository 0 digest for the manifests in history that a live index lists.
	bucketListedDeleted = declareRawBucket("listed-deleted", familyLevel, leftOut(ofIndexes))
	// keyListedDeleted says how far its backfill has come.
	keyListedDeleted = declareRawKey("listed-deleted", familyLevel, leftOut(ofIndexes))
)

// isKeptForIndex reports whether history has to keep a manifest, since a live index lists it.
func (v view) isKeptForIndex(repository, digest string) (bool, error) {
	if level, err := v.Level(); err != nil || level < familyLevel {
		return false, err
	}
	return v.HasPrefix(bucketManifestParents, keyOf(repository, digest, ""))
}

// recheckDeletedPart follows the arrival or the removal of an index. A part gets a new time in history when its last index goes, so that
// it lasts as long as that. A standby and a restore copy that time.
func (c *commandTx) recheckDeletedPart(repository, digest string) error {
	if c.level < familyLevel {
		return nil
	}
	wasKept, wasErr := c.Has(bucketListedDeleted, keyOf(repository, digest))
	isKept, isErr := c.isKeptForIndex(repository, digest)
	if err := errors.Join(wasErr, isErr); err != nil {
		return err
	}
	if wasKept && !isKept && !c.command.GetFromBackup() && isPrimary(c.site) {
		return c.redateDeleted(repository, digest)
	}
	deleted, err := c.deleted(repository, digest)
	if err != nil || deleted == nil {
		return err
	}
	return c.orderDeleted(repository, deleted, true)
}

// hasLost reports whether history has a part that was deleted under an index. A cache fetches such a part again.
func (s *Store) hasLost(v view, repository string, index *proto.Manifest, part string) (bool, error) {
	if s.LocalPolicy().Cached(repository) {
		return false, nil
	}
	deleted, err := v.deleted(repository, part)
	return deleted != nil && deleted.GetSinceUnixMs() >= index.GetCreatedUnixMs(), err
}

// announceTorn records an event for the indexes that list a manifest which a client has deleted.
func (c *commandTx) announceTorn(repository, part string) error {
	if c.level < familyLevel || c.command.GetFromBackup() || c.policy.Cached(repository) {
		return nil
	}
	indexes, _, err := c.Suffixes(bucketManifestParents, span{Prefix: keyOf(repository, part, "")}, maxAnnounced)
	for _, index := range indexes {
		if c.level >= releasesLevel {
			isReliedOn, reliedErr := c.isReliedOn(repository, index)
			if err = errors.Join(err, reliedErr); !isReliedOn {
				continue
			}
		}
		tags, tagsErr := c.tagsOf(repository, index, maxBrokenTags)
		err = errors.Join(err, tagsErr, c.announceBroken(BrokenImage{repository, index, tags}, part, nil))
	}
	return err
}

// isReliedOn reports whether an index, or one above it, runs or has a tag that names an image. Apply uses it from releasesLevel on.
func (v view) isReliedOn(repository, index string) (bool, error) {
	above, err := v.indexesAbove(repository, index, maxRelatives, bucketManifestParents)
	if err != nil {
		return false, err
	}
	for _, digest := range append(above, index) {
		if runs, err := v.isReported(repository, digest); err != nil || runs {
			return runs, err
		}
		tags, _, err := v.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(repository, digest, "")}, maxBrokenTags)
		if err != nil {
			return false, err
		}
		for _, tag := range tags {
			if subject, err := v.tagSubject(repository, tag, digest); err != nil || subject == "" {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// lostParts returns the parts that an index lacks, and those of them that were deleted under it or while it was pushed. The trail also
// knows of those that history has not kept.
func (s *Store) lostParts(v view, repository string, index *proto.Manifest, arrived int64) (absent, lost []string, err error) {
	if absent, err = v.missingOf(bucketManifestAges, repository, index.GetManifests()); err != nil || len(absent) == 0 {
		return nil, nil, err
	}
	if s.LocalPolicy().Cached(repository) {
		return absent, nil, nil
	}
	pushBegan := arrived - confirmedFor.Milliseconds()
	deletions := namedChanges{
		view: v, repository: repository, limit: maxPage,
		ends: func(c RecordedChange) bool { return c.GetTimeUnixMs() < pushBegan },
		skips: func(c RecordedChange) bool {
			return c.GetTag() != "" || c.GetAction() == proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED || !slices.Contains(absent, c.GetOldDigest())
		},
	}
	err = deletions.read()
	for _, part := range absent {
		deleted, deletedErr := v.deleted(repository, part)
		err = errors.Join(err, deletedErr)
		isOnTrail := slices.ContainsFunc(deletions.found, func(c RecordedChange) bool { return c.GetOldDigest() == part })
		if isOnTrail || deleted != nil && deleted.GetSinceUnixMs() >= pushBegan {
			lost = append(lost, part)
		}
	}
	return absent, lost, err
}

// LostParts returns the parts without which a stored index is broken, from this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LostParts(repository string, index *proto.Manifest) ([]string, error) {
	return s.readLocal(func(v view) ([]string, error) {
		_, lost, err := s.lostParts(v, repository, index, index.GetCreatedUnixMs())
		if err != nil || len(lost) == 0 {
			return nil, err
		}
		if isReliedOn, err := v.isReliedOn(repository, index.GetDigest()); err != nil || !isReliedOn {
			return nil, err
		}
		return lost, nil
	})
}

// checkParts refuses a new index if a deletion has just taken one of its parts, and any index that would take a working tag without
// having a platform. If all parts are there, it has Apply require them, so that no deletion before that makes the answer untrue.
func (s *Store) checkParts(ctx context.Context, put *proto.PutManifest) error {
	repository, index := put.GetRepository(), put.GetManifest()
	if !attachment.IsIndex(index) || s.origin.backup || IsFromBackup(ctx) {
		return nil
	}
	return s.read(ctx, func(v view) error {
		known, knownErr := v.Has(bucketManifestAges, keyOf(repository, index.GetDigest()))
		absent, lost, err := s.lostParts(v, repository, index, s.cfg.Now().UnixMilli())
		if err := errors.Join(knownErr, err); err != nil {
			return err
		}
		if len(lost) > 0 && !known {
			return &ReferenceUnknownError{Digests: lost, Reason: "this manifest was deleted less than an hour ago, so the index may lack it " +
				"by mistake: push it again, or wait until that hour is over to store the index without it"}
		}
		put.RequireManifests = put.GetRequireManifests() || len(absent) == 0 && len(index.GetManifests()) > 0
		if s.LocalPolicy().Cached(repository) { // It fetches platforms when clients ask for them.
			return nil
		}
		return v.checkTagsKeepWorking(put, absent)
	})
}

// checkTagsKeepWorking refuses to move a tag that can be pulled to an index that can't.
func (v view) checkTagsKeepWorking(put *proto.PutManifest, absent []string) error {
	repository := put.GetRepository()
	for _, tag := range put.GetTags() {
		current, err := v.digestOf(repository, tag)
		if err != nil {
			return err
		}
		if current == "" || attachment.NamedAfter(tag) != "" {
			continue
		}
		works, worksErr := v.hasPlatform(repository, []string{current})
		wouldWork, err := v.hasPlatform(repository, DirectParts(put.GetManifest()))
		if err := errors.Join(worksErr, err); err != nil {
			return err
		}
		if works && !wouldWork {
			return &ReferenceUnknownError{Digests: absent, Reason: "this repository has none of the index's platforms, so the tag " + tag +
				" keeps its present image: push the platforms here first"}
		}
	}
	return nil
}

// hasPlatform reports whether the repository has one of some manifests, or of their parts, that is more than an index or an attestation.
func (v view) hasPlatform(repository string, digests []string) (found bool, _ error) {
	err := walk(digests, func(digest string) ([]string, error) {
		manifest, err := v.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, digest))
		if err != nil || manifest == nil {
			return nil, err
		}
		if found = !attachment.IsIndex(manifest) && artifact.KindOf(manifest) != artifact.Attestation; found {
			return nil, errStop
		}
		return DirectParts(manifest), nil
	})
	return found, err
}

// TornImage is an index that lacks a part which history has.
type TornImage struct {
	BrokenImage
	Part string
}

// LocalTornImages returns the first indexes that are torn and broken, about as many as limit. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalTornImages(limit int) ([]TornImage, error) {
	var torn []TornImage
	err := s.machine.view(func(v view) error {
		return v.Scan(bucketListedDeleted, span{}, func(key, _ []byte) error {
			if len(torn) >= limit {
				return errStop
			}
			repository, part := splitRepositoryKey(string(key))
			return v.Scan(bucketManifestParents, span{Prefix: keyOf(repository, part, "")}, func(digest, _ []byte) error {
				index, _, indexErr := v.anyManifest(repository, string(digest))
				tags, tagsErr := v.tagsOf(repository, string(digest), maxBrokenTags)
				lost, err := s.hasLost(v, repository, index, part)
				isReliedOn, reliedErr := v.isReliedOn(repository, string(digest))
				if lost && isReliedOn {
					torn = append(torn, TornImage{BrokenImage{repository, string(digest), tags}, part})
				}
				return errors.Join(indexErr, tagsErr, reliedErr, err)
			})
		})
	})
	return torn, err
}

// needsPart reports whether an index is incomplete without a part. It is not if that is a signature of another image, and the index just
// a list of those. Apply uses it from releasesLevel on.
func (v view) needsPart(repository string, index *proto.Manifest, digest string) (bool, error) {
	part, _, err := v.anyManifest(repository, digest)
	return part.GetSubject() == "" || slices.Contains(DirectParts(index), part.GetSubject()), err
}
