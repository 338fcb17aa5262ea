package swarm

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	pieceFrames = cache.PieceBytes / frameBytes
	// maxDownloads bounds the running downloads. Each has one frame in memory.
	maxDownloads = 32
	// reachFrames is how far ahead of a download a reader still waits for it, and does not begin another.
	reachFrames = 128 << 20 / frameBytes
	// All downloads together are at most 1/leadShare of the cache ahead of their readers, so that nothing is evicted
	// before it is read.
	leadShare = 3
	// lingerTime is how long a download that is so far ahead waits for its readers.
	lingerTime = 30 * time.Second
	// maxBegins bounds the downloads that a reader begins for one frame.
	maxBegins = 3
	// hangInterval is how often a reader that waits looks whether the disk hangs.
	hangInterval = time.Second
)

var (
	errNotHeld = errors.New("the edge does not have all of the blob, and has no grant to fetch it")
	errBusy    = errors.New("the edge fetches too many blobs at once: try again later")
	errEvicted = errors.New("other blobs have taken its room in the cache: raise --max-size")
	errHangs   = errors.New("the edge's disk does not answer: check it")
	errDropped = errors.New("the blob was deleted from the edge")
)

// download writes a blob's frames to the cache, in order. It belongs to no reader, so it runs at the network's pace,
// whoever hangs up.
type download struct {
	Blob
	store *Store
	feed  *feed
	// main is set if it began at the blob's first gap. Then it fills all gaps, and takes part in the swarm. The others
	// serve ranges far from it: they read from the cluster, up to the next piece that is here.
	main   bool
	cancel context.CancelCauseFunc
	// ended is closed at its end, and asked is signalled when wanted or owed has risen.
	ended, asked chan struct{}

	// The store's lock guards these. next is the frame that it is fetching, wanted the farthest that a reader has asked
	// for, and owed the farthest that a neighbour has. moved is closed and replaced when next or err changes.
	next, wanted, owed uint64
	err                error
	moved              chan struct{}
}

// await returns when the cache has a frame. It begins a download if none is about to bring it.
func (s *Store) await(ctx context.Context, grant edgewire.Grant, index uint64) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for begun := 0; ; {
		s.want(grant.Digest, index)
		if s.cache.Holds(grant.Digest, index*frameBytes) {
			return nil
		}
		d := s.nearest(grant.Digest, index)
		if d == nil || index-d.next >= reachFrames {
			if begun++; begun > maxBegins {
				return errEvicted
			}
			if d, err = s.begin(grant, index); err != nil {
				return err
			}
		}
		if d.hangs() {
			return errHangs
		}
		moved := d.moved
		s.mu.Unlock()
		await.Signal(ctx, moved, hangInterval)
		s.mu.Lock()
		if err := cmp.Or(context.Cause(ctx), d.err); err != nil {
			return err
		}
	}
}

// want tells a blob's downloads how far a reader has come. The caller holds the lock.
func (s *Store) want(digest string, index uint64) {
	for _, d := range s.downloads {
		if d.Digest == digest && d.wanted < index && index < d.next+reachFrames {
			d.wanted = index
			d.wake()
		}
	}
}

func (d *download) wake() { loop.Nudge(d.asked) }

// hangs reports whether the download is stuck in the disk. The caller holds the lock.
func (d *download) hangs() bool { return d.store.cache.Hangs(d.Digest, d.next*frameBytes) }

// nearest returns the download that will come to a frame first, or nil. The caller holds the lock.
func (s *Store) nearest(digest string, index uint64) (nearest *download) {
	for _, d := range s.downloads {
		if d.Digest == digest && d.next <= index && (nearest == nil || d.next > nearest.next) {
			nearest = d
		}
	}
	return nearest
}

// begin starts a download that will bring a frame. The caller holds the lock.
func (s *Store) begin(grant edgewire.Grant, index uint64) (*download, error) {
	switch {
	case grant.Signed == "":
		return nil, errNotHeld
	case s.ctx.Err() != nil:
		return nil, s.ctx.Err()
	case len(s.downloads) >= maxDownloads:
		return nil, errBusy
	}
	ctx, cancel := context.WithCancelCause(s.ctx)
	d := &download{
		Blob: blobOf(grant), store: s, cancel: cancel, next: index - index%pieceFrames, wanted: index,
		ended: make(chan struct{}), asked: make(chan struct{}, 1), moved: make(chan struct{}),
	}
	hasMain := slices.ContainsFunc(s.downloads, func(other *download) bool { return other.main && other.Digest == d.Digest })
	if gap := s.cache.FirstGap(d.Digest) / frameBytes; !hasMain && index < gap+reachFrames {
		d.main, d.next = true, min(d.next, gap)
	}
	d.feed = s.newFeed(grant, d.main)
	s.downloads = append(s.downloads, d)
	s.work.Go(func() {
		defer cancel(nil)
		d.end(d.run(ctx))
		d.feed.close()
		s.offer(grant)
	})
	return d, nil
}

func (d *download) run(ctx context.Context) error {
	for d.next < d.frames() && d.awaitReaders(ctx) {
		end := min(d.next+pieceFrames, d.frames())
		err := d.store.cache.Put(d.Digest, d.framedSize(), d.next*frameBytes, func(w io.Writer) error { return d.copy(ctx, w, end) })
		if held := errors.Is(err, cache.ErrHeld); held && !d.main {
			return nil
		} else if err != nil && !held {
			return err
		}
		d.moveTo(end)
	}
	return context.Cause(ctx)
}

// copy writes the frames before end.
func (d *download) copy(ctx context.Context, w io.Writer, end uint64) error {
	for index := d.next; index < end; index++ {
		d.moveTo(index)
		frame, err := d.feed.read(ctx, index)
		if err == nil {
			_, err = w.Write(frame)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitReaders waits while the download is too far ahead of its readers, and reports whether it should go on.
func (d *download) awaitReaders(ctx context.Context) bool {
	for d.isFarAhead() {
		select {
		case <-d.asked:
		case <-time.After(lingerTime):
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (d *download) isFarAhead() bool {
	s := d.store
	s.mu.Lock()
	defer s.mu.Unlock()
	lead := s.cache.Unpinned() / leadShare / uint64(len(s.downloads)) / frameBytes
	if !d.main {
		lead = min(lead, pieceFrames)
	}
	return d.next > max(d.wanted+lead, d.owed) // A lead over neighbours would add up along the chain.
}

func (d *download) moveTo(index uint64) {
	d.store.mu.Lock()
	defer d.store.mu.Unlock()
	close(d.moved)
	d.next, d.moved = index, make(chan struct{})
}

func (d *download) end(err error) {
	s := d.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.downloads = slices.DeleteFunc(s.downloads, func(other *download) bool { return other == d })
	s.offered.Remove(d.Digest)
	d.err = err
	close(d.moved)
	close(d.ended)
}
