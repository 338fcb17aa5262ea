package cache

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// unit is the size of a piece in most tests.
const unit = 2 * blockBytes

// rig is a cache whose clock moves only when the test says so.
type rig struct {
	*Cache
	t       *testing.T
	elapsed atomic.Int64
}

func testConfig(dir string, bytes uint64) Config {
	return Config{
		Dir: dir, Bytes: bytes, Logger: zerolog.Nop(),
		Room: func() (uint64, error) { return 1 << 40, nil }, RequireSpace: func(int) error { return nil },
	}
}

// start opens a cache with room for so many pieces.
func start(t *testing.T, pieces uint64) *rig {
	return startWith(t, testConfig(t.TempDir(), pieces*unit), unit)
}

func startWith(t *testing.T, cfg Config, pieceBytes uint64) *rig {
	t.Helper()
	c, err := open(cfg, pieceBytes)
	must(t, err)
	t.Cleanup(c.Close)
	r, began := &rig{Cache: c, t: t}, time.Now()
	c.now = func() time.Time { return began.Add(time.Duration(r.elapsed.Load())) }
	return r
}

func (r *rig) restart() *rig {
	r.Close()
	return startWith(r.t, r.cfg, r.pieceBytes)
}

func (r *rig) pass(d time.Duration) { r.elapsed.Add(int64(d)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// files returns the paths of all pieces. The first is that of offset 0.
func (r *rig) files() []string {
	files, err := filepath.Glob(filepath.Join(r.folder(), "*"))
	must(r.t, err)
	return files
}

// want waits for all fills, and compares the status besides its limits.
func (r *rig) want(want Status) {
	r.t.Helper()
	r.work.Wait()
	got := r.Status()
	if got.LimitBytes, got.WritableBytes = 0, 0; got != want {
		r.t.Errorf("the status is\n%+v, want\n%+v", got, want)
	}
}

// testBlob is a blob in memory that counts the bytes read of it.
type testBlob struct {
	digest  string
	content []byte
	worthy  bool
	fetched atomic.Int64
	// wrap changes what the source returns; nil for nothing.
	wrap func(context.Context, io.Reader) io.Reader
}

func newBlob(seed byte, size int, worthy bool) *testBlob {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(content)
	return &testBlob{digest: fmt.Sprintf("sha256:%x", sha256.Sum256(content)), content: content, worthy: worthy}
}

func (b *testBlob) Write(p []byte) (int, error) {
	b.fetched.Add(int64(len(p)))
	return len(p), nil
}

func (b *testBlob) request(from, to int) Request {
	return Request{
		Digest: b.digest, Size: uint64(len(b.content)), Offset: uint64(from), Length: uint64(to - from), Worthy: b.worthy,
		Source: func(ctx context.Context, offset, length uint64) (io.ReadCloser, error) {
			source := io.TeeReader(bytes.NewReader(b.content[offset:][:length]), b)
			if b.wrap != nil {
				source = b.wrap(ctx, source)
			}
			return io.NopCloser(source), nil
		},
	}
}

// pushed returns the request with which a home fetches a piece of a new blob.
func (b *testBlob) pushed(piece int) Request {
	request := b.request(piece*unit, len(b.content))
	request.Worthy, request.Background = true, true
	return request
}

// client reads a range, and fails at the first wrong byte.
type client struct {
	io.ReadCloser
	t    *testing.T
	left []byte
	// files counts those that it was sent, and largest is the size of the largest write.
	files, largest int
}

func (r *rig) client(b *testBlob, from, to int) *client {
	return &client{ReadCloser: r.Open(r.t.Context(), b.request(from, to)), t: r.t, left: b.content[from:to]}
}

func (c *client) Write(p []byte) (int, error) {
	if !bytes.HasPrefix(c.left, p) {
		return 0, errors.New("wrong bytes")
	}
	c.left, c.largest = c.left[len(p):], max(c.largest, len(p))
	return len(p), nil
}

func (c *client) take(bytes int) *client {
	c.t.Helper()
	if _, err := io.CopyN(c, c.ReadCloser, int64(bytes)); err != nil {
		c.t.Error(err)
	}
	return c
}

// way is how a client takes its bytes.
type way string

const plain, secured, reading way = "plain", "secured", "reading"

var ways = []way{plain, secured, reading}

type connection struct {
	*client
	way way
}

func (c connection) CopiesFiles() bool { return c.way == secured }

func (c connection) SendFile(file *io.LimitedReader) (int64, error) {
	c.files++
	return io.Copy(c.client, file)
}

func (c *client) finish(w way) *client {
	c.t.Helper()
	defer c.Close()
	var from io.Reader = c.ReadCloser
	if w == reading {
		from = struct{ io.Reader }{from}
	}
	want := len(c.left)
	if n, err := io.Copy(connection{c, w}, from); err != nil || len(c.left) > 0 || n != int64(want) {
		c.t.Errorf("%s: %d bytes of %d came: %v", w, n, want, err)
	}
	return c
}

func (r *rig) pull(blobs ...*testBlob) {
	r.t.Helper()
	for _, b := range blobs {
		r.client(b, 0, len(b.content)).finish(plain)
	}
}
