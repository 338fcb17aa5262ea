package metadata

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

func init() {
	declareCommand((*commandTx).commitBlob, commandKind{changesImages: true, addsContent: true, obeysQuotas: true})
}

// commitBlob makes a blob from an upload, from extents in the command, or from both, and links it.
// Repeating it is harmless.
func (c *commandTx) commitBlob(command *proto.CommitBlob) error {
	if !isName(command.GetRepository()) || !isName(command.GetDigest()) {
		return invalid("repository %q, digest %q", command.GetRepository(), command.GetDigest())
	}
	upload, stored, err := c.uploadToCommit(command)
	if err != nil {
		return err
	}
	switch upload.GetFinishedDigest() {
	case "": // The upload is still open.
	case command.GetDigest():
		return c.commitAgain(command)
	default:
		return refuse(proto.Refusal_REFUSAL_UPLOAD_FINISHED, "upload %s became %s", command.GetUploadId(), upload.GetFinishedDigest())
	}
	if upload.GetSize() != command.GetExpectedSize() {
		return refuseSize(command.GetUploadId(), upload.GetSize(), command.GetExpectedSize())
	}
	skipped := command.GetSkippedBytes()
	if skipped > command.GetExpectedSize() {
		return invalid("upload %s has %d bytes, fewer than the %d to leave out", command.GetUploadId(), command.GetExpectedSize(), skipped)
	}
	if size, ok := sizeOf(command.GetExpectedSize()-skipped, command.GetExtents()); !ok || size != command.GetSize() {
		return invalid("blob %s has %d bytes, but its extents have %d", command.GetDigest(), command.GetSize(), size)
	}
	recorded, err := c.uploadExtents(command.GetUploadId(), upload, 0)
	if err == nil && skipped > 0 {
		recorded, err = c.skipExtents(recorded, skipped)
	}
	if err != nil {
		return err
	}
	refills, err := c.noteRefill(command.GetDigest())
	if err != nil {
		return err
	}
	content := blobContent{
		digest: command.GetDigest(), size: command.GetSize(), uploadID: command.GetUploadId(),
		recorded: recorded, fresh: command.GetExtents(), refills: refills,
	}
	if err := c.storeBlob(content); err != nil {
		return err
	}
	if err := c.linkCommitted(command); err != nil {
		return err
	}
	if command.GetUploadId() == "" {
		return nil
	}
	return c.finishUpload(command.GetUploadId(), upload, stored, command.GetDigest())
}

// SkippedBytesLevel is the level from which a blob can leave out the first bytes of its upload.
const SkippedBytesLevel = 2

// skipExtents drops the extents with an upload's first bytes and returns the others.
func (c *commandTx) skipExtents(ids [][]byte, bytes uint64) (rest [][]byte, err error) {
	rest, left := ids, bytes
	for left > 0 && len(rest) > 0 {
		var record proto.ExtentRecord
		if err := c.MustRecord(bucketExtents, rest[0], &record); err != nil {
			return nil, err
		}
		if record.GetExtent().GetSize() > left {
			break
		}
		left -= record.GetExtent().GetSize()
		rest = rest[1:]
	}
	if left > 0 {
		return nil, invalid("no extent begins after the first %d bytes", bytes)
	}
	return rest, c.discardExtents(ids[:len(ids)-len(rest)])
}

// uploadToCommit returns the upload that becomes the blob, or an empty one if the command names none.
func (c *commandTx) uploadToCommit(command *proto.CommitBlob) (upload, stored *proto.UploadRecord, err error) {
	if command.GetUploadId() == "" {
		return &proto.UploadRecord{Repository: command.GetRepository()}, nil, nil
	}
	return c.uploadIn(command.GetRepository(), command.GetUploadId(), command.GetBegin())
}

// commitAgain answers a repeated commit, so that a client whose first answer was lost gets it again. It links
// the blob again if it was unlinked since. If the blob is gone or lost, the upload is unknown.
func (c *commandTx) commitAgain(command *proto.CommitBlob) error {
	var record proto.BlobRecord
	exists, err := c.Record(bucketBlobs, keyOf(command.GetDigest()), &record)
	if err != nil {
		return err
	}
	if !exists {
		return refuse(proto.Refusal_REFUSAL_UPLOAD_UNKNOWN, "upload %s became a blob that was deleted", command.GetUploadId())
	}
	lost, err := c.areLost(record.GetExtentIds())
	if err != nil {
		return err
	}
	if lost {
		return refuse(proto.Refusal_REFUSAL_UPLOAD_UNKNOWN, "upload %s became a blob that was lost", command.GetUploadId())
	}
	return c.linkCommitted(command)
}

// linkCommitted links a blob in the command's repository. A refill leaves all links as they are. A standby makes no link
// either, since the primary may have dropped it meanwhile: it adds and drops a reference, which begins the blob's grace.
func (c *commandTx) linkCommitted(command *proto.CommitBlob) error {
	if c.command.GetRefillSource() != "" {
		return nil
	}
	if c.command.GetFromPrimary() {
		return errors.Join(c.addReference(command.GetDigest()), c.dropReference(command.GetDigest(), c.now))
	}
	return c.link(command.GetRepository(), command.GetDigest())
}

// blobContent is what storeBlob makes a blob from.
type blobContent struct {
	digest string
	size   uint64
	// uploadID is empty for content that was not uploaded.
	uploadID string
	// recorded are the ids of the upload's extents; fresh are the extents that follow them.
	recorded [][]byte
	fresh    []*proto.Extent
	// refills says that the extents on record are replaced, even if they count as sound.
	refills bool
}

// storeBlob writes the blob's record without a reference; the caller adds one in the same command. If the
// cluster has the content, the new extents become garbage, unless the old ones are lost: then the new ones
// replace them, so that pushing a blob again heals it.
func (c *commandTx) storeBlob(content blobContent) error {
	var record proto.BlobRecord
	known, err := c.Record(bucketBlobs, keyOf(content.digest), &record)
	if err != nil {
		return err
	}
	if known {
		if record.GetSize() != content.size {
			return invalid("blob %s has %d bytes, not %d", content.digest, record.GetSize(), content.size)
		}
		lost, err := c.areLost(record.GetExtentIds())
		if err != nil {
			return err
		}
		if !lost && !content.refills {
			return c.discardDuplicate(content.digest, content.fresh, content.recorded)
		}
		if err := c.dropExtents(record.GetExtentIds()); err != nil {
			return err
		}
	} else {
		record = proto.BlobRecord{Size: content.size, CreatedUnixMs: c.now}
		c.stored = append(c.stored, &proto.Blob{Digest: content.digest, Size: content.size})
		if err := c.count(bucketCluster, keyBlobCount, 1); err != nil {
			return err
		}
	}
	if err := c.checkContent(content); err != nil {
		return err
	}
	record.ExtentIds = append(slices.Clip(content.recorded), idsOf(content.fresh)...)
	if len(record.ExtentIds) > MaxExtents {
		return invalid("blob %s has %d extents, more than %d", content.digest, len(record.ExtentIds), MaxExtents)
	}
	owner := &proto.ExtentRecord_BlobDigest{BlobDigest: content.digest}
	if err := c.recordExtents(content.fresh, &proto.ExtentRecord{Owner: owner}); err != nil {
		return err
	}
	if err := c.ownExtents(content.recorded, content.digest); err != nil {
		return err
	}
	return c.put(bucketBlobs, keyOf(content.digest), &record)
}

// checkContent refuses extents that a blob could not be read from.
func (c *commandTx) checkContent(content blobContent) error {
	lost, err := c.areLost(content.recorded)
	if err != nil {
		return err
	}
	if lost {
		return refuse(proto.Refusal_REFUSAL_UPLOAD_LOST, "upload %s has lost too many shards to be read", content.uploadID)
	}
	fresh, _ := sizeOf(0, content.fresh) // The caller has checked that this is at most content.size.
	return c.checkExtents(content.fresh, content.size-fresh)
}

// blob returns a blob, including its extents.
func (v view) blob(digest string) (*proto.Blob, error) {
	var record proto.BlobRecord
	if err := v.MustRecord(bucketBlobs, keyOf(digest), &record); err != nil {
		return nil, err
	}
	extents, err := v.extents(record.GetExtentIds())
	if err != nil {
		return nil, err
	}
	return &proto.Blob{Digest: digest, Size: record.GetSize(), Extents: extents}, nil
}

// Blobs returns up to limit blobs from this node's state, sorted by digest, starting after the given digest
// or at the first if that is empty. A result shorter than limit is the last. Errors: ErrCorrupt, ErrClosed.
func (s *Store) Blobs(after string, limit int) (blobs []*proto.Blob, err error) {
	err = s.machine.view(func(v view) error {
		digests, _, err := v.Suffixes(bucketBlobs, span{After: []byte(after)}, limit)
		if err != nil {
			return err
		}
		blobs = make([]*proto.Blob, len(digests))
		for i, digest := range digests {
			if blobs[i], err = v.blob(digest); err != nil {
				return err
			}
		}
		return nil
	})
	return blobs, err
}

// LacksBlob reports whether this node's state has no record of a blob. It reports false if the state can't be read.
func (s *Store) LacksBlob(digest string) bool {
	record, err := s.localRecord[*proto.BlobRecord](bucketBlobs, keyOf(digest))
	return err == nil && record == nil
}

// StoredBlob returns a blob, whether or not any repository links it. Errors: ErrBlobUnknown, ErrUnavailable.
func (s *Store) StoredBlob(ctx context.Context, digest string) (blob *proto.Blob, err error) {
	if !isName(digest) {
		return nil, ErrBlobUnknown
	}
	err = s.readContent(ctx, func(v view) error {
		known, err := v.Record(bucketBlobs, keyOf(digest), &proto.BlobRecord{})
		if err != nil {
			return err
		}
		if !known {
			return ErrBlobUnknown
		}
		blob, err = v.blob(digest)
		return err
	})
	return blob, err
}

// CommitBlob makes a blob from an upload and the extents that are not recorded yet, and links it in the repository.
// Content that the cluster already has is only linked. Repeating it is harmless. With Begin, the upload may have no
// record yet. Errors: ErrUploadUnknown, ErrUploadFinished, ErrUploadSize, ErrUploadLost, ErrTooManyUploads,
// ErrTooManyExtents, ErrQuota, ErrHolderUnknown, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) CommitBlob(ctx context.Context, commit *proto.CommitBlob) error {
	if err := s.checkExtentCount(commit.GetUploadId(), len(commit.GetExtents())); err != nil {
		return err
	}
	s.limitAge(commit.GetBegin())
	_, err := s.proposeWithinQuota(ctx, &proto.Command{Body: &proto.Command_CommitBlob{CommitBlob: commit}})
	if errors.Is(err, ErrQuota) && commit.GetUploadId() != "" {
		// Clients don't come back to a refused upload. If this fails, the upload expires.
		_ = s.CancelUpload(ctx, commit.GetRepository(), commit.GetUploadId(), commit.GetBegin().GetOwner())
	}
	return err
}
