package metadata

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

// An upload gets an extent with each chunk, and there may be many thousands. So from uploadExtentsLevel on, its record
// only counts them, and a separate bucket lists them by their offset in the upload. This way a chunk costs the same
// however many preceded it. Below that level the record lists the extents, as a blob's does; the next chunk above it
// moves them to the bucket.

// uploadExtentsLevel is the level from which uploads have their extents in a bucket.
const uploadExtentsLevel = 2

// uploadExtentKey returns the key of the extent at an offset of the upload.
func uploadExtentKey(id string, offset uint64) []byte {
	return binary.BigEndian.AppendUint64(keyOf(id, ""), offset)
}

// uploadExtents returns the ids of an upload's extents that begin at offset from or later.
func (v view) uploadExtents(id string, record *proto.UploadRecord, from uint64) (ids [][]byte, err error) {
	if record.GetExtentCount() == 0 {
		return v.extentsFrom(record.GetExtentIds(), from)
	}
	s := span{Prefix: keyOf(id, "")}
	if from > 0 {
		s.After = binary.BigEndian.AppendUint64(nil, from-1)
	}
	err = v.Scan(bucketUploadExtents, s, func(_, extent []byte) error {
		ids = append(ids, bytes.Clone(extent))
		return nil
	})
	return ids, err
}

// extentsFrom drops the extents that begin before an offset.
func (v view) extentsFrom(ids [][]byte, from uint64) ([][]byte, error) {
	for offset := uint64(0); offset < from && len(ids) > 0; ids = ids[1:] {
		var record proto.ExtentRecord
		if err := v.MustRecord(bucketExtents, ids[0], &record); err != nil {
			return nil, err
		}
		offset += record.GetExtent().GetSize()
	}
	return ids, nil
}

// growUpload lists new extents after the upload's first kept bytes, in place of those that follow there.
func (c *commandTx) growUpload(id string, record *proto.UploadRecord, extents []*proto.Extent, kept uint64) error {
	if err := c.listUploadExtents(id, record); err != nil {
		return err
	}
	if kept < record.GetSize() {
		if err := c.cutUpload(id, record, kept); err != nil {
			return err
		}
	}
	record.ExtentCount += uint32(len(extents))
	if record.GetExtentCount() > MaxExtents {
		return invalid("upload %s would have %d extents, more than %d", id, record.GetExtentCount(), MaxExtents)
	}
	for _, e := range extents {
		if err := c.PutValue(bucketUploadExtents, uploadExtentKey(id, kept), e.GetId()); err != nil {
			return err
		}
		kept += e.GetSize()
	}
	return nil
}

// cutUpload drops the extents after the upload's first kept bytes. One of them must begin exactly there.
func (c *commandTx) cutUpload(id string, record *proto.UploadRecord, kept uint64) error {
	begins, err := c.Has(bucketUploadExtents, uploadExtentKey(id, kept))
	if err != nil {
		return err
	}
	if !begins {
		return invalid("no extent of upload %s begins at byte %d", id, kept)
	}
	ids, err := c.uploadExtents(id, record, kept)
	if err != nil {
		return err
	}
	if err := c.unlistUploadExtents(id, kept); err != nil {
		return err
	}
	record.ExtentCount -= uint32(len(ids))
	return c.discardExtents(ids) // The new extents include their bytes.
}

// listUploadExtents moves the extents listed in an upload's record to the bucket.
func (c *commandTx) listUploadExtents(id string, record *proto.UploadRecord) error {
	offset := uint64(0)
	for _, extent := range record.GetExtentIds() {
		var stored proto.ExtentRecord
		if err := c.MustRecord(bucketExtents, extent, &stored); err != nil {
			return err
		}
		if err := c.PutValue(bucketUploadExtents, uploadExtentKey(id, offset), extent); err != nil {
			return err
		}
		offset += stored.GetExtent().GetSize()
	}
	record.ExtentCount += uint32(len(record.GetExtentIds()))
	record.ExtentIds = nil
	return nil
}

// unlistUploadExtents removes the extents at an offset or later from the list, but does not drop them.
func (c *commandTx) unlistUploadExtents(id string, from uint64) error {
	if c.level < uploadExtentsLevel {
		return nil
	}
	prefix, s := keyOf(id, ""), span{Prefix: keyOf(id, "")}
	if from > 0 {
		s.After = binary.BigEndian.AppendUint64(nil, from-1)
	}
	offsets, _, err := c.Suffixes(bucketUploadExtents, s, MaxExtents)
	for _, offset := range offsets {
		err = errors.Join(err, c.Remove(bucketUploadExtents, append(prefix[:len(prefix):len(prefix)], offset...)))
	}
	return err
}

// replaceInUpload replaces an extent in its upload's list by others with the same bytes.
func (c *commandTx) replaceInUpload(uploadID string, id []byte, next []*proto.Extent) error {
	var upload proto.UploadRecord
	if err := c.MustRecord(bucketUploads, keyOf(uploadID), &upload); err != nil {
		return err
	}
	if upload.GetExtentCount() == 0 {
		exchanged, err := replaceID(upload.GetExtentIds(), id, idsOf(next))
		if err != nil {
			return err
		}
		upload.ExtentIds = exchanged
		return c.put(bucketUploads, keyOf(uploadID), &upload)
	}
	if int(upload.GetExtentCount())+len(next) > MaxExtents {
		return invalid("extent %x can't be replaced: its owner would have more than %d extents", id, MaxExtents)
	}
	offset, err := c.uploadExtentOffset(uploadID, id)
	if err != nil {
		return err
	}
	for _, e := range next {
		if err := c.PutValue(bucketUploadExtents, uploadExtentKey(uploadID, offset), e.GetId()); err != nil {
			return err
		}
		offset += e.GetSize()
	}
	upload.ExtentCount += uint32(len(next)) - 1
	return c.put(bucketUploads, keyOf(uploadID), &upload)
}

// uploadExtentOffset returns an extent's offset in its upload.
func (v view) uploadExtentOffset(uploadID string, id []byte) (offset uint64, err error) {
	found := false
	err = v.Scan(bucketUploadExtents, span{Prefix: keyOf(uploadID, "")}, func(begins, extent []byte) error {
		if !bytes.Equal(extent, id) {
			return nil
		}
		offset, found = binary.BigEndian.Uint64(begins), true
		return errStop
	})
	if err == nil && !found {
		err = fmt.Errorf("%w: upload %s does not list its extent %x", ErrCorrupt, uploadID, id)
	}
	return offset, err
}

// wantedExtents returns the ids of the extents that the caller of UploadFrom wants.
func (v view) wantedExtents(id string, record *proto.UploadRecord, from uint64) ([][]byte, error) {
	if from >= record.GetSize() {
		return nil, nil
	}
	return v.uploadExtents(id, record, from)
}

// checkExtentCount returns ErrTooManyExtents if, by this node's state, the upload can't have so many more extents.
func (s *Store) checkExtentCount(id string, more int) error {
	if id == "" || more == 0 {
		return nil
	}
	record, err := s.localRecord[*proto.UploadRecord](bucketUploads, keyOf(id))
	if err != nil {
		return err
	}
	count := int(record.GetExtentCount()) + len(record.GetExtentIds())
	if count+more > MaxExtents {
		return fmt.Errorf("%w: upload %s has %d of at most %d", ErrTooManyExtents, id, count, MaxExtents)
	}
	return nil
}
