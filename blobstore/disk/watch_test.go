package disk

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
)

func TestLackOfDescriptorsIsNotBlamedOnTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t.TempDir())
		disks := openTestDisks(t, cfg)
		shard := disktest.NewShard(1, 16, 40)
		var limit syscall.Rlimit
		if err := errors.Join(store(shard, disks), syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*cfg.Grace)
		defer cancel()
		lost := disks.All[0].Watch(ctx)
		synctest.Wait()
		refusals := []error{readable(shard, disks), store(shard, disks)}
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			t.Fatal(err)
		}
		for _, err := range refusals {
			if !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), "out of file descriptors") {
				t.Errorf("without descriptors: %v", err)
			}
		}
		if err := errors.Join(readable(shard, disks), store(shard, disks)); lost || err != nil {
			t.Errorf("with descriptors again: %v; the disk was retired: %t", err, lost)
		}
	})
}
