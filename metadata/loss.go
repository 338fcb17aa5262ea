package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Whether a blob is lost follows from the records of its extents (isLost). A Loss adds what has been done about it, and
// whether reads fail although the records count enough shards.

// LossLevel is the level from which lost blobs have a record, and are refilled.
const LossLevel = 6

const (
	// unreadableLevel is the level from which a blob is also refilled because reads of it fail.
	unreadableLevel = 7
	// maxReviewed bounds the blobs of one ReviewLosses.
	maxReviewed = 100
	// maxTried bounds the sources that a Loss lists.
	maxTried = 256
	// MaxTriedText bounds the bytes of each of their texts.
	MaxTriedText = 300
)

// bucketLosses has a Loss for each digest.
var bucketLosses = declareBucket("losses", LossLevel, &proto.Loss{}, leftOut(ofShards), NotDumped)

func init() {
	declareCommand((*commandTx).reviewLosses, commandKind{level: LossLevel, atStandby: true})
	declareCommand((*commandTx).noteFailedRefill, commandKind{level: LossLevel, atStandby: true})
}

func (c *commandTx) reviewLosses(command *proto.ReviewLosses) error {
	digests := command.GetDigests()
	if len(digests) > maxReviewed || slices.ContainsFunc(digests, func(digest string) bool { return !isName(digest) }) {
		return invalid("give at most %d digests of blobs", maxReviewed)
	}
	for _, digest := range digests {
		if command.Unreadable != nil {
			if err := c.markUnreadable(digest, command.GetUnreadable()); err != nil {
				return err
			}
			continue
		}
		loss, err := c.currentLoss(digest)
		if err != nil {
			return err
		}
		if loss == nil {
			err = c.Remove(bucketLosses, keyOf(digest))
		} else {
			err = c.put(bucketLosses, keyOf(digest), loss)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markUnreadable records the outcome of reading a blob, in a Loss that the next review completes or drops. A refill overrules that outcome.
func (c *commandTx) markUnreadable(digest string, unreadable bool) error {
	loss, err := c.view.findRecord[*proto.Loss](bucketLosses, keyOf(digest))
	if err != nil || loss.GetRefilledFrom() != "" {
		return err
	}
	loss = cmp.Or(loss, &proto.Loss{Digest: digest, SinceUnixMs: c.now})
	loss.Unreadable = unreadable
	return c.put(bucketLosses, keyOf(digest), loss)
}

// currentLoss returns a blob's Loss as it should be now; nil if the blob needs no refill.
func (c *commandTx) currentLoss(digest string) (*proto.Loss, error) {
	blob, lost, err := c.extentsToRefill(digest)
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	loss, err := c.view.findRecord[*proto.Loss](bucketLosses, keyOf(digest))
	if loss == nil || loss.GetRefilledFrom() != "" {
		loss = &proto.Loss{Digest: digest, SinceUnixMs: c.now}
	}
	sizes := []uint64{blob.GetSize()}
	for _, extent := range lost {
		sizes = append(sizes, extent.GetSize())
	}
	slices.Sort(sizes)
	loss.Sizes = slices.Compact(sizes)
	return loss, err
}

// extentsToRefill is lostExtents, but returns all extents of a blob that only its Loss knows to be unreadable.
func (v view) extentsToRefill(digest string) (blob *proto.BlobRecord, lost []*proto.Extent, err error) {
	blob, lost, err = v.lostExtents(digest)
	if err != nil || len(lost) > 0 {
		return blob, lost, err
	}
	if level, err := v.Level(); err != nil || level < unreadableLevel {
		return blob, nil, err
	}
	loss, err := v.findRecord[*proto.Loss](bucketLosses, keyOf(digest))
	if loss.GetUnreadable() {
		lost, err = v.bareExtents(blob.GetExtentIds())
	}
	return blob, lost, err
}

// lostExtents returns a blob's record, which is nil if there is none, and those of its extents that are lost.
func (v view) lostExtents(digest string) (blob *proto.BlobRecord, lost []*proto.Extent, err error) {
	if blob, err = v.findRecord[*proto.BlobRecord](bucketBlobs, keyOf(digest)); err != nil {
		return nil, nil, err
	}
	extents, err := v.bareExtents(blob.GetExtentIds())
	for i := 0; i < len(extents) && err == nil; i++ {
		var isLost bool
		if isLost, err = v.isLost(extents[i : i+1]); isLost {
			lost = append(lost, extents[i])
		}
	}
	return blob, lost, err
}

func (c *commandTx) noteFailedRefill(command *proto.NoteFailedRefill) error {
	isTooLong := func(t *proto.TriedSource) bool {
		return max(len(t.GetSource()), len(t.GetNode()), len(t.GetFailure())) > MaxTriedText
	}
	if tried := command.GetTried(); !isName(command.GetDigest()) || len(tried) > maxTried || slices.ContainsFunc(tried, isTooLong) {
		return invalid("blob %q has too many sources, or their texts are too long", command.GetDigest())
	}
	loss, err := c.currentLoss(command.GetDigest())
	if err != nil || loss == nil {
		return err
	}
	if len(loss.GetTried()) == 0 { // From now on it is wanted, which edges learn in a review.
		if err := c.beginEdgeReview(); err != nil {
			return err
		}
	}
	loss.Tried = command.GetTried()
	if command.GetAnnounce() && !loss.GetAnnounced() {
		loss.Announced = true
		if err := c.announceLoss(loss); err != nil {
			return err
		}
	}
	return c.put(bucketLosses, keyOf(loss.GetDigest()), loss)
}

// noteRefill is the first step of a CommitBlob, and reports whether that refills a blob. It refuses one that has been deleted meanwhile.
func (c *commandTx) noteRefill(digest string) (refills bool, err error) {
	source := c.command.GetRefillSource()
	if source == "" {
		return false, nil
	}
	if len(source) > MaxTriedText {
		return false, invalid("the name of a source has more than %d bytes", MaxTriedText)
	}
	known, err := c.Has(bucketBlobs, keyOf(digest))
	if err != nil || !known {
		return false, cmp.Or(err, refuse(proto.Refusal_REFUSAL_BLOB_UNKNOWN, "%s was deleted", digest))
	}
	loss, err := c.currentLoss(digest)
	if err != nil || loss == nil {
		return false, err
	}
	loss.RefilledFrom = source
	loss.Unreadable = false
	return true, c.put(bucketLosses, keyOf(digest), loss)
}

// ReviewLosses brings the Loss of each blob up to date. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ReviewLosses(ctx context.Context, digests []string) error {
	for some := range slices.Chunk(digests, maxReviewed) {
		if err := s.submit(ctx, &proto.ReviewLosses{Digests: some}); err != nil {
			return err
		}
	}
	return nil
}

// NoteUnreadable records whether reads of a blob fail. While they do, it is refilled like a lost one. Errors: those of ReviewLosses.
func (s *Store) NoteUnreadable(ctx context.Context, digest string, unreadable bool) error {
	return s.submit(ctx, &proto.ReviewLosses{Digests: []string{digest}, Unreadable: &unreadable})
}

// NoteFailedRefill records what was tried for a lost blob. With announce, its images get their events, once. Errors:
// ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) NoteFailedRefill(ctx context.Context, digest string, tried []*proto.TriedSource, announce bool) error {
	return s.submit(ctx, &proto.NoteFailedRefill{Digest: digest, Tried: tried[:min(len(tried), maxTried)], Announce: announce})
}

// LocalLosses returns up to limit losses after a digest, from this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalLosses(after string, limit int) (losses []*proto.Loss, err error) {
	err = s.machine.view(func(v view) error {
		return v.scanRecords(bucketLosses, span{After: []byte(after)}, func(_ []byte, loss *proto.Loss) error {
			if len(losses) == limit {
				return errStop
			}
			losses = append(losses, loss)
			return nil
		})
	})
	return losses, err
}

// AllLocalLosses returns all losses in this node's state, sorted by digest. Errors: ErrCorrupt, ErrClosed.
func (s *Store) AllLocalLosses() (losses []*proto.Loss, err error) {
	err = s.visitRecords(bucketLosses, func(_ string, loss *proto.Loss) { losses = append(losses, loss) })
	return losses, err
}

// LocalLoss returns a blob's Loss in this node's state; nil if it has none. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalLoss(digest string) (*proto.Loss, error) {
	if !isName(digest) {
		return nil, nil
	}
	return s.localRecord[*proto.Loss](bucketLosses, keyOf(digest))
}

// IsWanted reports whether others should send a blob: it is lost, and the cluster's own sources have failed.
func (s *Store) IsWanted(digest string) bool {
	loss, err := s.LocalLoss(digest)
	return err == nil && len(loss.GetTried()) > 0 && s.IsLost(digest)
}

// IsLost reports whether this node's state has a blob that is lost or unreadable.
func (s *Store) IsLost(digest string) bool {
	lost, err := s.LostExtents(digest)
	return err == nil && len(lost) > 0
}

// LostExtents returns those of a blob's extents that need a refill, according to this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LostExtents(digest string) ([]*proto.Extent, error) {
	return s.readLocal(func(v view) ([]*proto.Extent, error) {
		_, lost, err := v.extentsToRefill(digest)
		return lost, err
	})
}

// FindLostBlobs returns the digests of the lost and unreadable blobs in this node's state. It reads only extents that lack a shard, so it
// is quick while all is well. Errors: ErrCorrupt, ErrClosed, and that of ctx.
func (s *Store) FindLostBlobs(ctx context.Context) (map[string]bool, error) {
	lost, _, err := s.FindLostWithout(ctx, func(string) bool { return false })
	return lost, err
}

// FindLostWithout is FindLostBlobs as if the absent nodes were down as well. It also returns the ids of the lost uploads.
func (s *Store) FindLostWithout(ctx context.Context, isAbsent func(nodeID string) bool) (blobs, uploads map[string]bool, err error) {
	blobs, uploads = map[string]bool{}, map[string]bool{}
	losses, err := s.AllLocalLosses()
	for _, loss := range losses {
		if loss.GetUnreadable() {
			blobs[loss.GetDigest()] = true
		}
	}
	missing := map[string]bool{"": true}
	for _, node := range s.LocalNodes() {
		missing[node.GetId()] = !countsShards(node) || isAbsent(node.GetId())
	}
	examine := func(v view, id string, _ []byte) error {
		var record proto.ExtentRecord
		err := v.MustRecord(bucketExtents, []byte(id), &record)
		switch extent := record.GetExtent(); {
		case missingShards(extent, missing) <= int(extent.GetLayout().GetParityShards()):
		case record.GetBlobDigest() != "":
			blobs[record.GetBlobDigest()] = true
		case record.GetUploadId() != "":
			uploads[record.GetUploadId()] = true
		}
		return err
	}
	err = errors.Join(err, s.eachRecord(ctx, bucketDegraded, nil, examine))
	for _, node := range s.LocalNodes() {
		if err == nil && missing[node.GetId()] {
			err = s.eachRecord(ctx, bucketShardsByNode, keyOf(node.GetId(), ""), examine)
		}
	}
	return blobs, uploads, err
}
