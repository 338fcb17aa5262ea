package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	atoll "github.com/atollregistry/atoll/proto"
)

// TestManyChunks pushes a blob in more chunks than it may have extents, under the race detector or among the quick tests in some thousand. Each costs as much as the first ones, and
// what is pulled is what was pushed. -v prints what a PATCH takes, from the gateway to the state on disk: shards, Raft and the HTTP server are missing.
func TestManyChunks(t *testing.T) {
	chunks, chunkBytes, marks := 70_000, 1<<10, []int{100, 1000, 10_000, 30_000, 69_900}
	if !needtest.All() || alloctest.RaceDetector {
		chunks, chunkBytes, marks = 3000, 8<<10, []int{100, 1000, 2900}
	}
	store := soloStore(t)
	if err := store.PutNode(t.Context(), &atoll.Node{Id: "n1", Name: "one"}, ""); err != nil {
		t.Fatal(err)
	}
	membertest.Raise(t, store, metadata.NewestLevel)
	handler := gateway.New(gateway.Config{Logger: zerolog.Nop()}, store, &heldBlobs{extents: map[string][]byte{}})
	ask := func(method, target string, body []byte, want int) *httptest.ResponseRecorder {
		t.Helper()
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(method, target, bytes.NewReader(body)))
		if w.Code != want {
			t.Fatalf("%s %s: %d %s", method, target, w.Code, w.Body)
		}
		return w
	}
	upload := ask(http.MethodPost, "/v2/app/blobs/uploads/", nil, http.StatusAccepted).Header().Get("Location")
	chunk, content := make([]byte, chunkBytes), sha256.New()
	took := make([]time.Duration, chunks)
	for i := range chunks {
		binary.BigEndian.PutUint64(chunk, uint64(i))
		content.Write(chunk)
		begun := time.Now()
		ask(http.MethodPatch, upload, chunk, http.StatusAccepted)
		took[i] = time.Since(begun)
	}
	median := func(mark int) time.Duration {
		return slices.Sorted(slices.Values(took[mark-99 : mark+100]))[99]
	}
	for _, mark := range marks {
		t.Logf("chunk %d: %s", mark, median(mark))
	}
	// Where each chunk costs in proportion to those before, the factor is a hundred and more.
	if first, last := median(marks[0]), median(marks[len(marks)-1]); last > 5*first+time.Millisecond {
		t.Errorf("a chunk took %s in the beginning and %s in the end", first, last)
	}
	digest := "sha256:" + hex.EncodeToString(content.Sum(nil))
	ask(http.MethodPut, upload+"?digest="+digest, nil, http.StatusCreated)
	blob, err := store.Blob(t.Context(), "app", digest)
	if err != nil || len(blob.GetExtents()) >= chunks/2 {
		t.Errorf("the blob has %d extents: %v", len(blob.GetExtents()), err)
	}
	if sum := sha256.Sum256(ask(http.MethodGet, "/v2/app/blobs/"+digest, nil, http.StatusOK).Body.Bytes()); "sha256:"+hex.EncodeToString(sum[:]) != digest {
		t.Errorf("what is pulled has the digest %x", sum)
	}
}

// heldBlobs keeps extents in memory, one for each append.
type heldBlobs struct {
	mu      sync.Mutex
	extents map[string][]byte
}

func (b *heldBlobs) Append(_ context.Context, from blobstore.Progress, r io.Reader, _ func(context.Context, blobstore.Recorded) error) (
	to blobstore.Progress, tail []*atoll.Extent, tailFrom uint64, err error,
) {
	content, err := io.ReadAll(r)
	if err != nil || len(content) == 0 {
		return from, nil, from.Size, err
	}
	hash := sha256.New()
	if len(from.Hashes) > 0 {
		if err := hash.(interface{ UnmarshalBinary([]byte) error }).UnmarshalBinary(from.Hashes[0].GetState()); err != nil {
			return from, nil, from.Size, err
		}
	}
	hash.Write(content)
	state, err := hash.(interface{ MarshalBinary() ([]byte, error) }).MarshalBinary()
	b.mu.Lock()
	defer b.mu.Unlock()
	id := fmt.Appendf(nil, "%016d", len(b.extents))
	b.extents[string(id)] = content
	to = blobstore.Progress{UploadID: from.UploadID, Size: from.Size + uint64(len(content)), Hashes: []*atoll.HashState{{Algorithm: "sha256", State: state}}}
	extent := &atoll.Extent{Id: id, Size: uint64(len(content)), Layout: &atoll.Layout{DataShards: 1, CellBytes: 4096}, Holders: []string{"n1"}}
	return to, []*atoll.Extent{extent}, from.Size, err
}

func (b *heldBlobs) Read(_ context.Context, extents []*atoll.Extent, offset, length uint64) (io.ReadCloser, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var parts []io.Reader
	for _, extent := range extents {
		parts = append(parts, bytes.NewReader(b.extents[string(extent.GetId())]))
	}
	whole := io.MultiReader(parts...)
	_, err := io.CopyN(io.Discard, whole, int64(offset))
	return io.NopCloser(io.LimitReader(whole, int64(min(length, math.MaxInt64)))), err
}

func (b *heldBlobs) Pull(ctx context.Context, _ string, extents []*atoll.Extent, offset, length uint64, _ bool) (io.ReadCloser, error) {
	return b.Read(ctx, extents, offset, length)
}
