package metadata

import (
	"errors"

	"github.com/atollregistry/atoll/proto"
)

// bucketTagsByTime has each repository's tags in the order of their last pushes, bucketTagsByVersion by version (tag_version.go). Tags
// from before tagTimesLevel are sorted in by a backfill.

// tagTimesLevel is the level from which a tag's record says who has pushed it, and tags are also sorted by time and version.
const tagTimesLevel = 2

// ErrTagsUnsorted says that the cluster has just been upgraded, and is still sorting its tags by time.
var ErrTagsUnsorted = errors.New("tags from before the upgrade are still being sorted: try again in a minute, or list them by name")

func tagTimeKey(repository, tag string, record *proto.Tag) []byte {
	return append(keyOf(repository, ""), timeKey(record.GetUpdatedUnixMs(), tag)...)
}

// noteTagTime moves a tag to the time of its push, and sorts in a new one by version and by name. old is empty for a new tag.
func (c *commandTx) noteTagTime(repository, tag string, old, pushed *proto.Tag) error {
	if c.level < tagTimesLevel {
		return nil
	}
	switch {
	case old.GetDigest() == "":
		if err := errors.Join(c.PutValue(bucketTagsByVersion, tagVersionKey(repository, tag), nil), c.PutValue(bucketRepositoriesByTag, keyOf(tag, repository), nil)); err != nil {
			return err
		}
	case old.GetUpdatedUnixMs() != pushed.GetUpdatedUnixMs():
		if err := c.Remove(bucketTagsByTime, tagTimeKey(repository, tag, old)); err != nil {
			return err
		}
	}
	return errors.Join(c.PutValue(bucketTagsByTime, tagTimeKey(repository, tag, pushed), nil), c.queueSummary(repository))
}

func (c *commandTx) forgetTagTime(repository, tag string) error {
	if c.level < tagTimesLevel {
		return nil
	}
	var old proto.Tag
	if err := c.MustRecord(bucketTags, keyOf(repository, tag), &old); err != nil {
		return err
	}
	if err := errors.Join(c.Remove(bucketTagsByVersion, tagVersionKey(repository, tag)), c.Remove(bucketRepositoriesByTag, keyOf(tag, repository))); err != nil {
		return err
	}
	return errors.Join(c.Remove(bucketTagsByTime, tagTimeKey(repository, tag, &old)), c.queueSummary(repository))
}

// sortTag sorts in a tag from before the level.
func (c *commandTx) sortTag(repository, name string) error {
	var tag proto.Tag
	if err := c.MustRecord(bucketTags, keyOf(repository, name), &tag); err != nil {
		return err
	}
	return c.noteTagTime(repository, name, nil, &tag)
}

// checkTagsSorted fails while not all tags are sorted by time and version. Errors: ErrLevel, ErrTagsUnsorted.
func (v view) checkTagsSorted() error {
	level, err := v.Level()
	if err != nil {
		return err
	}
	if level < tagTimesLevel {
		return ErrLevel
	}
	if _, unsorted, err := v.Value(bucketCluster, []byte(keyTagTimes)); err != nil || unsorted {
		return errors.Join(err, ErrTagsUnsorted)
	}
	return nil
}

// newestTags returns the tags that were pushed last, at most limit, as time keys with the newest first. Errors: ErrLevel, ErrTagsUnsorted.
func (v view) newestTags(repository string, limit int) (places []string, err error) {
	if err := v.checkTagsSorted(); err != nil {
		return nil, err
	}
	err = v.ScanBack(bucketTagsByTime, keyOf(repository, ""), behindTags(repository, ""), func(place, _ []byte) error {
		if len(places) == limit {
			return errStop
		}
		places = append(places, string(place))
		return nil
	})
	return places, err
}

// behindTags returns the key of a place among a repository's tags; without one, a key behind them all.
func behindTags(repository, place string) []byte {
	end := keyOf(repository, place)
	if place == "" {
		end[len(end)-1]++
	}
	return end
}
