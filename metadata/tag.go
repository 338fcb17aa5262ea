package metadata

import (
	"cmp"
	"context"
	"errors"

	"github.com/atollregistry/atoll/proto"
)

func init() {
	declareCommand((*commandTx).deleteTag, commandKind{changesImages: true})
	declareCommand((*commandTx).deleteManyTags, commandKind{changesImages: true, deletesInBulk: true})
}

// putTag points a tag at a manifest of the repository.
func (c *commandTx) putTag(repository, tag string, pushed *proto.Tag) error {
	if err := c.keepTagOrder(repository, pushed); err != nil {
		return err
	}
	digest := pushed.GetDigest()
	var old proto.Tag
	found, err := c.Record(bucketTags, keyOf(repository, tag), &old)
	if err != nil {
		return err
	}
	if !found {
		if err := c.checkArrived(repository, tag, digest); err != nil {
			return err
		}
		if err := errors.Join(c.noteArrival(repository, tag, AwaitedTag), c.countTag(repository, tag, 1)); err != nil {
			return err
		}
	}
	if found && old.GetDigest() != digest {
		if err := c.Remove(bucketTagsByManifest, keyOf(repository, old.GetDigest(), tag)); err != nil {
			return err
		}
		if err := errors.Join(c.recheckManifest(repository, old.GetDigest()), c.noteFormerTag(repository, tag, old.GetDigest())); err != nil {
			return err
		}
	}
	if err := c.PutValue(bucketTagsByManifest, keyOf(repository, digest, tag), nil); err != nil {
		return err
	}
	if err := c.noteTagTime(repository, tag, &old, pushed); err != nil {
		return err
	}
	if err := c.put(bucketTags, keyOf(repository, tag), pushed); err != nil || old.GetDigest() == digest {
		return err
	}
	previous := old.GetDigest()
	if !found {
		if previous, err = c.recordEarlier(repository, tag, digest); err != nil {
			return err
		}
	}
	return c.recordChange(&proto.Change{
		Action: proto.ChangeAction_CHANGE_ACTION_TAG_MOVED, Repository: repository, Tag: tag, OldDigest: previous, NewDigest: digest,
		OldTag: c.forHistory(&old),
	})
}

// checkTagDeletion returns the tag that a command may delete. It writes nothing.
func (c *commandTx) checkTagDeletion(command *proto.DeleteTag) (*proto.Tag, error) {
	repository, name := command.GetRepository(), command.GetTag()
	if err := cmp.Or(c.checkArrived(repository, name, ""), c.requireRepository(repository)); err != nil {
		return nil, err
	}
	if err := c.checkTagPreconditions(command.GetPrecondition(), repository, []string{name}); err != nil {
		return nil, err
	}
	tag, err := c.findRecord[*proto.Tag](bucketTags, keyOf(repository, name))
	if err != nil {
		return nil, err
	}
	if tag == nil {
		return nil, refuse(proto.Refusal_REFUSAL_TAG_UNKNOWN, "tag %q in repository %q", name, repository)
	}
	return tag, c.checkTagDeletable(repository, name, tag.GetDigest())
}

func (c *commandTx) deleteTag(command *proto.DeleteTag) error {
	tag, err := c.checkTagDeletion(command)
	if err != nil {
		return err
	}
	if c.command.GetForever() {
		c.result.Digest = tag.GetDigest()
	}
	if err := c.dropTag(command.GetRepository(), command.GetTag(), tag.GetDigest()); err != nil {
		return err
	}
	return c.recheckManifest(command.GetRepository(), tag.GetDigest())
}

func (c *commandTx) dropTag(repository, tag, digest string) error {
	if err := c.Remove(bucketTagsByManifest, keyOf(repository, digest, tag)); err != nil {
		return err
	}
	var old proto.Tag
	if err := c.MustRecord(bucketTags, keyOf(repository, tag), &old); err != nil {
		return err
	}
	deleted := &proto.Change{
		Action: proto.ChangeAction_CHANGE_ACTION_TAG_DELETED, Repository: repository, Tag: tag, OldDigest: digest, OldTag: c.forHistory(&old),
	}
	if c.cause == proto.ChangeCause_CHANGE_CAUSE_REPOSITORY {
		deleted.PushedUnixMs = old.GetUpdatedUnixMs()
	}
	if err := errors.Join(c.forgetTagTime(repository, tag), c.forgetActivity(repository, tag), c.countTag(repository, tag, -1)); err != nil {
		return err
	}
	if err := errors.Join(c.Remove(bucketTags, keyOf(repository, tag)), c.noteFormerTag(repository, tag, digest)); err != nil {
		return err
	}
	return c.recordChange(deleted)
}

// tagsAtOnce bounds the tags that one command deletes before their manifest.
const tagsAtOnce = 1000

// deleteManyTags deletes some tags of a manifest that is about to be deleted.
func (c *commandTx) deleteManyTags(command *proto.DeleteTagsOf) error {
	repository, digest := command.GetRepository(), command.GetDigest()
	if err := c.requireRepository(repository); err != nil {
		return err
	}
	if err := c.checkManifestPrecondition(command.GetPrecondition(), repository, digest); err != nil {
		return err
	}
	if err := c.spareFeed(repository, digest); err != nil {
		return err
	}
	if err := c.checkDeletable(repository, digest); err != nil {
		return err
	}
	deleted, err := c.deleteTagsOf(repository, digest, int(command.GetLimit()))
	if err != nil {
		return err
	}
	c.result.Expired = uint32(deleted)
	return c.recheckManifest(repository, digest)
}

// deleteTagsOf deletes at most limit tags of a manifest, since clients expect a deleted manifest's tags to go with it.
func (c *commandTx) deleteTagsOf(repository, digest string, limit int) (deleted int, err error) {
	tags, _, err := c.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(repository, digest, "")}, limit)
	if err != nil {
		return 0, err
	}
	for _, tag := range tags {
		if err := c.dropTag(repository, tag, digest); err != nil {
			return 0, err
		}
	}
	return len(tags), nil
}

// Tags returns at most limit tags of the repository, after the given one in byte order, and whether there are more.
// Errors: ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) Tags(ctx context.Context, repository, after string, limit int) (tags []string, more bool, err error) {
	limit = pageLimit(limit)
	err = s.readNamed(ctx, func(v view) error {
		tags, more, err = v.Suffixes(bucketTags, span{Prefix: keyOf(repository, ""), After: []byte(after)}, limit)
		if err == nil && len(tags) == 0 {
			err = v.notFound(repository, nil)
		}
		return err
	})
	return tags, more, s.explainAbsence(repository, "", err)
}

// DeleteTag deletes a tag but not its manifest, if the precondition holds for the tag; nil means no precondition.
// Errors: ErrPrecondition, ErrTagImmutable, ErrRepositoryUnknown, ErrTagUnknown, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteTag(ctx context.Context, repository, tag string, wanted *proto.Precondition) error {
	return s.submit(ctx, &proto.DeleteTag{Repository: repository, Tag: tag, Precondition: wanted})
}
