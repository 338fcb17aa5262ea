package serve

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/rs/zerolog"
)

const (
	// heapRoom is how much garbage a node may have before it is collected. A node keeps little in memory, and with Go's
	// 100 % of that a busy one would collect all the time.
	heapRoom = 32 << 20
	// heapAim is the size to which that room may let a heap grow.
	heapAim = 72 << 20
	// minHeap is what the runtime takes a smaller heap for.
	minHeap = 4 << 20
	// heapShare is the part of a cgroup's memory that Go may use. The rest is for the process that reads layers, and else for
	// sockets and the pages of the database.
	heapShare = 0.75
)

// limitHeap has the collector keep to the memory limit of the node's container or service, also after that has changed.
// GOMEMLIMIT takes precedence.
func limitHeap(ctx context.Context, log zerolog.Logger) {
	_, err := memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithRefreshInterval(ctx, time.Minute))
	if err != nil {
		log.Debug().Err(err).Msg("the memory limit of the cgroup is unknown: set GOMEMLIMIT if there is one")
	}
}

// readerMemory returns what the node leaves of its cgroup's memory; 0 without a limit. Kubernetes kills the whole container if the process
// that reads layers takes more.
func readerMemory() int64 {
	limit, _ := memlimit.FromCgroup() // limitHeap has logged the error.
	return int64(float64(limit) * (1 - heapShare))
}

// gcPercent returns GOGC for a heap with so many bytes in use, of which so many have pointers. Bytes without them cost a collection nothing, so
// only the others may double: most of a large heap is buffers.
func gcPercent(live, scanned int64) int {
	room := max(min(heapRoom, heapAim-live), min(scanned, live), live/8)
	return int(100 * room / max(live, minHeap))
}

// paceGC sets the collector's percentage after each of its runs, for as long as the process lives, unless the operator has set GOGC.
// The runtime itself keeps to the limit of limitHeap.
func paceGC() {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(heap)
	debug.SetGCPercent(gcPercent(int64(heap[0].Value.Uint64()), int64(heap[1].Value.Uint64())))
	runtime.AddCleanup(new(*byte), func(struct{}) { paceGC() }, struct{}{}) // garbage, which the next run finds
}
