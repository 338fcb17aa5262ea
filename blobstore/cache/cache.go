// Package cache keeps pieces of blobs on a disk, to send them from there as cheaply as a file server does. Each request
// names a source that has the same bytes, so anything here may be dropped at any time.
//
// A reader (reader.go) goes through its range piece by piece. It takes a piece from its file (file.go) if there is one.
// A piece that is worth keeping (admission.go, demand.go) and finds room (space.go, wear.go) is fetched once for all
// readers (fill.go). All other bytes pass straight from the source to the client. ../DESIGN.md has the invariants and
// the failure cases.
package cache

import (
	"container/list"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/rs/zerolog"
)

// pieceBytes is the size of all pieces but a blob's last. Smaller ones would take more files and more memory for the
// index, and larger ones would keep a reader waiting longer for its first byte.
const pieceBytes = 4 << 20

// Config configures a cache.
type Config struct {
	// Dir is the cache's folder. It is created if missing, and everything in it belongs to the cache.
	Dir string
	// Bytes bounds the size of the cache.
	Bytes uint64
	// Pieces bounds how many pieces readers add, and so the memory of the index. 0 means no bound.
	Pieces int
	// DailyBytes returns how much readers may write to the cache in a day. It may be nil for no bound.
	DailyBytes func() uint64
	// Ceiling returns a further bound on the size, which may change, and to which pinned blobs don't yield. It may be nil.
	Ceiling func() uint64
	// Room returns the free bytes of the file system that may be used. While it fails, no pieces enter the cache.
	Room func() (uint64, error)
	// RequireSpace fails unless so many bytes may be written now. It is called for every piece.
	RequireSpace func(bytes int) error
	// NoteFault is told of each write that the disk refuses. It may be nil.
	NoteFault func(error)
	// Pinned are the blobs that count as pinned until the first Pin, and so while the folder is loaded.
	Pinned []string
	// IsDeleted reports whether a blob is known to exist no more. Run drops the pieces of such blobs. It may be nil.
	IsDeleted func(digest string) bool
	Logger    zerolog.Logger
}

// Source reads length bytes of a blob from offset on, bypassing the cache. What it returns is verified, or ends in an
// error. It is called concurrently, and also after the reader of its request was closed.
type Source func(ctx context.Context, offset, length uint64) (io.ReadCloser, error)

// Request says what to read of a blob.
type Request struct {
	Digest string
	// Size is the blob's; Offset and Length select the bytes to read.
	Size, Offset, Length uint64
	// Worthy means that the pieces should be kept even if nobody else has asked for them.
	Worthy bool
	// Background means that the node reads for itself, which does not count as a request. It adds pieces only if they
	// are Worthy, which then says that clients are expected to ask for them soon.
	Background bool
	Source     Source
	// FillSource, if set, is read in place of Source for the pieces that are kept.
	FillSource Source
}

// Status describes a cache's content and counts its events.
type Status struct {
	// Blobs have at least one piece here. Bytes is the size of all pieces, including those being filled and dropped ones
	// that are still being read, and LimitBytes how large that may be now.
	Blobs, Bytes, LimitBytes uint64
	// WritableBytes is what is left of Config.DailyBytes.
	WritableBytes uint64
	// Each request counts once. Hits found all that they read in the cache. Joins did not, but began while another
	// request for the same bytes was running, and so shared its fills. Misses are all others.
	Hits, Joins, Misses uint64
	// Fills counts pieces that were filled and kept; Passed those sent without being kept; Abandoned those that were no
	// longer wanted when their fill ended; Failed those whose source or disk failed; Evicted those that made room; and
	// Rotten those found corrupt.
	Fills, Passed, Abandoned, Failed, Evicted, Rotten uint64
}

// Add adds the status of another cache.
func (s *Status) Add(other Status) {
	s.Blobs += other.Blobs
	s.Bytes += other.Bytes
	s.LimitBytes += other.LimitBytes
	s.WritableBytes += other.WritableBytes
	s.Hits += other.Hits
	s.Joins += other.Joins
	s.Misses += other.Misses
	s.Fills += other.Fills
	s.Passed += other.Passed
	s.Abandoned += other.Abandoned
	s.Failed += other.Failed
	s.Evicted += other.Evicted
	s.Rotten += other.Rotten
}

// Cache caches pieces of blobs. It is safe for concurrent use.
type Cache struct {
	cfg Config
	// These are time.Now and pieceBytes, except in tests.
	now        func() time.Time
	pieceBytes uint64
	calls      readCalls
	// hung counts the disk operations that readers have given up on, and that still run. Meanwhile readers bypass the cache.
	hung atomic.Int32

	// ctx ends the fills, and work waits for them.
	ctx  context.Context
	stop context.CancelFunc
	work sync.WaitGroup

	// adapting is held by Load and Adapt, and guards mustLoad, which says that the folder may have other files than the index.
	adapting sync.Mutex
	mustLoad bool
	// missedFolder says that a file could not be deleted because the folder was away. It may return with the file.
	missedFolder atomic.Bool

	mu sync.Mutex // guards what follows, and is never held while a disk or a source is used
	// blobs have pieces or readers. The key is the digest.
	blobs map[string]*blob
	// pieces counts those of all blobs.
	pieces int
	// idle has the pieces without users, least recently used first, and idleBytes is their size.
	idle      list.List
	idleBytes uint64
	// absent has the demand for pieces that are not here.
	absent *simplelru.LRU[pieceID, demand]
	// readers counts those of all blobs.
	readers int
	wear    wear
	// pinned has the digests of the blobs that are not evicted for others.
	pinned map[string]bool
	// trash has the dropped pieces whose files are still to be deleted.
	trash []*piece
	// fills counts the running fills, and serial the files.
	fills  int
	serial uint64
	// paused keeps new pieces out, from a failure of the disk until the next look at its free space.
	paused bool
	status Status
}

// blob is what the cache knows of a blob. The cache's lock guards all but digest and size.
type blob struct {
	digest string
	size   uint64
	// pieces are complete or being filled, by offset. bytes is the size of all, and complete that of the former.
	pieces          map[uint64]*piece
	bytes, complete uint64
	// idle is this blob's part of Cache.idle.
	idle    list.List
	readers map[*reader]struct{}
}

// New returns a cache without touching its disk. It is empty and takes no pieces until Load or Adapt has succeeded.
func New(cfg Config) *Cache { return newCache(cfg, pieceBytes) }

func newCache(cfg Config, pieceBytes uint64) *Cache {
	c := &Cache{
		cfg: cfg, now: time.Now, pieceBytes: pieceBytes, calls: systemCalls, blobs: make(map[string]*blob),
		mustLoad: true, paused: true,
	}
	c.absent, _ = simplelru.NewLRU[pieceID, demand](maxAbsentPieces, nil) // The size is valid.
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.Pin(cfg.Pinned)
	return c
}

// Open opens a cache with what an earlier process has left in its folder.
func Open(cfg Config) (*Cache, error) { return open(cfg, pieceBytes) }

func open(cfg Config, pieceBytes uint64) (*Cache, error) {
	c := newCache(cfg, pieceBytes)
	err := os.MkdirAll(c.folder(), 0o700)
	if err == nil {
		err = c.Load()
	}
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("open cache %s: %w", cfg.Dir, err)
	}
	return c, nil
}

var isDigest = regexp.MustCompile(`^(sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$`).MatchString

// Open returns a reader of the requested bytes. It returns nil if the request does not name a range of one blob, as
// without a digest; then the caller has to bypass the cache. The reader must be closed, and is for one goroutine. Its
// WriteTo hands files to a Sender.
func (c *Cache) Open(ctx context.Context, r Request) io.ReadCloser {
	if opened := c.openReader(ctx, r); opened != nil {
		return opened
	}
	return nil
}

// Fetch adds the piece that begins at the request's offset, and reports whether the cache then has it. It reads nothing
// from the source if the piece is not admitted.
func (c *Cache) Fetch(ctx context.Context, r Request) bool {
	r.Length = min(c.pieceBytes, r.Size-min(r.Size, r.Offset))
	if r.Length == 0 || r.Offset%c.pieceBytes != 0 {
		return false
	}
	opened := c.openReader(ctx, r)
	if opened == nil {
		return false
	}
	defer func() { _ = opened.Close() }() // It never fails.
	p, running := c.acquire(opened, r.Offset)
	if p == nil {
		return false
	}
	defer opened.release(p)
	return running == nil || running.await(ctx)
}

func (c *Cache) openReader(ctx context.Context, r Request) *reader {
	if !isDigest(r.Digest) || r.Offset > r.Size || r.Length > r.Size-r.Offset {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.blobOf(r.Digest, r.Size)
	if b.size != r.Size { // The request knows better than the name of a file.
		c.dropAll(b)
		return nil
	}
	opened := &reader{cache: c, ctx: ctx, request: r, blob: b, position: r.Offset, until: r.Offset, reached: r.Offset, end: r.Offset + r.Length}
	opened.joins = b.awaiting(opened.position, opened.end, opened) > 0
	opened.counted = r.Background
	b.readers[opened] = struct{}{}
	c.readers++
	return opened
}

// blobOf returns the blob with a digest, and adds it if it is new. The caller holds the lock.
func (c *Cache) blobOf(digest string, size uint64) *blob {
	if c.blobs[digest] == nil {
		c.blobs[digest] = &blob{digest: digest, size: size, pieces: make(map[uint64]*piece), readers: make(map[*reader]struct{})}
	}
	return c.blobs[digest]
}

// forgetIfEmpty forgets a blob that has neither pieces nor readers. The caller holds the lock.
func (c *Cache) forgetIfEmpty(b *blob) {
	if len(b.pieces) == 0 && len(b.readers) == 0 {
		delete(c.blobs, b.digest)
	}
}

// Has reports whether the cache has all of a blob, and is not bypassed.
func (c *Cache) Has(digest string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.blobs[digest]
	return b != nil && b.complete == b.size && !c.isBypassed()
}

// Takes reports whether pieces of a blob of this size could enter the cache now.
func (c *Cache) Takes(size uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.paused && !c.isBypassed() && min(size, c.pieceBytes) <= min(c.status.LimitBytes, c.wear.left())
}

// IsRead reports whether any reader is open.
func (c *Cache) IsRead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readers > 0
}

// Status returns the cache's status.
func (c *Cache) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	status := c.status
	status.WritableBytes = c.wear.left()
	return status
}

// Close ends running fills and waits for them. Readers can go on, but begin no more fills.
func (c *Cache) Close() {
	c.mu.Lock()
	c.stop() // under the lock, so that no fill begins after the wait has
	c.mu.Unlock()
	c.work.Wait()
}
