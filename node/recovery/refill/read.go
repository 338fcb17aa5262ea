package refill

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// A blob is unreadable after maxFailures failed reads in a row, which are at least readPause apart. That outlasts a short restart.
	maxFailures = 3
	readPause   = 10 * time.Second
	// readers is how many blobs are read at a time. A read takes seconds to fail.
	readers = 16
)

// depth says how much of a blob is read.
type depth int

const (
	// firstStripes is the beginning of each extent, and all of those with a shard that is known to be damaged.
	firstStripes depth = iota
	allBytes
)

// KeepReading records which blobs stay unreadable, and ends lost uploads, until ctx ends. It is a duty of the leader.
func (r *Refiller) KeepReading(ctx context.Context) {
	var failures map[string]int
	for pause := readPause; loop.Poll(ctx, pause) == nil; {
		began := time.Now()
		// If no blob can be stored, or all nodes have a failing disk, most have a fault, which has to pass before anything can be mended.
		mayRefill := r.Blobs.CheckPush() == nil && !r.Blobs.AllHaveDisksInDoubt()
		if mayRefill && !slices.Contains(slices.Collect(maps.Values(r.Peers.LackingDisks())), true) {
			_ = r.Store.CancelLostUploads(ctx) // The next round tries again.
		}
		isSuspect := func(id string) bool { return mayRefill && r.isAbsent(id) }
		suspects, _, _ := r.Store.FindLostWithout(ctx, isSuspect) // A damaged state ends the node.
		isLasting := func(digest string) bool { return failures[digest]+1 >= maxFailures }
		next := map[string]int{}
		for _, digest := range r.judgeAll(ctx, suspects, firstStripes, isLasting, func(string) {}) {
			next[digest] = failures[digest] + 1
		}
		failures = next
		pause = max(readPause, time.Since(began))
	}
}

// isAbsent reports whether the records may count shards on a node that can't be read there.
func (r *Refiller) isAbsent(id string) bool { return !r.Peers.HasItsShards(id) }

// judgeAll returns those of the blobs that can't be read, sorted. isLasting says whether a failure is to be recorded.
func (r *Refiller) judgeAll(ctx context.Context, blobs map[string]bool, depth depth, isLasting func(digest string) bool, tell func(string)) []string {
	digests := slices.Sorted(maps.Keys(blobs))
	var running errgroup.Group
	running.SetLimit(readers)
	for i := 0; i < len(digests) && ctx.Err() == nil; i++ {
		tell(fmt.Sprintf("checking blob %d of %d", i+1, len(digests)))
		running.Go(func() error {
			if r.judge(ctx, digests[i], depth, isLasting(digests[i])) {
				digests[i] = ""
			}
			return nil
		})
	}
	_ = running.Wait() // None returns an error.
	return slices.DeleteFunc(digests, func(digest string) bool { return digest == "" })
}

// judge reports whether a blob can be read, and records if that has changed.
func (r *Refiller) judge(ctx context.Context, digest string, depth depth, isLasting bool) (readable bool) {
	loss, _ := r.Store.LocalLoss(digest)                 // A damaged state ends the node.
	if !loss.GetUnreadable() && r.Store.IsLost(digest) { // The records say enough.
		return false
	}
	readable = r.probe(ctx, digest, depth) == nil
	hasChanged := readable == loss.GetUnreadable()
	if hasChanged && (readable || isLasting) {
		_ = r.Store.NoteUnreadable(ctx, digest, !readable) // The next read tries again.
	}
	return readable
}

// CheckRead fails as the pull of a stored blob would, as far as the beginning of each extent shows that.
func (r *Refiller) CheckRead(ctx context.Context, digest string) error {
	if err := r.probe(ctx, digest, firstStripes); !metadata.IsAbsent(err) { // A cache fetches what it lacks.
		return err
	}
	return nil
}

// probe reads a blob.
func (r *Refiller) probe(ctx context.Context, digest string, depth depth) error {
	blob, err := r.Store.StoredBlob(ctx, digest)
	if err != nil {
		return err
	}
	for _, extent := range blob.GetExtents() {
		length := extent.GetSize()
		if depth == firstStripes && len(extent.GetDamagedShards()) == 0 {
			length = min(length, uint64(extent.GetLayout().GetDataShards())*uint64(extent.GetLayout().GetCellBytes()))
		}
		if err := r.shardsOf(ctx, []*proto.Extent{extent}).copy(io.Discard, 0, length); err != nil {
			return err
		}
	}
	return nil
}
