package metadata

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// An index is torn if a part was deleted after the index had arrived. One that never came is only "not here".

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
		tags, tagsErr := c.tagsOf(repository, index, maxBrokenTags)
		err = errors.Join(err, tagsErr, c.announceBroken(BrokenImage{repository, index, tags}, part, nil))
	}
	return err
}

// lostParts returns the parts that an index lacks, and those of them that were deleted under it or while it was pushed. The trail also
// knows of those that history has not kept.
func (s *Store) lostParts(v view, repository string, index *proto.Manifest, arrived int64) (absent, lost []string, err error) {
	if absent, err = v.missingOf(bucketManifestAges, repository, index.GetManifests()); err != nil || len(absent) == 0 {
		return nil, nil, err
	}
	if s.Level() < historyLevel || s.LocalPolicy().Cached(repository) {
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

// LostParts returns the parts that a stored index has lost, from this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LostParts(repository string, index *proto.Manifest) ([]string, error) {
	return s.readLocal(func(v view) ([]string, error) {
		_, lost, err := s.lostParts(v, repository, index, index.GetCreatedUnixMs())
		return lost, err
	})
}

// requireParts has the push of a new index refused if a deletion has taken one of its parts, or takes one before the push is applied.
func (s *Store) requireParts(ctx context.Context, put *proto.PutManifest) error {
	if len(put.GetManifest().GetManifests()) == 0 || s.origin.backup || IsFromBackup(ctx) {
		return nil
	}
	return s.read(ctx, func(v view) error {
		known, knownErr := v.Has(bucketManifestAges, keyOf(put.GetRepository(), put.GetManifest().GetDigest()))
		absent, lost, err := s.lostParts(v, put.GetRepository(), put.GetManifest(), s.cfg.Now().UnixMilli())
		put.RequireManifests = put.GetRequireManifests() || len(absent) == 0 || len(lost) > 0 && !known
		return errors.Join(knownErr, err)
	})
}

// TornImage is an index that lacks a part which history has.
type TornImage struct {
	BrokenImage
	Part string
}

// LocalTornImages returns the first torn indexes, about as many as limit. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalTornImages(limit int) ([]TornImage, error) {
	if s.Level() < familyLevel {
		return nil, nil
	}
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
				if lost {
					torn = append(torn, TornImage{BrokenImage{repository, string(digest), tags}, part})
				}
				return errors.Join(indexErr, tagsErr, err)
			})
		})
	})
	return torn, err
}
