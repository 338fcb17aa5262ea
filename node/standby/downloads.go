package standby

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/node/recovery/refill"
)

// sizeClasses keep small blobs from waiting behind large ones. Each origin has so many downloads at a time.
var sizeClasses = [...]struct {
	upTo   uint64
	atOnce int64
}{{1 << 20, 24}, {64 << 20, 6}, {math.MaxUint64, 2}}

// MaxDownloads is how many blobs a standby writes at a time.
const MaxDownloads = 64

const (
	// resumeFor is how long a download keeps its bytes while no more arrive, and turnFor how long others wait for it then.
	turnFor   = 10 * time.Second
	resumeFor = 5 * time.Minute
)

var downloadPauses = loop.Backoff{First: 250 * time.Millisecond, Max: 5 * time.Second}

// downloads fetches the blobs that records wait for. Its methods are for the follower's goroutine.
type downloads struct {
	*Site
	primary   *partner
	bandwidth *outbound.Bandwidth
	turns     [fromComparison + 1][len(sizeClasses)]*semaphore.Weighted
	running   map[string]*download
	workers   sync.WaitGroup
}

type download struct {
	digest string
	size   uint64
	cancel func()
	done   atomic.Bool
	// failure is nil unless the last attempt has brought no byte, or could not store the blob.
	failure atomic.Pointer[error]
}

func newDownloads(s *Site, primary *partner, bytesPerSecond uint64) *downloads {
	d := &downloads{Site: s, primary: primary, bandwidth: outbound.NewBandwidth(bytesPerSecond), running: map[string]*download{}}
	for from := range d.turns {
		for i, class := range sizeClasses {
			d.turns[from][i] = semaphore.NewWeighted(class.atOnce)
		}
	}
	return d
}

// keepOnly ends the downloads of all other blobs.
func (d *downloads) keepOnly(sizes map[string]uint64) {
	for digest, blob := range d.running {
		if _, wanted := sizes[digest]; !wanted {
			blob.cancel()
			delete(d.running, digest)
		}
	}
}

// want starts the downloads of these blobs.
func (d *downloads) want(ctx context.Context, sizes, ofFeed map[string]uint64) {
	maps.DeleteFunc(d.running, func(_ string, blob *download) bool { return blob.done.Load() })
	for digest, size := range sizes {
		if d.running[digest] != nil {
			continue
		}
		from := fromComparison
		if _, found := ofFeed[digest]; found {
			from = fromFeed
		}
		ctx, cancel := context.WithCancel(ctx)
		blob := &download{digest: digest, size: size, cancel: cancel}
		d.running[digest] = blob
		d.workers.Go(func() { d.keepFetching(ctx, blob, d.turns[from][classOf(size)]) })
	}
}

func classOf(size uint64) (class int) {
	for size > sizeClasses[class].upTo {
		class++
	}
	return class
}

func (d *downloads) close() {
	for _, blob := range d.running {
		blob.cancel()
	}
	d.workers.Wait()
}

// isBusy is false if only a few blobs are left that fail. Those must not hold up all other content.
func (d *downloads) isBusy() bool {
	for _, blob := range d.running {
		if blob.failure.Load() == nil {
			return true
		}
	}
	return len(d.running) > MaxDownloads
}

// problem returns the error of the first blob that fails.
func (d *downloads) problem() error {
	for _, digest := range slices.Sorted(maps.Keys(d.running)) {
		if failure := d.running[digest].failure.Load(); failure != nil {
			return fmt.Errorf("blob %s does not arrive (if that lasts, run 'atoll cluster verify' at the primary): %w", digest, *failure)
		}
	}
	return nil
}

func (d *downloads) keepFetching(ctx context.Context, blob *download, turns *semaphore.Weighted) {
	defer loop.Contain(ctx)
	defer blob.done.Store(true)
	defer blob.cancel()
	for failures := 1; !d.Store.LocalHasSoundBlob(blob.digest) && turns.Acquire(ctx, 1) == nil; failures++ {
		endTurn := sync.OnceFunc(func() { turns.Release(1) })
		err := d.fetch(ctx, blob, endTurn)
		endTurn()
		if err == nil {
			return
		}
		blob.failure.Store(&err)
		_ = loop.Sleep(ctx, downloadPauses.After(failures)) // Acquire fails once ctx has ended.
	}
}

func (d *downloads) fetch(ctx context.Context, blob *download, endTurn func()) error {
	content := &blobReader{ctx: ctx, primary: d.primary, bandwidth: d.bandwidth, blob: blob, endTurn: endTurn}
	defer content.disconnect()
	records := d.Store.AsStandby()
	if d.Store.IsLost(blob.digest) {
		records = d.Store.AsRefill(refill.Primary)
	}
	// No client can name this repository, and the blob gets no link there.
	if err := d.Blobs.Write(ctx, records, "_primary", blob.digest, content); err != nil {
		return err
	}
	return d.Store.CatchUp(ctx)
}

// blobReader reads a blob of the primary. After a break it goes on where it was.
type blobReader struct {
	ctx       context.Context
	primary   *partner
	bandwidth *outbound.Bandwidth
	blob      *download
	offset    uint64
	endTurn   func()
	// body is nil after a break.
	body io.ReadCloser
}

func (r *blobReader) Read(p []byte) (int, error) {
	began := time.Now()
	for failures := 1; r.offset < r.blob.size; failures++ {
		n, err := r.readOnce(p)
		if n > 0 || err == nil {
			r.blob.failure.Store(nil)
			return n, nil
		}
		r.blob.failure.Store(new(err))
		if time.Since(began) > turnFor {
			r.endTurn()
		}
		if r.offset == 0 || time.Since(began) > resumeFor || loop.Sleep(r.ctx, downloadPauses.After(failures)) != nil {
			return 0, fmt.Errorf("read byte %d: %s", r.offset, err.Error()) // An early end must not pass for the end.
		}
	}
	return 0, io.EOF
}

func (r *blobReader) readOnce(p []byte) (n int, err error) {
	if r.body == nil {
		path := fmt.Sprintf("%s%s/%d", pathBlobs, r.blob.digest, r.offset)
		if r.body, err = r.primary.send(r.ctx, http.MethodGet, path, nil); err != nil {
			return 0, err
		}
		r.body = r.bandwidth.Limit(r.ctx, r.body)
	}
	n, err = r.body.Read(p)
	r.offset += uint64(n)
	if err != nil {
		r.disconnect()
	}
	return n, err
}

func (r *blobReader) disconnect() {
	if r.body != nil {
		r.body.Close()
		r.body = nil
	}
}
