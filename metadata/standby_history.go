package metadata

import (
	"errors"

	"github.com/atollregistry/atoll/proto"
)

// A manifest that the primary lacks always goes into the standby's history first. The primary's own history then says whether it stays.

// shareDeleted keeps what only a standby has out of its comparisons.
func shareDeleted(deleted *proto.DeletedManifest, site *proto.Site) bool {
	hidden := deleted.GetStranded() && !isPrimary(site)
	deleted.Stranded = false
	return !hidden
}

func (v view) describeDeleted(deleted *proto.DeletedManifest, into *proto.FollowedRecord) error {
	repository, digest := namesOf(into)
	isKept := func(blob string) (bool, error) { return v.Has(bucketBlobClaims, claimKey(blob, repository, digest)) }
	return v.describeBytes(deleted.GetManifest(), into, isKept)
}

// isStranded reports whether history keeps a manifest that the primary lacks.
func (c *commandTx) isStranded(from *proto.FollowedRecord) (bool, error) {
	pinned, err := c.isPinned(namesOf(from))
	return pinned || from.GetStranded(), err
}

// retireManifest moves a manifest into history, if the repository has it.
func (c *commandTx) retireManifest(from *proto.FollowedRecord) error {
	repository, digest := namesOf(from)
	manifest, err := c.view.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, digest))
	if err != nil || manifest == nil {
		return err
	}
	stranded, err := c.isStranded(from)
	if err != nil {
		return err
	}
	if stranded { // The primary's trail has nothing about it, and a tag is restored by its deletion.
		if err := c.recordStranding(repository, digest); err != nil {
			return err
		}
	}
	deleted := &proto.DeletedManifest{Manifest: manifest, SinceUnixMs: c.now, Stranded: stranded}
	return c.dropManifest(repository, deleted, proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED)
}

func (c *commandTx) recordStranding(repository, digest string) error {
	subject := ""
	if c.level >= RescueLevel {
		subject = strandedSubject
	}
	record := func(action proto.ChangeAction, tag string) error {
		return c.appendChange(&proto.Change{
			Action: action, Repository: repository, Tag: tag, OldDigest: digest, TimeUnixMs: c.now, Imported: true, Subject: subject,
			InPrivateProject: c.policy.InPrivateProject(repository),
		})
	}
	tags, _, err := c.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(repository, digest, "")}, tagsAtOnce)
	if err != nil {
		return err
	}
	for _, tag := range tags {
		if err := record(proto.ChangeAction_CHANGE_ACTION_TAG_DELETED, tag); err != nil {
			return err
		}
	}
	return record(proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED, "")
}

func (v view) hasStrandedIn(project string) (found bool, _ error) {
	err := v.scanRecords(bucketDeleted, span{Prefix: []byte(project)}, func(rest []byte, deleted *proto.DeletedManifest) error {
		if found = deleted.GetStranded() && (rest[0] == '/' || rest[0] == separator); found {
			return errStop
		}
		return nil
	})
	return found, err
}

// forgetDeleted takes a manifest out of history, if it is there. Its admission and its pulls are followed by themselves.
func (c *commandTx) forgetDeleted(repository, digest string) error {
	deleted, err := c.deleted(repository, digest)
	if err != nil || deleted == nil {
		return err
	}
	return errors.Join(c.releaseDeleted(repository, deleted, c.now), c.dropManifestBytes(repository, deleted.GetManifest()))
}

func (c *commandTx) removeDeleted(from *proto.FollowedRecord) error {
	repository, digest := namesOf(from)
	if stranded, err := c.isStranded(from); err != nil || !stranded {
		return errors.Join(err, c.forgetDeleted(repository, digest), c.beginEdgeReview())
	}
	deleted, err := c.deleted(repository, digest)
	if err != nil || deleted == nil {
		return err
	}
	deleted.Stranded = true
	return c.put(bucketDeleted, keyOf(repository, digest), deleted)
}

func (c *commandTx) adoptDeleted(deleted *proto.DeletedManifest, from *proto.FollowedRecord) error {
	if deleted == nil {
		return c.removeDeleted(from)
	}
	repository, digest := namesOf(from)
	if err := errors.Join(c.retireManifest(from), c.forgetDeleted(repository, digest)); err != nil {
		return err
	}
	if err := c.adoptBytes(deleted.GetManifest(), from); err != nil {
		return err
	}
	for _, blob := range presentBlobs(deleted.GetManifest(), from) {
		if err := c.requireRecord(bucketBlobs, keyOf(blob)); err != nil {
			return err
		}
		if err := c.claimForDeleted(repository, blob, digest); err != nil {
			return err
		}
	}
	return c.indexDeleted(repository, deleted, true)
}
