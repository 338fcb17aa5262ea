package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/operator/internal/tally"
	"github.com/atollregistry/atoll/proto"
)

// Counts are the last counts of what takes long to count.
type Counts struct {
	blobs   tally.Tally[cluster.BlobCounts]
	garbage tally.Tally[*cluster.Collection]
	margin  tally.Tally[measuredMargin]
	needs   tally.Tally[shardNeeds]
}

// Run counts for all who ask, until ctx ends: so a count goes on when who has asked for it has gone.
func (c *Counts) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { c.blobs.Run(ctx) })
	running.Go(func() { c.garbage.Run(ctx) })
	running.Go(func() { c.margin.Run(ctx) })
	running.Go(func() { c.needs.Run(ctx) })
	running.Wait()
	return nil
}

func (o *Operations) counts() *Counts {
	if o.Counted == nil {
		return &Counts{}
	}
	return o.Counted
}

// CountBlobs counts the blobs by how many of their shards are on nodes that answer.
func CountBlobs(ctx context.Context, store *metadata.Store, peers *peers.Watcher) (cluster.BlobCounts, error) {
	counts, err := store.CountBlobs(ctx, func(nodeID string) bool { return !peers.HasItsShards(nodeID) }, peers.LackingDisks())
	if err != nil {
		return cluster.BlobCounts{}, fmt.Errorf("count blobs: %w", err)
	}
	readable, err := StillRead(store, peers)
	spared := min(uint64(len(readable)), counts.OutOfReach)
	counts.Degraded, counts.OutOfReach = counts.Degraded+spared, counts.OutOfReach-spared
	return cluster.BlobCounts{
		Whole: counts.Whole, Degraded: counts.Degraded,
		Lost: counts.OutOfReach + counts.Gone, OutOfReach: counts.OutOfReach,
	}, err
}

// StillRead returns the blobs that are lost by the records, while clients read them from a disk that is out of service.
func StillRead(store *metadata.Store, peers *peers.Watcher) (map[string]bool, error) {
	if !peers.FailingDisksAreRead() {
		return nil, nil
	}
	lacksHolders := func(extent *proto.Extent) bool {
		isSilent := func(holder string) bool { return !peers.Reachable(holder) }
		answering := slices.DeleteFunc(slices.Clone(extent.GetHolders()), isSilent)
		return len(answering) < int(extent.GetLayout().GetDataShards())
	}
	losses, err := store.AllLocalLosses()
	readable := map[string]bool{}
	for _, loss := range losses {
		isBeyondDisks, _ := store.BreaksImages(loss.GetDigest()) // A damaged state ends the node.
		extents, _ := store.LostExtents(loss.GetDigest())
		if !isBeyondDisks && metadata.MayBeInShardFiles(loss) && !slices.ContainsFunc(extents, lacksHolders) {
			readable[loss.GetDigest()] = true
		}
	}
	return readable, err
}

// pageWait is how long a page waits for a count. Most take much less.
const pageWait = 40 * time.Millisecond

// lastBlobs returns the last count of blobs, which is being made anew if it is old.
func (o *Operations) lastBlobs(ctx context.Context, patience time.Duration) (cluster.BlobCounts, error) {
	last := o.counts().blobs.Get(ctx, patience, func(ctx context.Context) (cluster.BlobCounts, error) {
		return CountBlobs(ctx, o.Store, o.Peers)
	})
	if last.At.IsZero() {
		return cluster.BlobCounts{AgeMS: -1}, ctx.Err()
	}
	last.Value.AgeMS = time.Since(last.At).Milliseconds()
	return last.Value, last.Err
}

// exportBlobs exports nothing until the first count has ended.
func (o *Operations) exportBlobs(out scrape.Output) {
	counts, err := o.lastBlobs(context.Background(), scrapeWait)
	if err != nil {
		o.Log.Warn().Err(err).Msg("no metrics of blobs")
		return
	}
	if counts.AgeMS < 0 {
		return
	}
	blobs := out.Gauge("atoll_blobs", "Blobs that are whole, degraded, or lost (too few shards on nodes that answer).", "condition")
	blobs.Set(float64(counts.Whole), "whole")
	blobs.Set(float64(counts.Degraded), "degraded")
	blobs.Set(float64(counts.Lost), "lost")
	out.Gauge("atoll_blobs_out_of_reach", "Those of the lost blobs that can be read again once all nodes answer.").Set(float64(counts.OutOfReach))
}

const (
	// marginWait bounds the wait for the margin of the extents. A status is needed most just when a node has failed, and the
	// margin has to be measured anew.
	marginWait = 3 * time.Second
	// marginShare replaces the tally's share of a processor for a measurement that takes longer than slowMargin. It reads every extent, and
	// Prometheus keeps asking for it.
	marginShare = 100
	slowMargin  = time.Second / 2
)

// measuredMargin is the margin of the extents, and what it was measured for.
type measuredMargin struct {
	margin *metadata.Margin
	basis  *marginBasis
	// paced says that it began before the state's first check had passed, and so has mostly rested.
	paced bool
}

// marginBasis has what can shrink the margin at once. Repair only widens it, and new extents are judged by the next push.
type marginBasis struct {
	// zones has the zones of the nodes that can be counted on for their shards, by id.
	zones map[string]string
	// degraded says that an extent lacks a shard.
	degraded bool
}

// equal is false for nil, the basis of a margin that was never measured.
func (b *marginBasis) equal(other *marginBasis) bool {
	return b != nil && b.degraded == other.degraded && maps.Equal(b.zones, other.zones)
}

func (o *Operations) marginBasis() (*marginBasis, error) {
	degraded, err := o.Store.DegradedExtents(nil, 1)
	basis := &marginBasis{zones: map[string]string{}, degraded: len(degraded) > 0}
	for _, member := range o.Peers.Members() {
		if o.Peers.HasItsShards(member.Id) {
			basis.zones[member.Id] = member.Zone
		}
	}
	return basis, err
}

func (o *Operations) measureMargin(ctx context.Context) (measured measuredMargin, err error) {
	measured.paced = !o.Machine.Verified()
	if measured.basis, err = o.marginBasis(); err == nil {
		measured.margin, err = o.Store.Margin(ctx, measured.basis.zones)
	}
	return measured, err
}

// marginLasts reports whether a measurement is recent, for the work that it took.
func marginLasts(c tally.Result[measuredMargin]) bool {
	wasCostly := c.Err == nil && c.Took > slowMargin && !c.Value.paced
	return c.IsGood() || wasCostly && time.Since(c.At) < marginShare*c.Took
}

// lastMargin returns the last margin of the extents, which is being measured anew if it is old. It returns nil if there is
// none for the nodes that answer now.
func (o *Operations) lastMargin(ctx context.Context, patience time.Duration) (*metadata.Margin, error) {
	basis, err := o.marginBasis()
	if err != nil {
		return nil, err
	}
	isGood := func(c tally.Result[measuredMargin]) bool { return marginLasts(c) && c.Value.basis.equal(basis) }
	last := o.counts().margin.GetUnless(ctx, min(patience, marginWait), isGood, o.measureMargin)
	if !last.Value.basis.equal(basis) {
		return nil, nil
	}
	return last.Value.margin, last.Err
}
