package metadata

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Each owner's uploads in progress are counted, so that a program gone wild can't fill the cluster with uploads that
// never end. Uploads without an owner are not counted.
//
// Abandoned uploads would keep their owner from pushing until they expire. So from ownerUploadsLevel on, the one that
// has been idle longest gives way to a new one, if it has been idle for a while. Those begun below that level, without
// bytes since, just expire.

// ownerUploadsLevel is the level from which uploads are listed by owner.
const ownerUploadsLevel = 2

// UploadRest is how long an upload must have been idle before it gives way to another one of its owner.
const UploadRest = 10 * time.Minute

// isOwnersUpload reports whether an upload belongs in the list by owner, which has those in progress.
func (c *commandTx) isOwnersUpload(record *proto.UploadRecord) bool {
	return c.level >= ownerUploadsLevel && record.GetOwner() != "" && !isOver(record)
}

func ownerUploadKey(id string, record *proto.UploadRecord) []byte {
	return append(keyOf(record.GetOwner(), ""), timeKey(record.GetUpdatedUnixMs(), id)...)
}

// restingUpload returns the owner's upload that has been idle longest, if it has been since before a time.
func (v view) restingUpload(owner string, before int64) (id string, found bool, err error) {
	err = v.Scan(bucketOwnerUploads, span{Prefix: keyOf(owner, "")}, func(key, _ []byte) error {
		var since int64
		if since, id, err = splitTimeKey(key); err != nil {
			return err
		}
		found = since < before
		return errStop
	})
	return id, found, err
}

// giveWay cancels the owner's upload that has been idle longest, if that is long enough.
func (c *commandTx) giveWay(begin *proto.UploadBegin) (gave bool, err error) {
	if begin.GetRestLimitMs() == 0 {
		return false, nil
	}
	id, found, err := c.restingUpload(begin.GetOwner(), c.now-int64(begin.GetRestLimitMs()))
	if err != nil || !found {
		return false, err
	}
	var record proto.UploadRecord
	if err := c.MustRecord(bucketUploads, keyOf(id), &record); err != nil {
		return false, err
	}
	return true, c.cancelUpload(&proto.CancelUpload{Id: id, Repository: record.GetRepository(), Owner: begin.GetOwner(), AgeLimitMs: begin.GetAgeLimitMs()})
}

// countUpload counts a new upload, or refuses it if the owner has too many.
func (c *commandTx) countUpload(begin *proto.UploadBegin) error {
	owner, limit := begin.GetOwner(), begin.GetOwnerLimit()
	if owner == "" {
		return nil
	}
	if !isName(owner) {
		return invalid("upload's owner %q", owner)
	}
	count, err := c.uploadCount(owner)
	if err != nil {
		return err
	}
	if limit > 0 && count >= uint64(limit) {
		gave, err := c.giveWay(begin)
		if err != nil {
			return err
		}
		if gave {
			return c.count(bucketUploadsByOwner, owner, 1)
		}
		return refuse(proto.Refusal_REFUSAL_TOO_MANY_UPLOADS, "%s has %d uploads in progress, and at most %d are allowed", owner, count, limit)
	}
	return c.putUploadCount(owner, count+1)
}

// uncountUpload stops counting an upload that is finished, cancelled or expired.
func (c *commandTx) uncountUpload(owner string) error {
	if owner == "" {
		return nil
	}
	count, err := c.uploadCount(owner)
	if err != nil {
		return err
	}
	if count == 0 {
		return fmt.Errorf("%w: %s has an upload, but its count is 0", ErrCorrupt, owner)
	}
	return c.putUploadCount(owner, count-1)
}

// putUploadCount stores an owner's count. There is no record for 0.
func (c *commandTx) putUploadCount(owner string, count uint64) error {
	if count == 0 {
		return c.Remove(bucketUploadsByOwner, keyOf(owner))
	}
	return c.PutValue(bucketUploadsByOwner, keyOf(owner), binary.BigEndian.AppendUint64(nil, count))
}

func (v view) uploadCount(owner string) (uint64, error) { return v.Number(bucketUploadsByOwner, owner) }
