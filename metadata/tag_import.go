package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// A tag that comes from another registry is marked until somebody pushes or restores it, so that the next import knows
// which tags are its own to move. A new one brings its history in the same step. Pushing that image by image would serve
// old images for a moment, tell webhooks of them, and leave an immutable tag at the oldest.

func (c *commandTx) tagImport() *proto.TagImport { return c.command.GetPutManifest().GetTagImport() }

// recordEarlier records what a new tag has pointed at elsewhere, as far as the repository has it, and returns the last of it.
func (c *commandTx) recordEarlier(repository, tag, current string) (last string, err error) {
	for _, digest := range c.tagImport().GetEarlier() {
		here, err := c.Has(bucketManifests, keyOf(repository, digest))
		if err != nil {
			return "", err
		}
		if !here || digest == last || digest == current {
			continue
		}
		err = c.recordChange(&proto.Change{
			Action: proto.ChangeAction_CHANGE_ACTION_TAG_MOVED, Repository: repository, Tag: tag, OldDigest: last, NewDigest: digest, Imported: true,
		})
		if err != nil {
			return "", err
		}
		last = digest
	}
	return last, nil
}

// TagRecord returns what a tag points at, and when and how it was set; an empty record if there is none. Error: ErrUnavailable.
func (s *Store) TagRecord(ctx context.Context, repository, tag string) (*proto.Tag, error) {
	record := &proto.Tag{}
	return record, s.readNamed(ctx, func(v view) error {
		_, err := v.Record(bucketTags, keyOf(repository, tag), record)
		return err
	})
}
