// Package blobstore stores the bytes of blobs.
//
// A blob is a list of extents. An extent is cut into k data shards and m parity shards, each a file on another node.
// Append (writer.go) takes bytes from a client to the holders of the shards; Read (reader.go) gets them back from any k
// of them. The package does not know which extents make up a blob: the caller records what Append returns, and the
// sweep asks a Catalog what is recorded.
//
// The packages below do the rest: layout decides what goes where, disk stores shards in files, link transfers them
// between nodes, and upkeep keeps them whole. DESIGN.md has the formats, the crash points and the reasons.
package blobstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/rs/zerolog"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/proto"
)

const (
	// nodeWait is how long a write waits for enough healthy nodes before it is refused. It covers a restart of a node,
	// and one that was suspected wrongly.
	nodeWait = 10 * time.Second
	// memoryWait is how long the queue for memory may stand still before an append is refused. While others wait, slow
	// clients keep theirs for at most patience.
	memoryWait = 10 * time.Second
	// closeWait bounds how long Close waits for cancelled work. A disk that hangs can keep it forever.
	closeWait = 5 * time.Second
)

// Store stores blobs on the nodes of the cluster. It is safe for concurrent use.
type Store struct {
	cfg     Config
	cluster Cluster
	catalog upkeep.Catalog
	disks   *disk.Disks
	caches  caches
	buffers *buffer.Pool
	erasure *layout.Erasure
	pace    *pace
	reports *upkeep.Reports
	scrub   *upkeep.Scrub
	sweeps  *upkeep.Sweeps
	server  *link.Service
	links   *link.Links
	log     zerolog.Logger
	opened  time.Time

	// These are the constants of the same names, except in tests.
	nodeWait, reconnectWait, memoryWait, patience time.Duration
	// directReads bounds the memory of stripes that are decoded straight into clients' buffers.
	directReads *semaphore.Weighted
	// appends counts running appends, which share the budget.
	appends atomic.Int64
	// booked has the bytes that Book has set aside.
	booked atomic.Int64
	// memoryGrants counts the stripes that appends have got after a wait.
	memoryGrants atomic.Uint64
	// readers counts open readers, and reading the bytes of the budget that they hold.
	readers, reading atomic.Int64
	// These are semaphores: fetches for groups being fetched for clients, repairFetches for those that restore redundancy,
	// searches for searches of this node's disks, rebuilds for rebuilds outside of the budget, and spills for groups
	// being written to scratch files.
	fetches, repairFetches, searches, rebuilds, spills chan struct{}
	hedges                                             hedges
	// ownReads reads this node's disks for its own transfers.
	ownReads *disk.Reader
	// unreported counts the disks that are written off while their shards are being reported, and unclaimed those that are back while
	// their shards are being put on record again.
	unreported, unclaimed atomic.Int64
	// rescues counts the extents of appends that are being stored again.
	rescues atomic.Int64
	// adopted has the ids of the former members whose disks this process has taken over.
	adopted []string
	// confirmPace bounds the reads that confirm shards.
	confirmPace *rate.Limiter
	// confirmations has the slots of those reads. They wait for their pace, so they must take none from clients.
	confirmations chan struct{}
	// confirmReads lets the holders of a replaced extent, which ask at the same time, share one read of each shard.
	confirmReads singleflight.Group
	// spillFailed is when a scratch file last could not be written; nil for never.
	spillFailed atomic.Pointer[time.Time]
	// spillDamaged is when a scratch file last could not be read. Further ones would have their bytes fetched twice.
	spillDamaged atomic.Pointer[time.Time]
	// repairStatus is the repairer's status while this node leads.
	repairStatus atomic.Pointer[upkeep.RepairStatus]
	// damaged counts the shards that were found lost or corrupt when read.
	damaged atomic.Uint64
	held    heldBytes
	pushes  pushes
	// knowsLosses is set once Run has looked at the blobs that are lost.
	knowsLosses atomic.Bool
	// newBlobs is the queue of prefetch, with the offset of each blob's next piece. moreNewBlobs wakes that.
	newBlobs     *lru.Cache[string, uint64]
	moreNewBlobs chan struct{}

	mu     sync.Mutex // guards closed and running, and keeps work.Add from following work.Wait
	closed bool
	// running cancels the running transfers.
	running map[*context.CancelCauseFunc]struct{}
	work    sync.WaitGroup
}

// Open opens this node's store. Its shards are in Config.Dir and Config.MoreDirs; cluster reaches those of other nodes.
// Open starts nothing; see Run. Errors: ErrInvalid for a wrong configuration, ErrDisk.
func Open(cfg Config, cluster Cluster, catalog upkeep.Catalog) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("open blob store: %w", err)
	}
	disks, err := disk.OpenAll(cfg.disks(), cluster.Self())
	if err != nil {
		return nil, fmt.Errorf("open blob store: %w", err)
	}
	s := &Store{
		cfg:      cfg,
		cluster:  cluster,
		catalog:  catalog,
		disks:    disks,
		buffers:  buffer.NewPool(cfg.BufferBytes),
		erasure:  &layout.Erasure{},
		pace:     newPace(func() uint64 { return catalog.LocalSettings().GetRepairBytesPerSecond() }, cfg.RepairYieldsTo),
		log:      cfg.Logger,
		opened:   time.Now(),
		nodeWait: nodeWait,
		ownReads: disks.NewReader(cfg.MaxShardReads),
		searches: make(chan struct{}, cfg.MaxShardReads),
		fetches:  make(chan struct{}, maxFetches),
		rebuilds: make(chan struct{}, maxRebuilds),
		reports:  upkeep.NewReports(catalog, cfg.Logger),
		running:  make(map[*context.CancelCauseFunc]struct{}),

		confirmPace:   rate.NewLimiter(rate.Limit(cfg.ScrubBytesPerSecond), layout.MaxReadBytes),
		confirmations: make(chan struct{}, cfg.MaxShardReads),
		repairFetches: make(chan struct{}, maxFetches),
		spills:        make(chan struct{}, maxFetches),
		reconnectWait: reconnectWait,
		memoryWait:    memoryWait,
		patience:      patience,
		directReads:   semaphore.NewWeighted(cfg.BufferBytes / directShare),
	}
	s.sweeps = upkeep.NewSweeps(cluster.Self(), disks, catalog, cfg.SweepInterval, cfg.SweepGrace, cfg.Logger)
	s.sweeps.Holders = s.confirmOn
	if cfg.Follow != nil {
		s.sweeps.Blob = func(ctx context.Context, digest string) ([]*proto.Extent, error) { return cfg.Follow(digest, nil)(ctx) }
	}
	s.scrub = upkeep.NewScrub(cluster.Self(), disks, catalog, s.reports, cfg.ScrubPeriod, cfg.ScrubBytesPerSecond, cfg.Logger)
	s.server = link.NewService(s.cluster.Self(), s.disks, s.buffers, cfg.MaxShardReads, s.repair, s.scrub.Tell)
	s.links = link.NewLinks(cluster)
	s.caches = s.openCaches()
	s.newBlobs, _ = lru.New[string, uint64](maxNewBlobs) // The size is valid.
	s.moreNewBlobs = make(chan struct{}, 1)
	return s, nil
}

// Register serves other nodes' gRPC requests. They read and write shards over links instead: see LinkServer.
func (s *Store) Register(registrar grpc.ServiceRegistrar) {
	proto.RegisterShardsServer(registrar, s.server)
	proto.RegisterShardFilesServer(registrar, fileService{store: s})
}

// Run sweeps shards that no record names, regularly reads all others, reports damaged ones, watches the disks, and
// caches new blobs, until ctx ends. It then leaves behind what hangs in a disk.
func (s *Store) Run(ctx context.Context) error {
	var others sync.WaitGroup
	others.Go(func() { s.reports.Run(ctx) })
	others.Go(func() { s.scrub.Run(ctx) })
	others.Go(func() { s.sweeps.Run(ctx) })
	for _, former := range s.adopted {
		others.Go(func() { s.claimShards(ctx, former) })
	}
	if s.cfg.Losses != nil {
		others.Go(func() { s.watchLosses(ctx) })
	}
	for _, c := range s.caches {
		others.Go(func() { c.Run(ctx) })
	}
	if s.cfg.LocalBlob != nil {
		others.Go(func() { s.prefetch(ctx) })
	}
	for _, d := range s.disks.All {
		others.Go(func() { s.watch(ctx, d) })
	}
	<-ctx.Done()
	awaitBriefly(&others)
	return nil
}

// awaitBriefly reports whether cancelled work ends within closeWait.
func awaitBriefly(work *sync.WaitGroup) bool {
	done := make(chan struct{})
	go func() { // ends with the work, which a hanging disk may keep forever
		work.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(closeWait):
		return false
	}
}

// Disks returns the status of every shard folder, in the order of the configuration.
func (s *Store) Disks() []disk.DiskStatus { return s.disks.Status() }

// AllDisks returns the disks, in service or not, for measuring their speed.
func (s *Store) AllDisks() []*disk.Disk { return s.disks.All }

// DamagedShards returns how often this node has found a shard lost or corrupt, on its own disks or on other nodes.
func (s *Store) DamagedShards() uint64 { return s.damaged.Load() }

// Close ends all transfers and closes the files of shards. Running and later calls fail with ErrClosed. It may be
// called again.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closed = true
	for cancel := range s.running {
		(*cancel)(disk.ErrClosed)
	}
	s.mu.Unlock()
	for _, c := range s.caches {
		s.goWork(c.Close)
	}
	var err error
	if !awaitBriefly(&s.work) {
		err = errors.New("close blob store: some transfers have not ended, because a disk or client hangs")
	}
	s.links.Close()
	return errors.Join(err, s.disks.Close())
}

// begin registers a transfer. The returned context ends with ctx or when the store closes. end must be called once;
// Close waits for it.
func (s *Store) begin(ctx context.Context) (working context.Context, end func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, nil, disk.ErrClosed
	}
	working, cancel := context.WithCancelCause(ctx)
	s.running[&cancel] = struct{}{}
	s.work.Add(1)
	return working, func() {
		cancel(nil)
		s.mu.Lock()
		delete(s.running, &cancel)
		s.mu.Unlock()
		s.work.Done()
	}, nil
}

// goWork runs part of a transfer in its own goroutine, for which Close waits.
func (s *Store) goWork(part func()) { s.work.Go(part) }
