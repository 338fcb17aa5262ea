package disk

import (
	"time"

	"github.com/rs/zerolog"
)

// Config configures disks. blobstore.Config explains each value.
type Config struct {
	// Dir is the folder for shards, MoreDirs are those on further disks.
	Dir      string
	MoreDirs []string
	Logger   zerolog.Logger
	// CapacityBytes is the capacity of all folders together; 0 means the size of the file systems. ReserveBytes stays free on each disk; 0
	// means the default of Reserve.
	CapacityBytes, ReserveBytes uint64
	// StateBytes returns the size of the state on the file system of Dir. It may be nil.
	StateBytes func() uint64
	// ProbeInterval is the time between two probes of a disk, Grace how long they must fail before it is taken out of service.
	ProbeInterval, Grace time.Duration
	// MaxShardWriters bounds the shards that are written to a disk at once, MaxOpenShards the files kept open for reading.
	MaxShardWriters, MaxOpenShards int
	// CachedShardBytes is how much of the start of a new shard stays in the page cache; 0 means 4 MiB.
	CachedShardBytes int64
	// WatchSteps is called at every step of writing and removing shards. It may be nil.
	WatchSteps func(Step)
	// WatchReads is called before a disk is read. It may be nil.
	WatchReads func(folder string, isLookup bool)
	// ChangeCalls may replace the system calls of a folder before it is opened. It may be nil.
	ChangeCalls func(folder string, calls *Calls)
}
