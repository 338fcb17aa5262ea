package metadata

import (
	"cmp"
	"context"
	"errors"

	"github.com/atollregistry/atoll/proto"
)

// deleteRepositoryLevel is the level from which a whole repository can be deleted.
const deleteRepositoryLevel = 2

func init() {
	declareCommand((*commandTx).deleteRepository, commandKind{
		changesImages:    true,
		level:            deleteRepositoryLevel,
		deletesManifests: true,
		deletesInBulk:    true,
	})
}

// deleteRepository deletes tags, then manifests, then links, and the repository last. It stops when it has done enough for one
// command, and says that something is left.
func (c *commandTx) deleteRepository(command *proto.DeleteRepository) error {
	repository := command.GetRepository()
	if err := c.requireRepository(repository); err != nil {
		return cmp.Or(c.checkArrived(repository, "", ""), err)
	}
	err := c.spareFeed(repository, "")
	if err == nil && !c.command.GetFromBackup() { // The restore may still owe it some history.
		err = c.giveUpAwaited(repository)
	}
	if err != nil {
		return err
	}
	c.cause = proto.ChangeCause_CHANGE_CAUSE_REPOSITORY
	for _, part := range []struct {
		bucket bucket
		remove func(repository, name string) error
	}{
		{bucketTags, c.deleteTagOfRepository},
		{bucketManifests, c.deleteAnyManifest},
		{bucketLinks, c.deleteAnyLink},
	} {
		if err := c.deleteEach(part.bucket, repository, part.remove); err != nil || c.result.GetUnfinished() {
			return err
		}
	}
	return c.dropRepository(repository)
}

// dropRepository removes an empty repository.
func (c *commandTx) dropRepository(repository string) error {
	record, err := c.view.findRecord[*proto.Repository](bucketRepositories, keyOf(repository))
	if err != nil {
		return err
	}
	isUpstreams := c.policy.Cached(repository) || wasRefusedAsTaken(c.policy.Project(repository), record)
	if err := errors.Join(c.Remove(bucketRepositories, keyOf(repository)), c.unlist(repository), c.deleteDescription(repository)); err != nil {
		return err
	}
	if !isUpstreams && !c.command.GetFromBackup() {
		if err := c.leaveTombstone(nameTombstone(repository)); err != nil {
			return err
		}
	}
	c.names = append(c.names, nameChange{repository, false})
	return c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DELETED, Repository: repository})
}

// deleteEach removes what a bucket has of the repository, as far as one command may go.
func (c *commandTx) deleteEach(b bucket, repository string, remove func(repository, name string) error) error {
	for more := true; more; {
		names, left, err := c.Suffixes(b, span{Prefix: keyOf(repository, "")}, tagsAtOnce)
		if err != nil {
			return err
		}
		for _, name := range names {
			if c.Work >= expireWork {
				c.result.Unfinished = true
				return nil
			}
			if err := remove(repository, name); err != nil {
				return err
			}
		}
		more = left
	}
	return nil
}

func (c *commandTx) deleteTagOfRepository(repository, tag string) error {
	digest, err := c.digestOf(repository, tag)
	if err != nil {
		return err
	}
	if err := c.deleteAnyTag(repository, tag); err != nil || c.level < RunningLevel {
		return err
	}
	return c.dropRunningSignature(repository, tag, digest)
}

// dropRunningSignature takes a running image's signature along with its deleted tag, so that history knows what it signs.
func (c *commandTx) dropRunningSignature(repository, tag, digest string) error {
	subject, subjectErr := c.tagSubject(repository, tag, digest)
	runs, runsErr := c.subjectRuns(repository, subject)
	if err := cmp.Or(subjectErr, runsErr); err != nil || !runs {
		return err
	}
	tagged, taggedErr := c.HasPrefix(bucketTagsByManifest, keyOf(repository, digest, ""))
	signature, _, err := c.anyManifest(repository, digest)
	if err := cmp.Or(taggedErr, err); err != nil || tagged {
		return err
	}
	deleted := &proto.DeletedManifest{Manifest: signature, SinceUnixMs: c.now, AttachedBy: tag}
	return c.dropManifest(repository, deleted, proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED)
}

func (c *commandTx) deleteAnyTag(repository, tag string) error {
	if c.policy.Immutable(repository, tag) {
		return refuseImmutable(repository, tag)
	}
	var record proto.Tag
	if err := c.MustRecord(bucketTags, keyOf(repository, tag), &record); err != nil {
		return err
	}
	if err := c.dropTag(repository, tag, record.GetDigest()); err != nil {
		return err
	}
	return c.recheckManifest(repository, record.GetDigest())
}

func (c *commandTx) deleteAnyManifest(repository, digest string) error {
	var manifest proto.Manifest
	if err := c.MustRecord(bucketManifests, keyOf(repository, digest), &manifest); err != nil {
		return err
	}
	return c.dropManifest(repository, &proto.DeletedManifest{Manifest: &manifest, SinceUnixMs: c.now}, proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED)
}

func (c *commandTx) deleteAnyLink(repository, digest string) error {
	var link proto.Link
	if err := c.MustRecord(bucketLinks, keyOf(repository, digest), &link); err != nil {
		return err
	}
	return c.unlink(repository, digest, &link, c.now)
}

// DeleteRepository deletes a repository with everything in it, in several commands if it is large; what is pushed there meanwhile
// may go as well. With an immutable tag it deletes nothing; if one is pushed while it is under way, it stops there. Errors:
// ErrTagImmutable, ErrRepositoryUnknown, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteRepository(ctx context.Context, repository string) error {
	return s.deleteRepository(ctx, repository, false)
}

func (s *Store) deleteRepository(ctx context.Context, repository string, forever bool) error {
	if !isName(repository) {
		return ErrRepositoryUnknown
	}
	if err := s.checkNoImmutable(ctx, repository); err != nil {
		return err
	}
	for begun := false; ; begun = true {
		result, err := s.propose(ctx, &proto.Command{Forever: forever, Body: &proto.Command_DeleteRepository{DeleteRepository: &proto.DeleteRepository{Repository: repository}}})
		if begun {
			err = cutShort(err)
		}
		if err != nil || !result.GetUnfinished() {
			return err
		}
	}
}

// checkNoImmutable refuses a repository that has an immutable tag, or signatures of an immutable image in another.
func (s *Store) checkNoImmutable(ctx context.Context, repository string) error {
	protects, err := s.readCurrent(ctx, func(v view) (bool, error) { return s.judge(v).mayProtect(repository), nil })
	if err != nil || !protects {
		return err
	}
	err = s.eachRecord(ctx, bucketTags, keyOf(repository, ""), decoding(bucketTags, func(v view, name string, tag *proto.Tag) error {
		return s.judge(v).checkTagDeletable(repository, name, tag.GetDigest())
	}))
	if err == nil {
		err = s.eachRecord(ctx, bucketReferrers, keyOf(repository, ""), func(v view, rest string, _ []byte) error {
			_, referrer := splitRepositoryKey(rest)
			return s.judge(v).checkDeletable(repository, referrer)
		})
	}
	if refused, ok := errors.AsType[*refusal](err); ok {
		return &TagImmutableError{Tag: refused.result.GetTag()}
	}
	return err
}
