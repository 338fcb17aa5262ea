package logstore

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// measureSyncs returns what some calls of a function are taken to have waited for.
func measureSyncs(write func()) (disk, processor time.Duration) {
	syncs := &SyncTimes{}
	for range syncSamples {
		end := syncs.measure(1)
		write()
		end()
	}
	disk, _ = syncs.Estimates(SyncTime.ForDisk)
	processor, _ = syncs.Estimates(SyncTime.ForProcessor)
	return disk, processor
}

func TestSlowDiskIsNoLackOfProcessorTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if disk, processor := measureSyncs(func() { time.Sleep(time.Second) }); disk != time.Second || processor != 0 {
			t.Errorf("a sync waits %s for the disk and %s for a processor", disk, processor)
		}
	})
}

// This test takes the processor from all others, so it is not parallel.
func TestLackOfProcessorTimeIsNoSlowDisk(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var done atomic.Bool
	var busy sync.WaitGroup
	defer busy.Wait()
	defer done.Store(true)
	for range 15 { // Each runs for at least 10 ms in its turn.
		busy.Go(func() {
			for !done.Load() {
			}
		})
	}
	if disk, processor := measureSyncs(runtime.Gosched); disk >= notableSync || processor < notableSync {
		t.Errorf("a sync waits %s for the disk and %s for a processor", disk, processor)
	}
}

func TestSyncTimesIgnoreOneStall(t *testing.T) {
	syncs := &SyncTimes{}
	for i, step := range []struct{ took, median, cautious time.Duration }{
		{1, 0, 0}, {1, 1, 1}, {1, 1, 1}, {900, 1, 1}, {1, 1, 1}, {200, 1, 200}, {200, 200, 200}, {1, 200, 200}, {1, 1, 200},
	} {
		syncs.add(SyncTime{took: step.took})
		if median, cautious := syncs.Estimates(SyncTime.Whole); median != step.median || cautious != step.cautious {
			t.Errorf("after sync %d: median %d, cautious %d", i, median, cautious)
		}
	}
}
