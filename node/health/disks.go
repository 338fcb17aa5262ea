package health

import (
	"cmp"
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/consensus/util/loop"
	atoll "github.com/atollregistry/atoll/proto"
)

// slowDiskAfter is how long all measurements of a disk must have been slow before the others are told, since sound disks stall too.
const slowDiskAfter = 4 * time.Second

// diskWatch measures one of this node's disks while there is a reason to. Safe for concurrent use.
type diskWatch struct {
	disk *disk.Disk
	log  zerolog.Logger

	mu    sync.Mutex // guards what follows
	speed disk.Speed
	// measured is when speed was found, and slowSince when it was first found to be slow.
	measured, slowSince time.Time
	// doubted is when the disk was last measured for its own sake, and not only for a comparison.
	doubted time.Time
	// usual is what a probe has got since another node reports a slow disk; otherwise 0.
	usual uint64
}

// diskReasons say why a disk should be measured.
type diskReasons struct {
	// doubtful says that shards wait for it, or that its node is accused of a slow disk.
	doubtful bool
	// compared says that another node reports a slow disk.
	compared bool
}

// reasonsIn returns the reasons that the verdicts give a node.
func reasonsIn(verdicts map[string]verdict, self string) (reasons diskReasons) {
	reasons.doubtful = verdicts[self].fault == faultSlowDisk
	for id, v := range verdicts {
		reasons.compared = reasons.compared || id != self && v.slowDisk != nil
	}
	return reasons
}

// run works until ctx ends. It leaves the disk alone while that is out of service.
func (w *diskWatch) run(ctx context.Context, given func() diskReasons) {
	wasInUse := false
	for loop.Poll(ctx, judgeInterval) == nil {
		inUse := w.disk.IsInUse()
		reasons := given()
		reasons.doubtful = reasons.doubtful || inUse && wasInUse
		wasInUse = inUse
		if w.disk.Retired() != nil || !w.isDue(reasons) {
			continue
		}
		speed, err := w.disk.Measure(ctx, func(soFar disk.Speed) { w.record(w.lower(soFar), reasons) })
		w.log.Debug().Err(err).Str("folder", w.disk.Dir()).Uint64("bytes_per_second", speed.Disk).Msg("disk measured")
		w.record(speed, reasons)
	}
}

// isDue reports whether it is time to measure, and ends a comparison that nobody needs any more. The pauses of a slow disk grow with
// the time for which it has been slow, so that the end of a stall is seen soon.
func (w *diskWatch) isDue(reasons diskReasons) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !reasons.compared {
		w.usual = 0
	}
	pause := probePause
	if w.speed.IsSlow() {
		pause = min(pause, w.measured.Sub(w.slowSince)/4)
	}
	unconfirmed := w.speed.IsSlow() && !w.staysSlow()
	return unconfirmed || reasons.compared && w.usual == 0 || (reasons.doubtful || reasons.compared) && time.Since(w.measured) >= pause
}

// lower returns the last speed if that is lower. Each measurement begins with a high bound, which must not end a complaint.
func (w *diskWatch) lower(soFar disk.Speed) disk.Speed {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.speed.IsSlow() && w.speed.Disk < soFar.Disk {
		return w.speed
	}
	return soFar
}

func (w *diskWatch) record(speed disk.Speed, reasons diskReasons) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if !w.speed.IsSlow() || now.Sub(w.measured) >= faultLife {
		w.slowSince = now
	}
	w.speed = speed
	w.measured = now
	if reasons.doubtful {
		w.doubted = now
	}
	if reasons.compared {
		w.usual = speed.Probe
	}
}

// staysSlow requires w.mu.
func (w *diskWatch) staysSlow() bool {
	return w.speed.IsSlow() && w.measured.Sub(w.slowSince) >= slowDiskAfter
}

// report puts the disk into its node's report, unless a slower one is there. A disk that was measured only for a comparison is not
// reported as slow, or slow disks would keep each other measuring for ever.
func (w *diskWatch) report(links *atoll.Links) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.disk.Retired() != nil {
		return
	}
	if w.usual > 0 {
		links.DiskBytesPerSecond = min(w.usual, cmp.Or(links.DiskBytesPerSecond, w.usual))
	}
	isSlowest := links.SlowDisk == nil || w.speed.Disk < links.SlowDisk.BytesPerSecond
	if w.staysSlow() && time.Since(w.doubted) < faultLife && isSlowest {
		links.SlowDisk = &atoll.SlowDisk{Folder: filepath.Dir(w.disk.Dir()), Reading: w.speed.Reading, BytesPerSecond: w.speed.Disk}
	}
}
