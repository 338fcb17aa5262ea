package cache

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// The first pull writes nothing, the second fills, and later ones need no source, also after a restart.
func TestSecondPullFills(t *testing.T) {
	for _, size := range []int{1, blockBytes + 1, unit - 1, unit, unit + 1, 3*unit + 12345} {
		for _, w := range ways {
			r, b, pieces := start(t, 100), newBlob(1, size, false), uint64(size+unit-1)/unit
			r.client(b, 0, size).finish(w)
			r.want(Status{Misses: 1, Passed: pieces})
			r.client(b, 0, size).finish(w)
			r.client(b, 0, size).finish(w)
			r.want(Status{Blobs: 1, Bytes: uint64(size), Hits: 1, Misses: 2, Passed: pieces, Fills: pieces})
			r = r.restart()
			r.client(b, size/3, size-size/4).finish(w)
			r.client(b, 0, size).finish(w)
			r.want(Status{Blobs: 1, Bytes: uint64(size), Hits: 2})
			if got := b.fetched.Load(); got != 2*int64(size) || !r.Has(b.digest) {
				t.Errorf("%s: %d bytes were fetched of a blob of %d", w, got, size)
			}
		}
	}
}

func TestRangesFillTheirPieces(t *testing.T) {
	r, b := start(t, 100), newBlob(1, 8*unit, false)
	r.client(b, 2*unit+5, 2*unit+10).finish(plain)
	r.pass(halfLife)
	for i := range 3 {
		r.client(b, 2*unit+i, 2*unit+10).finish(plain)
	}
	r.want(Status{Blobs: 1, Bytes: unit, Hits: 1, Misses: 3, Passed: 2, Fills: 1})
	b.fetched.Store(0)
	r.pull(b)
	if got := b.fetched.Load(); got != 7*unit || r.Has(b.digest) {
		t.Errorf("%d bytes were fetched around the cached piece", got)
	}
}

// containerd asks for the rest of the blob for each chunk, and hangs up after more than that was sent.
func TestOpenRangesAreFetchedOnce(t *testing.T) {
	const size, chunk = 40 * unit, 2 * unit
	r, b := start(t, 100), newBlob(1, size, false)
	for from := chunk; from < size; from += chunk {
		r.client(b, from, size).take(min(chunk+100, size-from)).Close()
		r.work.Wait()
		if got, want := int(b.fetched.Load()), min(from+2*unit, size-chunk); got != want {
			t.Fatalf("%d bytes were fetched after the chunk at %d, want %d", got, from, want)
		}
	}
}

func TestResumedPullKeepsOnlyItsStart(t *testing.T) {
	r := start(t, 100)
	r.client(newBlob(1, 40*unit, false), unit, 40*unit).finish(plain)
	r.want(Status{Blobs: 1, Bytes: openRangePieces * unit, Misses: 1, Fills: openRangePieces, Passed: 39 - openRangePieces})
}

// A crowd costs one read, besides what its first client had before the others came. One that stalls holds up nobody.
func TestCrowd(t *testing.T) {
	const size = 8 * unit
	r, b := start(t, 100), newBlob(1, size, false)
	clients := []*client{r.client(b, 0, size).take(10)}
	stalled := r.client(b, 0, size).take(10)
	for range 20 {
		clients = append(clients, r.client(b, 0, size))
	}
	clients[0].take(unit - 10)
	var all sync.WaitGroup
	for i, c := range clients {
		all.Go(func() { c.finish(ways[i%len(ways)]) })
	}
	all.Wait()
	stalled.finish(plain)
	if s := r.Status(); b.fetched.Load() != size+unit || s.Misses != 1 || s.Hits+s.Joins != 21 {
		t.Errorf("%d bytes were fetched: %+v", b.fetched.Load(), s)
	}
}

func TestFillOutlivesItsClient(t *testing.T) {
	r, b := start(t, 100), newBlob(1, unit, true)
	ctx, hangUp := context.WithCancel(t.Context())
	gone := make(chan struct{})
	b.wrap = func(fill context.Context, from io.Reader) io.Reader {
		hangUp()
		if <-gone; fill.Err() != nil {
			t.Error("the fill has ended with its client")
		}
		return from
	}
	first := r.Open(ctx, b.request(0, unit))
	if _, err := io.Copy(io.Discard, first); !errors.Is(err, context.Canceled) {
		t.Errorf("the client's read ended with %v", err)
	}
	first.Close()
	close(gone)
	r.want(Status{Blobs: 1, Bytes: unit, Misses: 1, Fills: 1})
}

// Plain connections get files, and others large writes while there are buffers for that.
func TestSizeOfWrites(t *testing.T) {
	const size = pieceBytes + 100
	r, b := startWith(t, testConfig(t.TempDir(), 1<<30), pieceBytes), newBlob(1, size, true)
	if c := r.client(b, 0, size).finish(plain); c.files != 2 {
		t.Errorf("a plain connection got %d files", c.files)
	}
	if c := r.client(b, 7, size).finish(secured); c.files > 0 || c.largest != copyBytes {
		t.Errorf("a secured connection got %d files, and up to %d bytes", c.files, c.largest)
	}
	for range maxCopyBuffers {
		defer returnBuffer(borrowBuffer())
	}
	if c := r.client(b, 7, size).finish(secured); c.largest != blockBytes {
		t.Errorf("beside many slow clients, one got up to %d bytes", c.largest)
	}
}

func TestStartDeletesWhatIsNoPiece(t *testing.T) {
	r, b := start(t, 100), newBlob(1, 2*unit, true)
	r.pull(b)
	must(t, os.Truncate(r.files()[1], unit))
	whole := filepath.Join(r.cfg.Dir, strings.Replace(b.digest, ":", "-", 1)+".1")
	beyond := filepath.Join(r.folder(), fileName{b.digest, 2 * unit, 3 * unit, 9}.String())
	for _, path := range []string{whole, beyond, r.files()[0] + "0", filepath.Join(r.folder(), "junk")} {
		must(t, os.WriteFile(path, make([]byte, fileBytes(unit)), 0o600))
	}
	r = r.restart()
	r.want(Status{Blobs: 1, Bytes: unit})
	if _, err := os.Stat(whole); err == nil || len(r.files()) != 1 {
		t.Errorf("the whole blob of an older release: %v; pieces: %v", err, r.files())
	}
	r.pull(b)
}

// What has no digest would be taken for whatever else has none.
func TestRequestsThatBypass(t *testing.T) {
	r, b := start(t, 100), newBlob(1, 1000, true)
	r.pull(b)
	requests := []Request{b.request(0, 1001), b.request(1001, 1001), {Digest: b.digest, Size: 999}}
	for _, digest := range []string{"", "sha256:", b.digest + "0", strings.ToUpper(b.digest), "../" + b.digest, b.digest + "\n"} {
		requests = append(requests, Request{Digest: digest, Size: 1000})
	}
	for _, request := range requests {
		if r.Open(t.Context(), request) != nil {
			t.Errorf("the cache takes %+v", request)
		}
	}
}

// Clients read and abandon random ranges of more than fits, while files are deleted and blobs purged.
func TestRandomClients(t *testing.T) {
	r := start(t, 10)
	blobs := []*testBlob{newBlob(1, 20*unit+1, false), newBlob(2, 3*unit, true), newBlob(3, 3*unit, false), newBlob(4, 100, false)}
	r.cfg.IsDeleted = func(digest string) bool { return digest == blobs[1].digest }
	var all sync.WaitGroup
	for seed := range uint64(8) {
		all.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 100 {
				b := blobs[random.IntN(len(blobs))]
				from := random.IntN(len(b.content))
				length := random.IntN(len(b.content) - from + 1)
				c := r.client(b, from, from+length).take(random.IntN(length + 1))
				switch files := r.files(); random.IntN(10) {
				case 0:
					r.purge()
				case 1:
					if len(files) > 0 {
						r.unlink(files[random.IntN(len(files))])
					}
				default:
					c.finish(ways[random.IntN(len(ways))])
				}
				c.Close()
				if s := r.Status(); s.Bytes > s.LimitBytes {
					t.Errorf("the cache exceeds its limit: %+v", s)
				}
			}
		})
	}
	all.Wait()
	r.work.Wait()
	r.cfg.Bytes = 0
	r.Adapt()
	if s := r.Status(); s.Bytes+s.Blobs > 0 || s.Hits+s.Joins+s.Misses != 800 || len(r.blobs)+len(r.files()) > 0 {
		t.Errorf("an emptied cache has %+v, %d blobs and the files %v", s, len(r.blobs), r.files())
	}
}
