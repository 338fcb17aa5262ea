package refill

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// A blob is unreadable after maxFailures failed reads in a row, which are at least readPause apart. That outlasts a short restart.
	maxFailures = 3
	readPause   = 10 * time.Second
	// readers is how many blobs are read at a time. A read takes seconds to fail.
	readers = 16
)

// KeepReading records which blobs stay unreadable, and ends lost uploads, until ctx ends. It is a duty of the leader.
func (r *Refiller) KeepReading(ctx context.Context) {
	var failures map[string]int
	for pause := readPause; loop.Poll(ctx, pause) == nil; {
		began := time.Now()
		canStore := r.Blobs.CheckPush() == nil // If not, most nodes have a fault, which has to pass before anything can be mended.
		if canStore {
			_ = r.Store.CancelLostUploads(ctx) // The next round tries again.
		}
		lacksDisk := r.Peers.LackingDisks()
		mayRefill := canStore && !r.Blobs.AllHaveDisksInDoubt()
		isSuspect := func(id string) bool { return mayRefill && (!r.Peers.Reachable(id) || lacksDisk[id]) }
		suspects, _, _ := r.Store.FindLostWithout(ctx, isSuspect) // A damaged state ends the node.
		isLasting := func(digest string) bool { return failures[digest]+1 >= maxFailures }
		next := map[string]int{}
		for _, digest := range r.judgeAll(ctx, suspects, isLasting, func(string) {}) {
			next[digest] = failures[digest] + 1
		}
		failures = next
		pause = max(readPause, time.Since(began))
	}
}

// judgeAll returns those of the blobs that can't be read, sorted. isLasting says whether a failure is to be recorded.
func (r *Refiller) judgeAll(ctx context.Context, blobs map[string]bool, isLasting func(digest string) bool, tell func(string)) []string {
	digests := slices.Sorted(maps.Keys(blobs))
	var running errgroup.Group
	running.SetLimit(readers)
	for i := 0; i < len(digests) && ctx.Err() == nil; i++ {
		tell(fmt.Sprintf("checking blob %d of %d", i+1, len(digests)))
		running.Go(func() error {
			if r.judge(ctx, digests[i], isLasting(digests[i])) {
				digests[i] = ""
			}
			return nil
		})
	}
	_ = running.Wait() // None returns an error.
	return slices.DeleteFunc(digests, func(digest string) bool { return digest == "" })
}

// judge reports whether a blob can be read, and records if that has changed.
func (r *Refiller) judge(ctx context.Context, digest string, isLasting bool) (readable bool) {
	loss, _ := r.Store.LocalLoss(digest)                 // A damaged state ends the node.
	if !loss.GetUnreadable() && r.Store.IsLost(digest) { // The records say enough.
		return false
	}
	readable = r.probe(ctx, digest) == nil
	hasChanged := readable == loss.GetUnreadable()
	if hasChanged && (readable || isLasting) {
		_ = r.Store.NoteUnreadable(ctx, digest, !readable) // It fails below its level. The next read tries again.
	}
	return readable
}

// probe reads the first stripe of each of a blob's extents, and all of those with a shard that is known to be damaged.
func (r *Refiller) probe(ctx context.Context, digest string) error {
	blob, err := r.Store.StoredBlob(ctx, digest)
	if err != nil {
		return err
	}
	for _, extent := range blob.GetExtents() {
		length := extent.GetSize()
		if len(extent.GetDamagedShards()) == 0 {
			length = min(length, uint64(extent.GetLayout().GetDataShards())*uint64(extent.GetLayout().GetCellBytes()))
		}
		if err := r.shardsOf(ctx, []*proto.Extent{extent}).copy(io.Discard, 0, length); err != nil {
			return err
		}
	}
	return nil
}
