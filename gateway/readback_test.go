package gateway

import (
	"bytes"
	"context"
	"crypto/sha512"
	"encoding/hex"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// recordedFirst fails the test if unrecorded blobs are read.
type recordedFirst struct {
	*memoryBlobs
	t        *testing.T
	metadata *testMetadata
	reads    int
}

func (b *recordedFirst) Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error) {
	b.reads++
	recorded := b.metadata.upload("upload-1").GetExtents()
	for _, e := range extents {
		if !slices.ContainsFunc(recorded, func(r *proto.Extent) bool { return bytes.Equal(r.Id, e.Id) }) {
			b.t.Errorf("extent %x is read back and on no record: the sweep may take it meanwhile", e.Id)
		}
	}
	return b.memoryBlobs.Read(ctx, extents, offset, length)
}

// TestReadBackIsRecorded: a push that must be read again for another digest algorithm is recorded first, since that may
// take long.
func TestReadBackIsRecorded(t *testing.T) {
	r := &registry{t: t, metadata: newTestMetadata(t), blobs: newMemoryBlobs()}
	blobs := &recordedFirst{memoryBlobs: r.blobs, t: t, metadata: r.metadata}
	handler := New(Config{}, r.metadata, blobs)
	r.gateway = handler.(*gateway)
	r.server = startServer(t, handler)
	first, last := bytes.Repeat([]byte("a"), 3000), bytes.Repeat([]byte("b"), 2000)
	sum := sha512.Sum512(slices.Concat(first, last))
	location := r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location")
	r.want(http.StatusAccepted, http.MethodPatch, location, bytes.NewReader(first))
	r.want(http.StatusCreated, http.MethodPut, location+"?digest=sha512:"+hex.EncodeToString(sum[:]), bytes.NewReader(last))
	if blobs.reads == 0 {
		t.Error("nothing was read back")
	}
}
