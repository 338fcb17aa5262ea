package upkeep

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxReports bounds the damaged shards that wait to be reported. The next reader or the scrub finds the others
	// again.
	maxReports = 10_000
	// reportInterval is how long reports are collected before they are passed on.
	reportInterval = time.Second
	// reportsAtOnce bounds the shards in one command.
	reportsAtOnce = 500
)

// Reports collects lost and damaged shards and reports them to the catalog, which leads to their repair. A report is
// only a reason to look: the records say whether the shard should exist at all, and its holder reads it before it does
// anything. Safe for concurrent use.
type Reports struct {
	catalog Catalog
	log     zerolog.Logger

	mu      sync.Mutex
	waiting map[report]bool
}

// report names a shard on a node.
type report struct {
	shard layout.ShardID
	node  string
}

// NewReports returns an empty collection for a catalog.
func NewReports(catalog Catalog, log zerolog.Logger) *Reports {
	return &Reports{catalog: catalog, log: log, waiting: make(map[report]bool)}
}

// Add adds a shard. It does not block.
func (r *Reports) Add(extentID []byte, number int, node string) {
	id, err := layout.NewShardID(extentID, uint32(number))
	if err != nil {
		return // There can be no such shard.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) < maxReports {
		r.waiting[report{shard: id, node: node}] = true
	}
}

// Run passes on the reports until ctx ends.
func (r *Reports) Run(ctx context.Context) {
	for loop.Poll(ctx, reportInterval) == nil {
		if err := r.Flush(ctx); err != nil && ctx.Err() == nil {
			r.log.Warn().Err(err).Msg("cannot report damaged shards, will try again")
		}
	}
}

// Flush passes on the collected reports. If that fails, it keeps them.
func (r *Reports) Flush(ctx context.Context) error {
	for {
		some := r.take()
		if len(some) == 0 {
			return nil
		}
		if err := r.catalog.ReportShards(ctx, some); err != nil {
			for _, shard := range some {
				r.Add(shard.GetExtentId(), int(shard.GetShardNumber()), shard.GetNodeId())
			}
			return err
		}
	}
}

func (r *Reports) take() (some []*proto.ShardRef) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for one := range r.waiting {
		if len(some) == reportsAtOnce {
			break
		}
		delete(r.waiting, one)
		some = append(some, &proto.ShardRef{ExtentId: one.shard.Extent[:], ShardNumber: one.shard.Number, NodeId: one.node})
	}
	return some
}
