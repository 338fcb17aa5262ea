package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A site lists what its primary never got. The list pins manifests: history keeps them, and leaves them out of its order by time, where
// expiry and eviction look.

// strandedSubject marks the deletions on the trail that nobody has asked for.
const strandedSubject = "stranded"

var (
	// bucketStranded has the list by kind 0 key 0 digest.
	bucketStranded = declareBucket("stranded", RescueLevel, &proto.StrandedRecord{}, restored(), NotDumped)
	// bucketPins has repository 0 digest 0 the key in bucketStranded.
	bucketPins = declareRawBucket("stranded-pins", RescueLevel, restored())
)

// DefinesStranded is the kind of definition whose records are proto.StrandedRecord.
const DefinesStranded = "stranded"

func init() {
	declareCommand((*commandTx).putStranded, commandKind{level: RescueLevel, atStandby: true})
	declareDefinitions(DefinesStranded, (*Store).defineStranded)
	declareNotFollowed(bucketStranded)
}

func strandedKey(record *proto.StrandedRecord) []byte {
	return keyOf(record.GetKey().GetKind(), string(record.GetKey().GetKey()), record.GetDigest())
}

func repositoryOf(record *proto.StrandedRecord) string {
	repository, _ := splitRepositoryKey(string(record.GetKey().GetKey()))
	return repository
}

func (c *commandTx) putStranded(command *proto.PutStranded) error {
	if command.GetSiteRevision() != c.site.GetRevision() {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the cluster's role")
	}
	isBad := func(digest string) bool { return !isName(digest) }
	for _, record := range command.GetRecords() {
		if _, err := kindOfKey(record.GetKey()); err != nil || len(strandedKey(record)) > 4*nameBytes || slices.ContainsFunc(record.GetKeeps(), isBad) {
			return invalid("stranded record %.80q", strandedKey(record))
		}
	}
	change := c.listStranded
	if command.GetRelease() {
		change = c.releaseStranded
	}
	for _, record := range command.GetRecords() {
		old, err := c.view.findRecord[*proto.StrandedRecord](bucketStranded, strandedKey(record))
		if err == nil {
			err = change(old, record)
		}
		if err != nil {
			return err
		}
	}
	if !command.GetCompared() || !c.site.GetUncompared() {
		return nil
	}
	stored, err := siteTable.unchanged(c, siteName, c.site.GetRevision())
	if err != nil {
		return err
	}
	stored.Uncompared = false
	c.site = stored
	return siteTable.put(c, stored)
}

func (c *commandTx) listStranded(old, next *proto.StrandedRecord) error {
	return errors.Join(c.setPins(old, false), c.setPins(next, true), c.put(bucketStranded, strandedKey(next), next))
}

// releaseStranded spares a record that was stranded again since its proposer looked.
func (c *commandTx) releaseStranded(old, seen *proto.StrandedRecord) error {
	if old == nil || old.GetUnixMs() != seen.GetUnixMs() {
		return nil
	}
	if err := errors.Join(c.setPins(old, false), c.Remove(bucketStranded, strandedKey(old))); err != nil {
		return err
	}
	for _, digest := range old.GetKeeps() {
		if err := c.forgetUnpinned(repositoryOf(old), digest); err != nil {
			return err
		}
	}
	if isPrimary(c.site) {
		return nil
	}
	project, err := c.project(policy.ProjectName(repositoryOf(old)))
	if err != nil || !project.GetStranded() {
		return err
	}
	return c.removeProject(project)
}

func (c *commandTx) forgetUnpinned(repository, digest string) error {
	deleted, deletedErr := c.deleted(repository, digest)
	pinned, pinnedErr := c.isPinned(repository, digest)
	if err := errors.Join(deletedErr, pinnedErr); err != nil || pinned || !deleted.GetStranded() {
		return err
	}
	return c.forgetDeleted(repository, digest)
}

func (c *commandTx) setPins(record *proto.StrandedRecord, present bool) error {
	repository := repositoryOf(record)
	for _, digest := range record.GetKeeps() {
		if err := c.setMark(bucketPins, keyOf(repository, digest, string(strandedKey(record))), present); err != nil {
			return err
		}
		deleted, err := c.deleted(repository, digest)
		if deleted != nil {
			err = c.orderDeleted(repository, deleted, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *commandTx) isPinned(repository, digest string) (bool, error) {
	if c.level < RescueLevel {
		return false, nil
	}
	return c.HasPrefix(bucketPins, keyOf(repository, digest, ""))
}

// checkUnrestricted refuses to restore a pinned manifest without the ban or the project that it had.
func (c *commandTx) checkUnrestricted(repository, digest string) error {
	if pinned, err := c.isPinned(repository, digest); err != nil || !pinned {
		return err
	}
	record, recordErr := c.view.findRecord[*proto.StrandedRecord](bucketStranded, keyOf(string(bucketManifests), repository, digest, digest))
	var bans []*proto.Ruling
	bansErr := c.view.scanRecords(bucketStranded, span{Prefix: keyOf(string(bucketRulings), "")}, func(_ []byte, ruling *proto.StrandedRecord) error {
		if ruling.GetBan() != nil {
			bans = append(bans, ruling.GetBan())
		}
		return nil
	})
	project, projectErr := c.project(policy.ProjectName(repository))
	ban, banErr := c.banAmong(bans, repository, digest, timeOf(c.now))
	if err := errors.Join(recordErr, bansErr, projectErr, banErr); err != nil {
		return err
	}
	if ban != nil || !KeepsProject(record, project) {
		return invalid("%s@%s had a ban or a project that this site no longer has: ask an operator to run 'atoll standby rescue'", repository, digest)
	}
	return nil
}

// KeepsProject is false for a stranded image whose project is gone, has been opened, or is somebody else's now.
func KeepsProject(image *proto.StrandedRecord, now *proto.Project) bool {
	then := image.GetWithin()
	return then == nil || now != nil && now.GetCreatedUnixMs() == then.GetCreatedUnixMs() && now.GetVisibility() <= then.GetVisibility()
}

func (s *Store) defineStranded(define defineFunc) error {
	return s.visitRecords(bucketStranded, func(_ string, record *proto.StrandedRecord) { define(repositoryOf(record), record) })
}

// PutStranded changes the list, in as many commands as that takes. Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutStranded(ctx context.Context, all *proto.PutStranded) error {
	for left := all.GetRecords(); len(left) > 0; {
		count, size := 1, pb.Size(left[0])
		for ; count < min(len(left), adoptRecords) && size+pb.Size(left[count]) <= adoptBytes; count++ {
			size += pb.Size(left[count])
		}
		if err := s.submit(ctx, &proto.PutStranded{SiteRevision: all.GetSiteRevision(), Records: left[:count], Release: all.GetRelease()}); err != nil {
			return err
		}
		left = left[count:]
	}
	return s.CatchUp(ctx)
}

// FinishComparison says that the list is whole. Errors: those of PutStranded.
func (s *Store) FinishComparison(ctx context.Context, siteRevision uint64) error {
	if err := s.submit(ctx, &proto.PutStranded{SiteRevision: siteRevision, Compared: true}); err != nil {
		return err
	}
	return s.CatchUp(ctx)
}

// LocalStranded returns at most limit records of a kind from the list, after one that may be nil.
func (s *Store) LocalStranded(kind string, after *proto.StrandedRecord, limit int) (records []*proto.StrandedRecord, err error) {
	within := span{Prefix: keyOf(kind, "")}
	if after != nil {
		within.After = strandedKey(after)[len(within.Prefix):]
	}
	err = s.machine.view(func(v view) error {
		return v.scanRecords(bucketStranded, within, func(_ []byte, record *proto.StrandedRecord) error {
			if len(records) == limit {
				return errStop
			}
			records = append(records, record)
			return nil
		})
	})
	return records, err
}

// LocalKeptManifest returns a manifest of a repository or its history, with its bytes unless they are in a blob. Error: ErrManifestUnknown.
func (s *Store) LocalKeptManifest(repository, digest string) (*proto.Manifest, error) {
	return s.readLocal(func(v view) (*proto.Manifest, error) {
		manifest, _, err := v.anyManifest(repository, digest)
		if err != nil || manifest == nil {
			return nil, cmp.Or(err, ErrManifestUnknown)
		}
		content, _, err := v.Value(bucketManifestContents, keyOf(repository, digest))
		manifest.Content = slices.Clone(content)
		return manifest, err
	})
}
