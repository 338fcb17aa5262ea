//go:build linux

package disk

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// These tests use a file system of their own, in a file. They need root, loop
// devices and mkfs.ext4, and are skipped where these are missing.

// fileSystem is an ext4 file system in a file.
type fileSystem struct{ image, mount string }

func newFileSystem(t *testing.T, bytes int64) *fileSystem {
	t.Helper()
	mount := filepath.Join(t.TempDir(), "mount")
	return &fileSystem{image: disktest.Mount(t, mount, bytes), mount: mount}
}

// restart mounts what is on the disk after the failure. It mounts a copy of it: a
// container that started meanwhile took the old mount along into its own
// namespace, where the stopped file system lives on, and mounting the same image
// again would only bring that one back.
func (f *fileSystem) restart(t *testing.T) {
	t.Helper()
	after := f.image + ".after"
	for _, command := range [][]string{
		{"umount", f.mount},
		{"cp", "--sparse=always", f.image, after},
		{"mount", "-o", "loop", after, f.mount},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command[0], err, out)
		}
	}
	f.image = after
}

// TestPowerFailure cuts the power while shards are written. Afterwards every
// shard whose Commit returned is there, and every file with a shard's name is a
// whole shard.
func TestPowerFailure(t *testing.T) {
	f := newFileSystem(t, 96<<20)
	cfg := testConfig(f.mount)
	for round := range 3 {
		d, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		d.writeBehind, d.cachedHead, d.directBlock = 64<<10, 64<<10, 16<<10
		var mu sync.Mutex
		var committed []*disktest.Shard
		var all sync.WaitGroup
		for worker := range 4 {
			all.Go(func() {
				for i := range 60 {
					s := disktest.NewShard(byte(worker*64+i), 4<<10, 1+(round*7919+worker*1009+i*50021)%(200<<10))
					if err := writeInPieces(d, s, 32<<10); err != nil {
						return // The power is off.
					}
					mu.Lock()
					committed = append(committed, s)
					mu.Unlock()
				}
			})
		}
		disktest.WaitFor(t, "some shards", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(committed) >= 20+20*round
		})
		disktest.CutPower(t, f.mount)
		all.Wait()
		if _, err := disktest.Write(d, disktest.NewShard(255, 16, 40)); err == nil {
			t.Fatal("the disk takes a shard without power")
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		f.restart(t)
		checkAfterPowerFailure(t, cfg, committed)
	}
}

func checkAfterPowerFailure(t *testing.T, cfg Config, committed []*disktest.Shard) {
	t.Helper()
	d, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for _, s := range committed {
		if err := s.Check(d, 0, s.Layout.Stripes()); err != nil {
			t.Errorf("a committed shard: %v", err)
		}
	}
	whole := 0
	for folder := range ShardFolders {
		if err := d.List(byte(folder), func(ids []layout.ShardID) error {
			for _, id := range ids {
				shard, err := openShardFile(d.path(id), id)
				if err != nil {
					return fmt.Errorf("a shard's name on what is none: %w", err)
				}
				whole++
				_ = shard.file.Close()
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	}
	if _, unfinished := disktest.Files(t, d.dir); len(unfinished) > 0 {
		t.Errorf("left behind: %v", unfinished)
	}
	t.Logf("%d shards were committed, %d are there", len(committed), whole)
}

// TestFullDisk fills a file system up: the reserve stays free, nothing breaks, and
// room that is made can be used.
func TestFullDisk(t *testing.T) {
	f := newFileSystem(t, 48<<20)
	cfg := testConfig(f.mount)
	cfg.ReserveBytes = 8 << 20
	d := openTestDisk(t, cfg)
	defer d.Close()
	var mu sync.Mutex
	var kept []*disktest.Shard
	var refused atomic.Int64
	var all sync.WaitGroup
	for worker := range 4 {
		all.Go(func() {
			for i := range 64 {
				s := disktest.NewShard(byte(worker*64+i), 64<<10, 3<<20)
				_, err := disktest.Write(d, s)
				switch {
				case errors.Is(err, layout.ErrNoSpace):
					refused.Add(1)
					return
				case err != nil:
					t.Errorf("got %v, want ErrNoSpace", err)
					return
				}
				mu.Lock()
				kept = append(kept, s)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	if refused.Load() != 4 || len(kept) == 0 {
		t.Fatalf("%d writers were refused, %d shards were written", refused.Load(), len(kept))
	}
	if d.resting() {
		t.Error("a full disk was taken for a broken one")
	}
	if _, unfinished := disktest.Files(t, d.dir); len(unfinished) > 0 {
		t.Errorf("left behind: %v", unfinished)
	}
	for _, s := range kept {
		if err := s.Check(d, 0, s.Layout.Stripes()); err != nil {
			t.Error(err)
		}
	}
	// A margin for what four writers ask for at the same time.
	if free, _, err := fileSystemSpace(f.mount); err != nil || free < cfg.ReserveBytes-4<<20 {
		t.Errorf("%d bytes are free, %v; the reserve is %d", free, err, cfg.ReserveBytes)
	}
	for _, s := range kept[:2] {
		if err := d.remove(s.ID()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := disktest.Write(d, kept[0]); err != nil {
		t.Errorf("after room was made: %v", err)
	}
}

// TestFullDiskWithoutReserve meets the file system's own ENOSPC.
func TestFullDiskWithoutReserve(t *testing.T) {
	f := newFileSystem(t, 24<<20)
	d := openTestDisk(t, testConfig(f.mount))
	defer d.Close()
	real := d.Calls.Space
	d.Calls.Space = func(dir string) (uint64, uint64, error) { _, total, err := real(dir); return 1 << 40, total, err }
	s := disktest.NewShard(1, 64<<10, 32<<20)
	if _, err := disktest.Write(d, s); !errors.Is(err, layout.DiskExhausted) {
		t.Errorf("got %v, want DiskExhausted", err)
	}
	if shards, unfinished := disktest.Files(t, d.dir); len(shards)+len(unfinished) > 0 {
		t.Errorf("left behind: %v %v", shards, unfinished)
	}
}

// TestNoInodesNoRoom: a file system without room for more files has no room.
func TestNoInodesNoRoom(t *testing.T) {
	needtest.Root(t)
	mount := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=64m,nr_inodes=%d", reservedInodes+100), "tmpfs", mount).CombinedOutput(); err != nil {
		needtest.Missing(t, fmt.Sprintf("mount: %v: %s", err, out))
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", mount).Run() })
	for i := range 100 {
		free, _, err := fileSystemSpace(mount)
		if outOfInodes := i >= 99; errors.Is(err, layout.DiskOutOfInodes) != outOfInodes || (free == 0) != outOfInodes {
			t.Fatalf("with %d files %d bytes are free: %v", i, free, err)
		}
		filetest.Write(t, filepath.Join(mount, fmt.Sprint(i)), "")
	}
	err := openTestDisk(t, testConfig(mount)).RequireSpace(1)
	if !errors.Is(err, layout.DiskOutOfInodes) {
		t.Errorf("a write without inodes: %v", err)
	}
}
