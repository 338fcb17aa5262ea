package metadata

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A site describes its side of each record that differs, and the primary answers what has become of that there.

// maxKeeps bounds the manifests that one stranded record pins. Those that the primary lacks also have records of their own.
const maxKeeps = 2048

// DescribeOwn returns this site's side of some records. It leaves out those that it neither has nor has deleted on request, and copies
// of what upstreams and sources of advisories have. Errors: ErrInvalid, ErrUnavailable.
func (s *Store) DescribeOwn(ctx context.Context, keys []*proto.FollowedKey) (records []*proto.StrandedRecord, _ error) {
	var names []recordName
	for _, key := range keys {
		record, err := s.readLocal(func(v view) (*proto.StrandedRecord, error) { return s.describeOwn(v, key) })
		if err != nil {
			return nil, err
		}
		if repository := repositoryOf(record); !pastName(key).isImage() || repository != FeedRepository && !s.LocalPolicy().Cached(repository) {
			records = append(records, record)
			names = append(names, pastName(key), manifestName(repository, record.GetDigest()))
		}
	}
	past, err := s.readPasts(ctx, names)
	records = slices.DeleteFunc(records, func(record *proto.StrandedRecord) bool {
		last := past.newest(pastName(record.GetKey()))
		return record.GetRemoved() && (!last.removes || last.expires)
	})
	for _, record := range records {
		past.date(record)
		record.Account = past.newest(pastName(record.GetKey())).account
		err = errors.Join(err, s.noteReported(record))
	}
	return records, err
}

func (s *Store) describeOwn(v view, key *proto.FollowedKey) (*proto.StrandedRecord, error) {
	k, err := kindOfKey(key)
	if err != nil {
		return nil, err
	}
	value, found, err := v.Value(bucket(k.Bucket), key.GetKey())
	if found && !pastName(key).isImage() {
		value, found, err = k.shared(v, key.GetKey(), value, s.LocalSite())
	}
	record := &proto.StrandedRecord{Key: key, Removed: !found}
	if err != nil || !found || k.Message == nil {
		return record, err
	}
	decoded, err := k.decode(key.GetKey(), value)
	record.Grants = s.grantsOf(decoded)
	record.Essence = essenceOf(decoded)
	switch own := decoded.(type) {
	case *proto.Tag:
		record.UnixMs = own.GetUpdatedUnixMs()
		return record, errors.Join(err, v.describeImage(record, own.GetDigest()))
	case *proto.Manifest:
		return record, errors.Join(err, v.describeImage(record, own.GetDigest()))
	case *proto.DeletedManifest:
		return record, errors.Join(err, v.describeImage(record, own.GetManifest().GetDigest()))
	case *proto.Project:
		own.Members = nil // The primary may have removed their accounts, or given their names to others.
		record.Project = own
	case *proto.StandbyToken:
		record.UnixMs = own.GetCreatedUnixMs()
	case *proto.Ruling:
		if own.GetBan() {
			record.Ban = own
		}
	}
	record.Hash, _ = state.RecordHash(bucket(k.Bucket), key.GetKey(), value)
	return record, err
}

func (v view) describeImage(record *proto.StrandedRecord, digest string) error {
	repository := repositoryOf(record)
	project, err := v.project(policy.ProjectName(repository))
	if err != nil {
		return err
	}
	if project != nil && project.GetVisibility() != proto.Visibility_VISIBILITY_PUBLIC {
		record.Within = &proto.Project{CreatedUnixMs: project.GetCreatedUnixMs(), Visibility: project.GetVisibility()}
	}
	record.Digest = digest
	err = walk([]string{digest}, func(part string) ([]string, error) {
		manifest, live, err := v.anyManifest(repository, part)
		record.ImageUnixMs = max(record.GetImageUnixMs(), manifest.GetCreatedUnixMs())
		if err != nil || !live {
			return nil, err
		}
		record.Keeps = append(record.Keeps, part)
		if len(record.GetKeeps()) == maxKeeps {
			return nil, errStop
		}
		return DirectParts(manifest), nil
	})
	slices.Reverse(record.GetKeeps())
	return err
}

// date adds the times that only the trail has. A manifest that has come back from history still has that of its first push.
func (p pasts) date(record *proto.StrandedRecord) {
	name := pastName(record.GetKey())
	written, _ := p.lastOf(name, record.GetDigest())
	arrived, _ := p.lastOf(manifestName(repositoryOf(record), record.GetDigest()), record.GetDigest())
	if len(record.GetKeeps()) == 0 {
		written = p.newest(name).unixMS
	}
	if record.GetRemoved() {
		record.Digest = p.newest(name).digest
		record.Forever = p.newest(name).forever
	}
	record.ImageUnixMs = max(record.GetImageUnixMs(), arrived)
	record.UnixMs = max(record.GetUnixMs(), record.GetImageUnixMs(), written)
}

func (s *Store) noteReported(record *proto.StrandedRecord) error {
	return s.machine.view(func(v view) error {
		listed, err := v.findRecord[*proto.StrandedRecord](bucketStranded, strandedKey(record))
		record.Reported = listed.GetReported() && listed.GetUnixMs() == record.GetUnixMs()
		record.OnlyMembers = record.GetReported() && listed.GetOnlyMembers()
		return err
	})
}

// Fates says for each record of another site what has become of it here. Errors: ErrInvalid, ErrUnverified, ErrUnavailable.
func (s *Store) Fates(ctx context.Context, records []*proto.StrandedRecord) (fates []*proto.RecordFate, _ error) {
	if err := errors.Join(s.CatchUp(ctx), s.AwaitVerified(ctx)); err != nil {
		return nil, err
	}
	var names []recordName
	for _, record := range records {
		name := pastName(record.GetKey())
		names = append(names, name, usesOf(name), nameOfKey(record.GetKey()), repositoryName(repositoryOf(record)))
		for _, digest := range record.GetKeeps() {
			names = append(names, manifestName(repositoryOf(record), digest))
		}
	}
	past, err := s.readPasts(ctx, names)
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		fate, err := s.readLocal(func(v view) (*proto.RecordFate, error) { return s.fateOf(v, past, record) })
		if err != nil {
			return nil, err
		}
		fates = append(fates, fate)
	}
	return fates, nil
}

func (s *Store) fateOf(v view, past pasts, theirs *proto.StrandedRecord) (*proto.RecordFate, error) {
	own, err := s.describeOwn(v, theirs.GetKey())
	if err != nil {
		return nil, err
	}
	name := pastName(theirs.GetKey())
	_, removal := past.lastOf(name, theirs.GetDigest())
	fate := &proto.RecordFate{
		Exists: !own.GetRemoved(), Digest: own.GetDigest(), Same: isSameValue(own, theirs), Deleted: removal.unixMS > theirs.GetUnixMs(),
		OnTrail: slices.ContainsFunc(past[name], func(step pastStep) bool {
			return step.unixMS == theirs.GetUnixMs() && step.removes == theirs.GetRemoved()
		}),
	}
	isLater := func(step pastStep) bool { return step.removes && step.unixMS > theirs.GetUnixMs() }
	if theirs.GetKey().GetKind() == string(bucketDeleted) && isLater(past.newest(nameOfKey(theirs.GetKey()))) {
		fate.Deleted = true
	}
	if theirs.GetForever() && name.bucket == string(bucketManifests) { // History must lack it too.
		kept, _, err := v.anyManifest(splitRepositoryKey(name.key))
		if fate.Same, fate.Deleted = kept == nil, false; err != nil {
			return nil, err
		}
	}
	if fate.Unchanged, err = v.isUnchanged(s.LocalSite().GetPromotion(), past, own, theirs); err != nil {
		return nil, err
	}
	fate.TagDeleted = name.bucket == string(bucketTags) && own.GetRemoved() && isLater(past.newest(name)) && !past.newest(name).expires
	if repository := repositoryOf(theirs); name.isImage() && isLater(past.newest(repositoryName(repository))) {
		fate.DeletedPart = "repository " + repository
	}
	return fate, v.noteDeletedManifests(past, theirs, fate)
}

// noteDeletedManifests looks for those of an image that somebody has deleted here. What has merely expired may still be needed.
func (v view) noteDeletedManifests(past pasts, image *proto.StrandedRecord, fate *proto.RecordFate) error {
	for _, digest := range image.GetKeeps() {
		name := manifestName(repositoryOf(image), digest)
		live, err := v.Has(bucketManifestAges, []byte(name.key))
		switch _, removal := past.lastOf(name, digest); {
		case err != nil:
			return err
		case live || removal.expires || removal.unixMS <= image.GetImageUnixMs():
		case digest == image.GetDigest():
			fate.ImageDeleted = true
		default:
			fate.DeletedPart = "its part " + digest
		}
	}
	return nil
}

func isSameValue(own, theirs *proto.StrandedRecord) bool {
	switch {
	case own.GetRemoved() || theirs.GetRemoved():
		return own.GetRemoved() == theirs.GetRemoved()
	case theirs.GetBan() != nil: // No ban changes.
		return true
	case theirs.GetEssence() != 0 && theirs.GetEssence() == own.GetEssence():
		return true
	case theirs.GetProject() != nil: // A rescue keeps these, but not its members and its revision.
		a, b := own.GetProject(), theirs.GetProject()
		return a.GetCreatedUnixMs() == b.GetCreatedUnixMs() && a.GetUpdatedUnixMs() == b.GetUpdatedUnixMs()
	}
	return own.GetDigest() == theirs.GetDigest() && own.GetHash() == theirs.GetHash()
}
