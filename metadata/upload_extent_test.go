package metadata

import (
	"errors"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// TestTooManyExtents: what an upload can't take gets an answer that says so, at every level, and is not in the log.
func TestTooManyExtents(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	joinNodes(t, s, "n1")
	still(log.machine) // to sync is a transaction, too
	for level := OldestLevel; level <= NewestLevel; level++ {
		raiseTo(t, s, level)
		upload, err := createUpload(t.Context(), s, "app", "", 0)
		if err != nil {
			t.Fatal(err)
		}
		noError(t, log.machine.Sync())
		// As if all but one had come.
		record := &proto.UploadRecord{Repository: "app", ExtentCount: MaxExtents - 1}
		if level < uploadExtentsLevel {
			record.ExtentIds, record.ExtentCount = make([][]byte, MaxExtents-1), 0
		}
		err = update(log.machine, func(c *commandTx) error { return c.put(bucketUploads, keyOf(upload.GetId()), record) })
		if err != nil {
			t.Fatal(err)
		}
		before, two := log.last, []*proto.Extent{extentOf("a", 1, "n1"), extentOf("b", 1, "n1")}
		extendErr := s.ExtendUpload(t.Context(), &proto.ExtendUpload{Id: upload.GetId(), Repository: "app", Extents: two})
		commitErr := s.CommitBlob(t.Context(), &proto.CommitBlob{Repository: "app", Digest: digestOf("a"), Size: 2, UploadId: upload.GetId(), Extents: two})
		if !errors.Is(extendErr, ErrTooManyExtents) || !errors.Is(commitErr, ErrTooManyExtents) || log.last != before {
			t.Errorf("level %d, two more: %v, %v", level, extendErr, commitErr)
		}
	}
}
