package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// What an old primary has removed or moved is repeated at the new one, unless that has written the record since the sites parted.

// RemovalsLevel is the level from which a rescue brings removals, and the trail has standby tokens.
const RemovalsLevel = 6

// isUnchanged reports whether this site is sure that nobody has written a record which the other site has not seen.
func (v view) isUnchanged(promotion *proto.SitePromotion, past pasts, own, theirs *proto.StrandedRecord) (bool, error) {
	switch name := pastName(theirs.GetKey()); {
	case promotion == nil, theirs.GetPartedUnixMs() == 0, past.hasUnseenWrite(promotion, theirs):
		return false, nil
	case name.bucket == string(bucketManifests):
		repository, digest := splitRepositoryKey(name.key)
		if used, err := v.isUsedSince(repository, digest, apartSince(promotion, theirs)); err != nil || used {
			return false, err
		}
	case own.GetUnixMs() > apartSince(promotion, theirs): // The trail lacks repeated pushes of tags, and other sites' standby tokens.
		return false, nil
	}
	return v.trailIsWhole(promotion, theirs.GetPartedUnixMs())
}

// hasUnseenWrite reports whether the trail has a write of a record that the other site may not have seen.
func (p pasts) hasUnseenWrite(promotion *proto.SitePromotion, theirs *proto.StrandedRecord) bool {
	isLate := func(step pastStep) bool {
		if step.imported && promotion.GetUnixMs() == theirs.GetPartedUnixMs() { // It is from before the parting, whatever its time says.
			return step.unixMS >= theirs.GetUnixMs()
		}
		return step.unixMS >= apartSince(promotion, theirs)
	}
	isTheirs := func(step pastStep) bool {
		return step.unixMS == theirs.GetUnixMs() && step.digest == theirs.GetDigest() && step.removes == theirs.GetRemoved()
	}
	name := pastName(theirs.GetKey())
	if theirs.GetRemoved() && slices.ContainsFunc(p[usesOf(name)], isLate) {
		return true
	}
	// After a failback, the other site is this one. Only then does the order of the trail say what it had seen.
	if made := slices.IndexFunc(p[name], func(step pastStep) bool { return isTheirs(step) && !step.imported }); made >= 0 {
		return slices.ContainsFunc(p[name][made+1:], func(step pastStep) bool { return !step.removes })
	}
	return slices.ContainsFunc(p[name], func(step pastStep) bool { return !step.removes && isLate(step) && !isTheirs(step) })
}

// apartSince returns the time after which the other site may not have seen a write of its record.
func apartSince(promotion *proto.SitePromotion, theirs *proto.StrandedRecord) int64 {
	return min(promotion.GetUnixMs(), theirs.GetPartedUnixMs(), theirs.GetUnixMs())
}

// trailIsWhole reports whether the trail has all changes since a time. What it has from a former primary may have lost its beginning.
func (v view) trailIsWhole(promotion *proto.SitePromotion, unixMS int64) (whole bool, _ error) {
	evictions, err := v.recordsIn[*proto.EvictedChange](bucketEvictedChanges, span{})
	if err != nil || slices.ContainsFunc(evictions, func(last *proto.EvictedChange) bool { return last.GetTimeUnixMs() >= unixMS }) {
		return false, err
	}
	err = v.scanRecords(bucketChanges, span{}, func(_ []byte, first *proto.Change) error {
		whole = first.GetTimeUnixMs() <= unixMS || first.GetSerial() == 1 && promotion.GetUnixMs() <= unixMS
		return errStop
	})
	return whole, err
}

// ifUnchanged returns a Store whose commands are refused once this site has written another site's record. It reads the record before
// the trail, so that one of the two shows each write.
func (s *Store) ifUnchanged(ctx context.Context, theirs *proto.StrandedRecord) (*Store, error) {
	seen := &proto.Unchanged{Key: theirs.GetKey()}
	err := s.read(ctx, func(v view) (err error) {
		seen.Hash, err = v.hashOf(theirs.GetKey())
		return asInvalid(err)
	})
	if err != nil {
		return nil, err
	}
	seen.SinceUnixMs = apartSince(s.LocalSite().GetPromotion(), theirs)
	switch fates, err := s.Fates(ctx, []*proto.StrandedRecord{theirs}); {
	case err != nil:
		return nil, err
	case !fates[0].GetUnchanged():
		return nil, asInvalid(justChanged())
	}
	return &Store{s.storeCore, writeOrigin{unchanged: seen}}, nil
}

func justChanged() error { return invalid("the primary has just changed it") }

// hashOf returns 0 for a record that is missing.
func (v view) hashOf(key *proto.FollowedKey) (uint64, error) {
	k, err := kindOfKey(key)
	if err != nil {
		return 0, invalid("%v", err)
	}
	value, found, err := v.Value(bucket(k.Bucket), key.GetKey())
	if err != nil || !found {
		return 0, err
	}
	hash, _ := state.RecordHash(bucket(k.Bucket), key.GetKey(), value)
	return hash, nil
}

// checkUnchanged refuses a command of ifUnchanged that would take away what somebody has written since.
func (c *commandTx) checkUnchanged(command *proto.Command) error {
	seen := command.GetUnchanged()
	if seen == nil {
		return nil
	}
	if name := pastName(seen.GetKey()); name.bucket == string(bucketManifests) {
		repository, digest := splitRepositoryKey(name.key)
		return c.checkUnused(repository, digest, seen.GetSinceUnixMs())
	}
	if deletion := command.GetDeleteRepository(); deletion != nil {
		if used, err := c.HasPrefix(bucketManifestAges, keyOf(deletion.GetRepository(), "")); err != nil || used {
			return cmp.Or(err, invalid("the primary has images in %s", deletion.GetRepository()))
		}
	}
	if hash, err := c.hashOf(seen.GetKey()); err != nil || hash != seen.GetHash() {
		return cmp.Or(err, justChanged())
	}
	return nil
}

// checkUnused refuses a manifest that has a tag, or was used after a time.
func (v view) checkUnused(repository, digest string, unixMS int64) error {
	if used, err := v.isUsedSince(repository, digest, unixMS); err != nil || used {
		return cmp.Or(err, justChanged())
	}
	return v.Scan(bucketTagsByManifest, span{Prefix: keyOf(repository, digest, "")}, func(tag, _ []byte) error {
		return invalid("the primary has the tag %s for it", tag)
	})
}

// isUsedSince reports whether a manifest was pushed again, or became part of an image index, after a time. Neither shows in its past.
func (v view) isUsedSince(repository, digest string, unixMS int64) (used bool, _ error) {
	activity, activityErr := v.activity(repository, digest)
	used = activity.GetConfirmedUnixMs() > unixMS
	within := span{Prefix: keyOf(repository, digest, "")}
	tagsErr := v.Scan(bucketTagsByManifest, within, func(name, _ []byte) error {
		tag, err := v.findRecord[*proto.Tag](bucketTags, keyOf(repository, string(name)))
		used = used || tag.GetUpdatedUnixMs() > unixMS
		return err
	})
	parentsErr := v.Scan(bucketManifestParents, within, func(parent, _ []byte) error {
		index, err := v.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, string(parent)))
		used = used || index.GetCreatedUnixMs() >= unixMS
		return err
	})
	return used, errors.Join(activityErr, tagsErr, parentsErr)
}

// RepeatRemoval removes what another site has, by the commands of clients, unless this site has written it since. An image must have
// lost its tags first. What is gone already is no error. Errors: ErrInvalid, and those of the commands.
func (s *Store) RepeatRemoval(ctx context.Context, record *proto.StrandedRecord) error {
	guarded, err := s.ifUnchanged(ctx, record)
	if err != nil {
		return err
	}
	if err := guarded.remove(ctx, record); !IsAbsent(err) {
		return err
	}
	return nil
}

func (s *Store) remove(ctx context.Context, record *proto.StrandedRecord) error {
	own, err := s.readLocal(func(v view) (*proto.StrandedRecord, error) { return s.describeOwn(v, record.GetKey()) })
	if err != nil || own.GetRemoved() && !record.GetForever() {
		return err
	}
	key := string(record.GetKey().GetKey())
	repository, reference := splitRepositoryKey(key)
	switch b := bucket(record.GetKey().GetKind()); {
	case b == bucketTags:
		return s.DeleteTag(ctx, repository, reference, nil)
	case b != bucketManifests && b != bucketDeleted:
		return s.removeRule(ctx, b, key)
	case !isDigest(reference):
		return fmt.Errorf("%w: %.80q is no digest", ErrInvalid, reference)
	case record.GetForever():
		return s.DeleteForever(ctx, repository, reference, nil)
	}
	return s.DeleteManifest(ctx, repository, reference, nil)
}

func (s *Store) removeRule(ctx context.Context, b bucket, name string) error {
	switch b {
	case bucketAccounts:
		return s.removeAccount(ctx, name)
	case bucketRulings:
		return s.DeleteRuling(ctx, name)
	case bucketProjects:
		return s.removeProject(ctx, name)
	case upstreamTable.bucket:
		return s.DeleteEmptyUpstream(ctx, name)
	case standbyTokenTable.bucket:
		return s.DeleteStandbyToken(ctx, name)
	case edgeGroupTable.bucket:
		return s.DeleteEdgeGroup(ctx, s.LocalEdgeGroup(name))
	case issuerTable.bucket:
		return s.DeleteIssuer(ctx, s.LocalIssuer(name))
	case mirrorTable.bucket:
		return s.DeleteMirror(ctx, mirrorTable.localNamed(s.machine, name))
	case signerTable.bucket:
		return s.DeleteSigner(ctx, s.LocalSigner(name))
	case webhookTable.bucket:
		return s.DeleteWebhook(ctx, s.LocalWebhook(name))
	}
	return fmt.Errorf("%w: a rescue removes no record of the kind %q", ErrInvalid, b)
}

// removeAccount first ends its roles and rules, which a later account of that name would get.
func (s *Store) removeAccount(ctx context.Context, name string) error {
	account, err := s.Account(ctx, name)
	if err == nil {
		_, err = s.EndMemberships(ctx, SubjectOf(account))
	}
	if err == nil {
		_, err = (&Store{storeCore: s.storeCore}).EndRules(ctx, subjectWord(account)) // Only the account has to be unchanged.
	}
	if err != nil {
		return err
	}
	return s.DeleteAccount(ctx, name)
}

// removeProject first deletes the repositories that the removals of images have left empty.
func (s *Store) removeProject(ctx context.Context, name string) error {
	var empty []string
	err := s.read(ctx, func(v view) error {
		return v.Scan(bucketRepositories, span{Prefix: []byte(name)}, func(rest, _ []byte) error {
			repository := name + string(rest)
			if !policy.InProject(repository, name) {
				return nil
			}
			if used, err := v.HasPrefix(bucketManifestAges, keyOf(repository, "")); err != nil || used {
				return cmp.Or(err, fmt.Errorf("%w: the primary has images in %s", ErrInvalid, repository))
			}
			empty = append(empty, repository)
			return nil
		})
	})
	for i := 0; i < len(empty) && err == nil; i++ {
		err = s.DeleteRepository(ctx, empty[i])
	}
	if err != nil {
		return err
	}
	return s.EditProject(ctx, name, func(*policy.Compiled, *proto.Project) (ProjectEdit, error) { return ProjectEdit{}, nil })
}
