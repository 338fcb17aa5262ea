package metadata

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func init() {
	declareCommand((*commandTx).extendUpload, commandKind{changesImages: true, addsContent: true})
	declareCommand((*commandTx).cancelUpload, commandKind{atStandby: true})
}

// uploadIn returns the record of an upload to the repository, or a refusal. If there is none yet and begin allows it,
// it returns a new record. stored is the same record if the state has it, and nil otherwise, as putUpload wants it.
func (c *commandTx) uploadIn(repository, id string, begin *proto.UploadBegin) (record, stored *proto.UploadRecord, err error) {
	record = &proto.UploadRecord{}
	found, err := c.Record(bucketUploads, keyOf(id), record)
	switch {
	case err != nil:
		return nil, nil, err
	case !found && begin != nil && mayBegin(id, repository, begin.GetOwner(), c.now, begin.GetAgeLimitMs()):
		record, err = c.beginUpload(repository, id, begin)
		return record, nil, err
	case !found || record.GetRepository() != repository || record.GetCancelled():
		return nil, nil, refuse(proto.Refusal_REFUSAL_UPLOAD_UNKNOWN, "upload %q in repository %q", id, repository)
	}
	return record, record, nil
}

// beginUpload counts a new upload for its owner and returns its record.
func (c *commandTx) beginUpload(repository, id string, begin *proto.UploadBegin) (*proto.UploadRecord, error) {
	if !isName(repository) {
		return nil, invalid("upload %q in repository %q", id, repository)
	}
	if err := c.countUpload(begin); err != nil {
		return nil, err
	}
	return &proto.UploadRecord{Repository: repository, CreatedUnixMs: c.now, Owner: begin.GetOwner()}, nil
}

// openUploadIn is uploadIn for uploads that are not finished.
func (c *commandTx) openUploadIn(repository, id string, begin *proto.UploadBegin) (record, stored *proto.UploadRecord, err error) {
	record, stored, err = c.uploadIn(repository, id, begin)
	if err == nil && record.GetFinishedDigest() != "" {
		err = refuse(proto.Refusal_REFUSAL_UPLOAD_FINISHED, "upload %s became %s", id, record.GetFinishedDigest())
	}
	return record, stored, err
}

// refuseSize refuses a command with the upload's actual size, so that the caller can go on from there.
func refuseSize(id string, size, expected uint64) error {
	return &refusal{&proto.Result{
		Refusal:    proto.Refusal_REFUSAL_UPLOAD_SIZE,
		Detail:     fmt.Sprintf("upload %q has %d bytes, not %d", id, size, expected),
		UploadSize: size,
	}}
}

func (c *commandTx) extendUpload(command *proto.ExtendUpload) error {
	record, stored, err := c.openUploadIn(command.GetRepository(), command.GetId(), command.GetBegin())
	if err != nil {
		return err
	}
	if record.GetSize() != command.GetExpectedSize() {
		return refuseSize(command.GetId(), record.GetSize(), command.GetExpectedSize())
	}
	if command.GetRewrittenBytes() > record.GetSize() {
		return invalid("upload %s has %d bytes, fewer than the %d to rewrite", command.GetId(), record.GetSize(), command.GetRewrittenBytes())
	}
	kept := record.GetSize() - command.GetRewrittenBytes()
	size, ok := sizeOf(kept, command.GetExtents())
	// From uploadExtentsLevel on, growUpload checks the number of extents.
	tooManyExtents := c.level < uploadExtentsLevel && len(record.GetExtentIds())+len(command.GetExtents()) > MaxExtents
	if !ok || size < record.GetSize() || tooManyExtents {
		return invalid("upload %s would become too large, or shrink", command.GetId())
	}
	if err := c.checkExtents(command.GetExtents(), kept); err != nil {
		return err
	}
	if c.level < uploadExtentsLevel {
		record.ExtentIds = append(record.GetExtentIds(), idsOf(command.GetExtents())...)
	} else if err := c.growUpload(command.GetId(), record, command.GetExtents(), kept); err != nil {
		return err
	}
	owner := &proto.ExtentRecord_UploadId{UploadId: command.GetId()}
	if err := c.recordExtents(command.GetExtents(), &proto.ExtentRecord{Owner: owner}); err != nil {
		return err
	}
	return c.putUpload(command.GetId(), stored, &proto.UploadRecord{
		Repository:    record.GetRepository(),
		Size:          size,
		HashStates:    command.GetHashStates(),
		ExtentIds:     record.GetExtentIds(),
		ExtentCount:   record.GetExtentCount(),
		CreatedUnixMs: record.GetCreatedUnixMs(),
		Owner:         record.GetOwner(),
	})
}

// finishUpload replaces the upload by a marker, so that a commit gets the same answer again if the first was lost.
func (c *commandTx) finishUpload(id string, record, stored *proto.UploadRecord, digest string) error {
	if err := c.uncountUpload(record.GetOwner()); err != nil {
		return err
	}
	if err := c.unlistUploadExtents(id, 0); err != nil {
		return err
	}
	return c.putUpload(id, stored, &proto.UploadRecord{
		Repository:     record.GetRepository(),
		Size:           record.GetSize(),
		CreatedUnixMs:  record.GetCreatedUnixMs(),
		FinishedDigest: digest,
		Owner:          record.GetOwner(),
	})
}

// cancelUpload deletes an upload. It leaves a marker as long as the upload's id could begin it again.
func (c *commandTx) cancelUpload(command *proto.CancelUpload) error {
	id, repository := command.GetId(), command.GetRepository()
	canBegin := mayBegin(id, repository, command.GetOwner(), c.now, command.GetAgeLimitMs())
	recorded, err := c.Has(bucketUploads, keyOf(id))
	if err != nil {
		return err
	}
	if recorded || !canBegin { // With neither a record nor a valid id, openUploadIn refuses the command.
		record, _, err := c.openUploadIn(repository, id, nil)
		if err != nil {
			return err
		}
		if err := c.dropUpload(id, record); err != nil {
			return err
		}
	}
	if !canBegin {
		return nil
	}
	return c.putUpload(id, nil, &proto.UploadRecord{Repository: repository, CreatedUnixMs: c.now, Cancelled: true})
}

// putUpload stores an upload that has changed now. old is the record that it replaces, or nil.
func (c *commandTx) putUpload(id string, old, record *proto.UploadRecord) error {
	record.UpdatedUnixMs = c.now
	if old != nil {
		// A proposer whose clock is behind must not make an upload look older.
		record.UpdatedUnixMs = max(c.now, old.GetUpdatedUnixMs())
		if err := c.markUploadTime(id, old, false); err != nil {
			return err
		}
	}
	if err := c.markUploadTime(id, record, true); err != nil {
		return err
	}
	return c.put(bucketUploads, keyOf(id), record)
}

// dropUpload deletes an upload and the extents that it still owns.
func (c *commandTx) dropUpload(id string, record *proto.UploadRecord) error {
	if !isOver(record) {
		if err := c.uncountUpload(record.GetOwner()); err != nil {
			return err
		}
	}
	extents, err := c.uploadExtents(id, record, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(c.unlistUploadExtents(id, 0), c.discardExtents(extents)); err != nil {
		return err
	}
	if err := c.markUploadTime(id, record, false); err != nil {
		return err
	}
	return c.Remove(bucketUploads, keyOf(id))
}

// isOver reports whether an upload is finished or cancelled.
func isOver(record *proto.UploadRecord) bool {
	return record.GetFinishedDigest() != "" || record.GetCancelled()
}

// Uploads in progress and finished ones expire at different ages, so each kind has its own part of the bucket.
const (
	uploadOpen     = "o"
	uploadFinished = "f"
)

func uploadTimeKey(id string, record *proto.UploadRecord) []byte {
	part := uploadOpen
	if isOver(record) {
		part = uploadFinished
	}
	return append([]byte(part), timeKey(record.GetUpdatedUnixMs(), id)...)
}

// markUploadTime lists an upload by the time of its last change, or takes it off those lists.
func (c *commandTx) markUploadTime(id string, record *proto.UploadRecord, present bool) error {
	if c.isOwnersUpload(record) {
		if err := c.setMark(bucketOwnerUploads, ownerUploadKey(id, record), present); err != nil {
			return err
		}
	}
	return c.setMark(bucketUploadsByTime, uploadTimeKey(id, record), present)
}

// NewUpload begins an upload to the repository, which need not exist, and returns its id. The upload gets a record with
// its first bytes, which must come within StoreConfig.FinishedTTL. The owner is who begins it, such as "user:NAME", or
// empty if nobody logs in. An owner with ownerLimit uploads on record gets no more, unless one has been idle for
// UploadRest and gives way; 0 means no limit. Errors: ErrTooManyUploads, ErrUnavailable.
func (s *Store) NewUpload(ctx context.Context, repository, owner string, ownerLimit int) (id string, err error) {
	now := s.cfg.Now()
	err = s.read(ctx, func(v view) error {
		clock, err := v.clock()
		if err != nil {
			return err
		}
		now = time.UnixMilli(max(now.UnixMilli(), clock)) // The state's clock measures the upload's age: see setClock.
		return s.checkUploadCount(v, owner, ownerLimit)
	})
	if err != nil {
		return "", err
	}
	return newUploadID(repository, owner, now), nil
}

// CheckUploads reports from this node's state, before any bytes come, whether the owner may have another upload on
// record. Error: ErrTooManyUploads.
func (s *Store) CheckUploads(owner string, ownerLimit int) error {
	return s.machine.view(func(v view) error { return s.checkUploadCount(v, owner, ownerLimit) })
}

func (s *Store) checkUploadCount(v view, owner string, limit int) error {
	if owner == "" || limit == 0 {
		return nil
	}
	count, err := v.uploadCount(owner)
	if err != nil || count < uint64(limit) {
		return err
	}
	// At the limit, an upload that has been idle for UploadRest makes room.
	if _, rests, err := v.restingUpload(owner, s.cfg.Now().Add(-UploadRest).UnixMilli()); err != nil || rests {
		return err
	}
	return fmt.Errorf("%w: %s has %d in progress", ErrTooManyUploads, owner, count)
}

// limitAge sets the age up to which an upload can get its record, and the idle time after which an older one is evicted for it.
func (s *Store) limitAge(begin *proto.UploadBegin) {
	if begin == nil {
		return
	}
	begin.AgeLimitMs = s.ageLimit()
	if begin.GetOwnerLimit() > 0 {
		begin.RestLimitMs = uint64(UploadRest.Milliseconds())
	}
}

// ageLimit is how long an id can begin an upload. It must not exceed the time for which finished uploads are
// remembered.
func (s *Store) ageLimit() uint64 { return uint64(s.cfg.FinishedTTL.Milliseconds()) }

// Upload returns an upload to the repository. A finished one has its digest, but neither extents nor hash states.
// An upload without a record exists only for its owner. Errors: ErrUploadUnknown, ErrUnavailable.
func (s *Store) Upload(ctx context.Context, repository, id, owner string) (*proto.Upload, error) {
	return s.UploadFrom(ctx, repository, id, owner, 0)
}

// UploadFrom is Upload with only the extents at an offset or later. An upload can have very many, and appending needs none of them.
func (s *Store) UploadFrom(ctx context.Context, repository, id, owner string, offset uint64) (upload *proto.Upload, err error) {
	err = s.read(ctx, func(v view) error {
		var record proto.UploadRecord
		found, err := v.Record(bucketUploads, keyOf(id), &record)
		if err != nil {
			return err
		}
		if !found {
			upload, err = s.uploadWithoutRecord(v, repository, id, owner)
			return err
		}
		if record.GetRepository() != repository || record.GetCancelled() {
			return ErrUploadUnknown
		}
		wanted, err := v.wantedExtents(id, &record, offset)
		if err != nil {
			return err
		}
		extents, err := v.extents(wanted)
		if err != nil {
			return err
		}
		upload = &proto.Upload{
			Id:             id,
			Repository:     record.GetRepository(),
			Size:           record.GetSize(),
			HashStates:     record.GetHashStates(),
			Extents:        extents,
			CreatedUnixMs:  record.GetCreatedUnixMs(),
			UpdatedUnixMs:  record.GetUpdatedUnixMs(),
			FinishedDigest: record.GetFinishedDigest(),
			Owner:          record.GetOwner(),
			ExtentCount:    record.GetExtentCount(),
		}
		return nil
	})
	return upload, err
}

// uploadWithoutRecord returns an upload without a record, if by the state's clock it can still get one. Error:
// ErrUploadUnknown.
func (s *Store) uploadWithoutRecord(v view, repository, id, owner string) (*proto.Upload, error) {
	clock, err := v.clock()
	if err != nil {
		return nil, err
	}
	if !mayBegin(id, repository, owner, clock, s.ageLimit()) {
		return nil, ErrUploadUnknown
	}
	begun, _ := uploadBegun(id, repository, owner)
	return &proto.Upload{Id: id, Repository: repository, Owner: owner, CreatedUnixMs: begun, UpdatedUnixMs: begun}, nil
}

// ExtendUpload appends durable extents to an upload, if its size is still the expected one. With Begin, it may have no
// record yet. Errors: ErrUploadUnknown, ErrUploadFinished, ErrUploadSize, ErrTooManyUploads, ErrTooManyExtents,
// ErrHolderUnknown, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ExtendUpload(ctx context.Context, extend *proto.ExtendUpload) error {
	if extend.GetRewrittenBytes() == 0 {
		if err := s.checkExtentCount(extend.GetId(), len(extend.GetExtents())); err != nil {
			return err
		}
	}
	s.limitAge(extend.GetBegin())
	return s.submit(ctx, extend)
}

// CancelUpload deletes the owner's upload in progress. Errors: ErrUploadUnknown, ErrUploadFinished, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) CancelUpload(ctx context.Context, repository, id, owner string) error {
	return s.submit(ctx, &proto.CancelUpload{Id: id, Repository: repository, Owner: owner, AgeLimitMs: s.ageLimit()})
}
