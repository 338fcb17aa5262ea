package blobstore

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/proto"
)

// Config configures a store. Start from DefaultConfig.
type Config struct {
	// Dir is the folder for shards. It is created if missing. The caller makes sure that only one process uses it.
	Dir string
	// MoreDirs are further folders, each on its own disk, which may fail alone.
	MoreDirs []string
	Logger   zerolog.Logger
	// HistoryBytes returns the size of the blobs that would be evicted for a push. It may be nil.
	HistoryBytes func() uint64
	// Follow returns the lookup for the blob with a digest or, without one, for the blob that an extent is part of. It may be nil, and
	// returns nil if the extent is not on record.
	Follow func(digest string, extentID []byte) Lookup
	// Losses returns the blobs that are lost. Whatever may have their bytes is kept. It may be nil.
	Losses func() ([]*proto.Loss, error)
	// RepairYieldsTo returns what the clients of the busiest node move, and whether that sets the pace of repair. If it does not, or
	// the function is nil, the rate in the cluster's settings does.
	RepairYieldsTo func() (clientBytesPerSecond uint64, yields bool)

	// CellBytes is the size of a cell in new extents, except in the last stripe. At most MaxCellBytes. Existing extents
	// keep theirs.
	CellBytes int
	// MaxExtentBytes is the size at which an extent ends and the next one begins.
	MaxExtentBytes int64
	// SmallBlobBytes is the largest blob that is mirrored instead of being cut into k data shards. At most CellBytes.
	SmallBlobBytes int
	// CopiedBlobBytes raises that limit for the first request of a new blob. A pull of such a blob then reads one file
	// instead of k, and often asks no other node. It counts only if it is more than CellBytes, and SmallBlobBytes is not 0. At most MaxCellBytes.
	CopiedBlobBytes int
	// InlineBlobBytes is the largest blob that a client pushes into the records instead: these are on every node, but
	// cost no file or fsync of their own. 0 disables this. At most SmallBlobBytes, and less than CellBytes and 32 KiB.
	InlineBlobBytes int
	// MaxDataShards bounds k.
	MaxDataShards int
	// Parity is m, the number of shards that may be lost. -1 derives it from the number of nodes: 0 for one, 1 for two
	// to four, 2 from five on.
	Parity int

	// BufferBytes is the memory budget for stripes of all readers and writers together.
	BufferBytes int64
	// HedgeDelay is the least time that a read of a shard gets before a faster holder is asked instead.
	HedgeDelay time.Duration
	// LateDelay is the minimum time that the last holders of an extent may stand still after it has become durable on the
	// others. Then they are left behind, and the extent tolerates one failure less until it is repaired. So this must
	// cover an fsync on a healthy disk under load.
	LateDelay time.Duration
	// StallTimeout is how long a holder may make no progress in a write before it is given up.
	StallTimeout time.Duration

	// ReadTimeout is how long one read of a shard may make no progress. It matters only if, after HedgeDelay, there are no
	// other shards to read: then a slow answer is better than none, and giving up early on an overloaded node would
	// only add to its load.
	ReadTimeout time.Duration

	// CapacityBytes is how many bytes the node offers for shards, split evenly over its folders. It is the node's
	// weight in placement. 0 means the size of the file systems.
	CapacityBytes uint64
	// ReserveBytes is kept free on each file system, so that the Raft log can always be written. 0 means the default of
	// disk.Reserve.
	ReserveBytes uint64
	// StateBytes returns the size of the state on the file system of Dir, which that default follows. It may be nil.
	StateBytes func() uint64
	// DiskProbeInterval is how often a disk is tested for being present and storing what is written. DiskGrace is how
	// long it must have failed before it is taken out of service.
	DiskProbeInterval, DiskGrace time.Duration
	// MaxShardWriters bounds the shards being written on this node at once; beyond it, writes are refused with ErrBusy.
	// Each costs an open file and its checksums.
	MaxShardWriters int
	// MaxShardReads bounds the concurrent reads of each disk for other nodes, and as many for this one; others wait.
	MaxShardReads int
	// MaxOpenShards bounds the files kept open for later reads.
	MaxOpenShards int
	// CachedShardBytes is how much of the start of a new shard stays in the page cache; 0 means 4 MiB.
	CachedShardBytes int64

	// CacheDir is the folder for the cache on the disk of Dir. CacheBytes bounds the caches of all disks together; 0
	// disables them.
	CacheDir   string
	CacheBytes uint64
	// CachesOnAllDisks reports whether MoreDirs may have caches, which release 0.7.0 would never delete. It may be nil.
	CachesOnAllDisks func() bool
	// LocalBlob returns a blob from this node's records. If it is nil, nothing is prefetched.
	LocalBlob func(digest string) (*proto.Blob, error)
	// IsDeleted reports whether a blob is known to exist no more, so that the cache drops it. It may be nil.
	IsDeleted func(digest string) bool

	// ScrubPeriod is the time in which every shard on this node is read once; 0 means only on request.
	// ScrubBytesPerSecond bounds the pace.
	ScrubPeriod         time.Duration
	ScrubBytesPerSecond uint64

	// Shards are moved off a node if it is fuller than the emptiest one by more than RebalanceThreshold, a fraction of
	// its capacity, and by at least RebalanceMinBytes.
	RebalanceThreshold float64
	RebalanceMinBytes  int64

	// SweepInterval is the time between two sweeps.
	SweepInterval time.Duration
	// SweepGrace is how long a shard must have been without a record before it is deleted. It must be far longer than
	// it takes to record a durable extent.
	SweepGrace time.Duration

	// WatchSteps is called at every step of writing and removing shards, from many goroutines; it may be nil. Tests end
	// the process there. No setting sets it.
	WatchSteps func(disk.Step)
	// WatchReads is called before a folder's disk is read, from many goroutines; it may be nil. isLookup says that only
	// names or free space are asked for. Tests let a disk hang there. No setting sets it.
	WatchReads func(folder string, isLookup bool)
	// ChangeCalls may replace the system calls of each folder; it may be nil. Tests let a disk fail there. No setting sets it.
	ChangeCalls func(folder string, calls *disk.Calls)
}

// DefaultConfig returns a node's default configuration, without Dir.
func DefaultConfig() Config {
	return Config{
		Logger:              zerolog.Nop(),
		CellBytes:           256 << 10,
		MaxExtentBytes:      1 << 30,
		SmallBlobBytes:      128 << 10,
		CopiedBlobBytes:     512 << 10,
		InlineBlobBytes:     16 << 10,
		MaxDataShards:       8,
		Parity:              -1,
		BufferBytes:         64 << 20,
		HedgeDelay:          300 * time.Millisecond,
		LateDelay:           2 * time.Second,
		StallTimeout:        5 * time.Second,
		ReadTimeout:         30 * time.Second,
		DiskProbeInterval:   10 * time.Second,
		DiskGrace:           time.Minute,
		MaxShardWriters:     1024,
		MaxShardReads:       32,
		MaxOpenShards:       256,
		ScrubPeriod:         14 * 24 * time.Hour,
		ScrubBytesPerSecond: 64 << 20,
		// Moving shards costs more than a few percent of difference are worth.
		RebalanceThreshold: 0.05,
		RebalanceMinBytes:  1 << 30,
		SweepInterval:      10 * time.Minute,
		SweepGrace:         time.Hour,
	}
}

// Validate returns everything that is wrong with the configuration, joined.
func (c *Config) Validate() error {
	var faults []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Errorf("blob store: "+format+": %w", append(args, layout.ErrInvalid)...))
		}
	}
	require(c.Dir != "", "Dir is empty")
	require(!slices.Contains(c.MoreDirs, ""), "MoreDirs has an empty path")
	require(!slices.Contains(c.MoreDirs, c.Dir) && !hasDuplicates(c.MoreDirs), "MoreDirs lists a folder twice")
	require(c.DiskProbeInterval > 0, "DiskProbeInterval %s is not positive", c.DiskProbeInterval)
	require(c.DiskGrace > 0, "DiskGrace %s is not positive", c.DiskGrace)
	require(c.CellBytes > 0 && c.CellBytes <= layout.MaxCellBytes, "CellBytes %d is not 1 to %d", c.CellBytes, layout.MaxCellBytes)
	require(c.SmallBlobBytes >= 0 && c.SmallBlobBytes <= c.CellBytes, "SmallBlobBytes %d is not 0 to CellBytes", c.SmallBlobBytes)
	require(c.CopiedBlobBytes >= 0 && c.CopiedBlobBytes <= layout.MaxCellBytes, "CopiedBlobBytes %d is not 0 to %d", c.CopiedBlobBytes, layout.MaxCellBytes)
	require(c.InlineBlobBytes >= 0 && c.InlineBlobBytes <= c.SmallBlobBytes, "InlineBlobBytes %d is not 0 to SmallBlobBytes", c.InlineBlobBytes)
	require(c.InlineBlobBytes == 0 || c.InlineBlobBytes < min(intakeBytes, c.CellBytes), "InlineBlobBytes %d is not less than %d and CellBytes", c.InlineBlobBytes, intakeBytes)
	require(c.MaxExtentBytes >= int64(c.CellBytes), "MaxExtentBytes %d is less than a cell", c.MaxExtentBytes)
	require(c.CellBytes <= 0 || c.MaxExtentBytes/int64(c.CellBytes) < layout.MaxShardCells, "MaxExtentBytes %d has too many cells", c.MaxExtentBytes)
	require(c.MaxDataShards >= 1 && c.MaxDataShards <= layout.MaxDataShards, "MaxDataShards %d is not 1 to %d", c.MaxDataShards, layout.MaxDataShards)
	require(c.Parity >= -1 && c.Parity <= layout.MaxParityShards, "Parity %d is not -1 to %d", c.Parity, layout.MaxParityShards)
	require(c.BufferBytes > 0, "BufferBytes %d is not positive", c.BufferBytes)
	require(c.HedgeDelay > 0, "HedgeDelay %s is not positive", c.HedgeDelay)
	require(c.LateDelay > 0, "LateDelay %s is not positive", c.LateDelay)
	require(c.StallTimeout > 0, "StallTimeout %s is not positive", c.StallTimeout)
	require(c.ReadTimeout > 0, "ReadTimeout %s is not positive", c.ReadTimeout)
	require(c.MaxShardWriters > 0, "MaxShardWriters %d is not positive", c.MaxShardWriters)
	require(c.MaxShardReads > 0, "MaxShardReads %d is not positive", c.MaxShardReads)
	require(c.MaxOpenShards > 0, "MaxOpenShards %d is not positive", c.MaxOpenShards)
	require(c.CachedShardBytes >= 0, "CachedShardBytes %d is negative", c.CachedShardBytes)
	require(c.ScrubPeriod >= 0, "ScrubPeriod %s is negative", c.ScrubPeriod)
	require(c.ScrubBytesPerSecond >= upkeep.MinScrubBytesPerSecond, "ScrubBytesPerSecond %d is less than %d", c.ScrubBytesPerSecond, upkeep.MinScrubBytesPerSecond)
	require(c.RebalanceThreshold > 0 && c.RebalanceThreshold <= 1, "RebalanceThreshold %g is not in (0, 1]", c.RebalanceThreshold)
	require(c.RebalanceMinBytes > 0, "RebalanceMinBytes %d is not positive", c.RebalanceMinBytes)
	require(c.CacheBytes == 0 || c.CacheDir != "", "CacheDir is empty")
	require(c.SweepInterval > 0, "SweepInterval %s is not positive", c.SweepInterval)
	require(c.SweepGrace >= 0, "SweepGrace %s is negative", c.SweepGrace)
	return errors.Join(faults...)
}

func hasDuplicates(names []string) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(names)))) < len(names)
}

// rules returns the rules for the layout of new extents.
func (c *Config) rules() layout.Rules {
	return layout.Rules{CellBytes: c.CellBytes, SmallBlobBytes: c.SmallBlobBytes, MaxDataShards: c.MaxDataShards, Parity: c.Parity}
}

// disks returns the configuration of the node's disks.
func (c *Config) disks() disk.Config {
	return disk.Config{
		Dir: c.Dir, MoreDirs: c.MoreDirs, Logger: c.Logger, CapacityBytes: c.CapacityBytes, ReserveBytes: c.ReserveBytes,
		ProbeInterval: c.DiskProbeInterval, Grace: c.DiskGrace, MaxShardWriters: c.MaxShardWriters, MaxOpenShards: c.MaxOpenShards,
		WatchSteps: c.WatchSteps, WatchReads: c.WatchReads, ChangeCalls: c.ChangeCalls, StateBytes: c.StateBytes, CachedShardBytes: c.CachedShardBytes,
	}
}
