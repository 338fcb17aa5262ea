package disk

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/proto"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDiskReturnsAfterItsTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := threeDirs(t)
		openTestDisks(t, cfg)
		folder := cfg.MoreDirs[0]
		must(t, os.Rename(folder, folder+".away"))
		disks := openTestDisks(t, cfg)
		d := disks.All[1]
		patience, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := os.Stat(folder); disks.AwaitReturn(patience, d, 0) || !disks.InDoubt() || err == nil {
			t.Fatalf("an empty mount point is used: %+v", disks.Status())
		}
		must(t, os.Rename(folder+".away", folder))
		const trial = 5 * time.Minute
		began := time.Now()
		time.AfterFunc(time.Minute+time.Second, func() {
			if fault := disks.Status()[1].Fault; !strings.Contains(fault, "must work for another 4m") {
				t.Errorf("during its trial, the fault is %q", fault)
			}
			_ = os.Rename(folder, folder+".away") // The time below shows whether it has worked.
		})
		time.AfterFunc(2*time.Minute+time.Second, func() { _ = os.Rename(folder+".away", folder) })
		if !disks.AwaitReturn(t.Context(), d, trial) || time.Since(began) != 2*time.Minute+trial {
			t.Errorf("a disk that has failed again two minutes into its trial is back after %s", time.Since(began))
		}
		if _, err := disktest.Write(d, disktest.NewShard(1, 16, 40)); err != nil || disks.InDoubt() {
			t.Errorf("the disk that is back: %v, %+v", err, disks.Status())
		}
	})
}

func TestHangingDiskHoldsOnlyItsOwnPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := threeDirs(t)
		var hangs atomic.Bool
		over := make(chan struct{})
		defer close(over)
		cfg.WatchReads = func(folder string, _ bool) {
			if hangs.Load() && folder == cfg.MoreDirs[0] {
				<-over
			}
		}
		disks := openTestDisks(t, cfg)
		reader := disks.NewReader(1)
		read := func(shard *disktest.Shard) error {
			_, _, err := reader.ReadCells(t.Context(), &proto.ReadShardRequest{ExtentId: shard.Header.GetExtentId(), ShardNumber: 1, Cells: 1}, make([]byte, 16))
			return err
		}
		stuck, sound := disktest.NewShard(1, 16, 40), disktest.NewShard(2, 16, 40)
		_, stuckErr := disktest.Write(disks.All[1], stuck)
		_, soundErr := disktest.Write(disks.All[2], sound)
		must(t, errors.Join(stuckErr, soundErr))
		hangs.Store(true)
		go func() { _ = read(stuck) }() // It takes the only place, until the test is over.
		began := time.Now()
		if err := read(sound); err != nil || time.Since(began) > lookupPatience {
			t.Errorf("a read from the disk behind the one that hangs took %s: %v", time.Since(began), err)
		}
		synctest.Wait()
		go disks.All[1].Watch(t.Context())
		for _, limit := range []time.Duration{hangAfter + hangPoll, 0} {
			began = time.Now()
			if err := read(stuck); !errors.Is(err, ErrBusy) || time.Since(began) > limit {
				t.Errorf("a read from the disk that hangs has ended after %s, want %s: %v", time.Since(began), limit, err)
			}
		}
		if lacks, err := disks.Lacks(stuck.Header.GetExtentId(), 1); lacks || !errors.Is(err, ErrBusy) {
			t.Errorf("the shard on the disk that hangs is lacking: %t, %v", lacks, err)
		}
	})
}

func TestSlowDiskStaysInService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := threeDirs(t)
		var lookups atomic.Int64
		cfg.WatchReads = func(folder string, isLookup bool) {
			if isLookup && folder == cfg.MoreDirs[0] {
				lookups.Add(1)
				time.Sleep(2 * lookupPatience)
			}
		}
		disks := openTestDisks(t, cfg)
		d := disks.All[1]
		d.Calls.Sync = func(*os.File) error {
			time.Sleep(writesHangAfter + 15*time.Second)
			return nil
		}
		before := lookups.Load()
		if lacks, err := disks.Lacks(disktest.NewShard(1, 16, 40).Header.GetExtentId(), 1); !lacks || err != nil || lookups.Load() == before {
			t.Errorf("after a slow lookup, a shard that is nowhere is lacking: %t, %v", lacks, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*cfg.Grace)
		defer cancel()
		if d.Watch(ctx) {
			t.Errorf("the disk is out of service: %v", d.Retired())
		}
		time.Sleep(time.Minute) // of virtual time, for the last probe
	})
}

func TestDiskAtTwoFoldersKeepsItsShards(t *testing.T) {
	cfg := threeDirs(t)
	openTestDisks(t, cfg)
	must(t, os.RemoveAll(cfg.MoreDirs[1]))
	must(t, os.Symlink(cfg.MoreDirs[0], cfg.MoreDirs[1]))
	disks := openTestDisks(t, cfg)
	shard := disktest.NewShard(1, 16, 40)
	_, err := disktest.Write(disks.All[1], shard)
	must(t, err)
	must(t, store(shard, disks))
	disks.DropDamagedTwins(shard.ID(), func(int) error { return nil })
	if err := readable(shard, disks); err != nil || len(disksWith(shard, disks)) != 2 || disks.HasBefore(disks.All[2], shard.ID()) {
		t.Errorf("the shard is on %v, or counts as its own twin: %v", disksWith(shard, disks), err)
	}
}
