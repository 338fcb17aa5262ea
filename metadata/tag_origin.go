package metadata

import (
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A tag's record says where the tag came from: who pushed it, whether it is a copy of another registry's, and who restored it.
// The change that moves or deletes a tag keeps that record, since the push may have left the trail long before a restore.

// TagOriginLevel is the level from which a manifest may be put with a TagOrigin, and restores keep the account that pushed.
const TagOriginLevel = 3

// restoredRankLevel is the level from which a restored tag keeps its rank for retention, as a copy keeps that at its source.
const restoredRankLevel = 6

// pushedTag returns the record of a tag that the current command sets.
func (c *commandTx) pushedTag(digest string, unixMS int64) *proto.Tag {
	tag := &proto.Tag{Digest: digest, UpdatedUnixMs: unixMS}
	if c.level >= tagTimesLevel {
		tag.Account, tag.Imported = c.account, c.tagImport() != nil
	}
	if origin := c.command.GetPutManifest().GetOrigin(); origin != nil { // Another registry's clock may be ahead.
		tag.Origin = &proto.TagOrigin{PushedUnixMs: min(max(origin.GetPushedUnixMs(), 0), c.now)}
	}
	return tag
}

// restoredTag returns the record of a tag that the current command restores. earlier is its old record, or nil. A tag that gets
// its old time back also keeps its age at the source, and from restoredRankLevel on any other does.
func (c *commandTx) restoredTag(digest string, unixMS int64, earlier *proto.Tag) *proto.Tag {
	tag := c.pushedTag(digest, unixMS)
	if c.level < TagOriginLevel {
		return tag
	}
	tag.Account = earlier.GetAccount()
	tag.Restoration = &proto.TagRestoration{Account: c.account}
	if (unixMS == earlier.GetUpdatedUnixMs() || c.level >= restoredRankLevel) && isCopy(earlier) {
		tag.Origin, tag.Imported = &proto.TagOrigin{PushedUnixMs: earlier.GetOrigin().GetPushedUnixMs()}, tag.GetImported() || earlier.GetImported()
	}
	return tag
}

// forHistory returns what a change keeps of a tag's old record; nil for a new tag.
func (c *commandTx) forHistory(old *proto.Tag) *proto.Tag {
	if c.level < TagOriginLevel || old.GetDigest() == "" {
		return nil
	}
	kept := pb.CloneOf(old)
	kept.Digest = ""
	return kept
}

// earlierRecord returns who pushed a tag when it last pointed at a digest, and its rank, as far as its history tells; nil if it does not.
// A tag that is only moved back keeps the rank that it has now, or a rollback would make it the next to go.
func (s *Store) earlierRecord(v view, repository, tag, digest string) (*proto.Tag, error) {
	current := &proto.Tag{}
	if _, err := v.Record(bucketTags, keyOf(repository, tag), current); err != nil {
		return nil, err
	}
	old, err := current, error(nil)
	if current.GetDigest() != digest {
		old, err = s.recordInHistory(v, repository, tag, digest)
	}
	if old == nil {
		return nil, err
	}
	earlier := &proto.Tag{Account: old.GetAccount()}
	if current.GetDigest() != "" {
		old = current
	}
	earlier.Origin = &proto.TagOrigin{PushedUnixMs: rankOf(old)}
	return earlier, err
}

func (s *Store) recordInHistory(v view, repository, tag, digest string) (old *proto.Tag, err error) {
	err = s.eachTagChange(v, repository, tag, func(c RecordedChange) bool {
		switch {
		case c.GetOldDigest() == digest && c.GetOldTag() != nil:
			old = c.GetOldTag()
		case c.GetNewDigest() == digest && c.GetCause() != proto.ChangeCause_CHANGE_CAUSE_RESTORE: // from before TagOriginLevel
			old = &proto.Tag{Account: c.GetAccount(), UpdatedUnixMs: c.GetTimeUnixMs()}
		}
		return old == nil
	})
	return old, err
}

// rankOf returns the time by which retention ranks a tag among the newest; 0 for a copy of unknown age.
func rankOf(tag *proto.Tag) int64 {
	if isCopy(tag) {
		return tag.GetOrigin().GetPushedUnixMs()
	}
	return tag.GetUpdatedUnixMs()
}

// isCopy reports whether an import or a mirror has set a tag. Before TagOriginLevel they left other marks.
func isCopy(tag *proto.Tag) bool {
	return tag.GetOrigin() != nil || tag.GetRestoration() == nil && (tag.GetImported() || strings.HasPrefix(tag.GetAccount(), "mirror:"))
}

// IsUntouchedCopy reports whether an import or a mirror has set a tag, and nobody has pushed or restored it since. What a standby
// has handed back was pushed there, although it has a copy's age.
func IsUntouchedCopy(tag *proto.Tag) bool {
	return isCopy(tag) && tag.GetRestoration() == nil && !strings.HasPrefix(tag.GetAccount(), "standby:")
}

// FirstPushed returns when a tag was pushed to the registry that it began in. It returns the zero time for a copy whose source has
// not told that.
func FirstPushed(tag *proto.Tag) time.Time {
	return timeOf(rankOf(tag))
}
