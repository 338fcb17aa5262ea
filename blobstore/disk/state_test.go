package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/linux"
)

func openFolders(t *testing.T, dirs ...string) *Disks {
	t.Helper()
	disks, err := OpenAll(Config{Dir: dirs[0], MoreDirs: dirs[1:], Logger: zerolog.Nop(), MaxShardWriters: 1, MaxOpenShards: 8}, "node")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disks.Close() })
	return disks
}

func TestMissingFoldersAreMadeAgain(t *testing.T) {
	d := openFolders(t, t.TempDir()).All[0]
	for _, use := range []func() error{
		d.probe,
		func() error { return d.List(1, func([]layout.ShardID) error { return nil }) },
		func() error { _, err := disktest.Write(d, disktest.NewShard(1, 64, 100)); return err },
	} {
		for _, folder := range d.folders() {
			if err := os.Remove(folder); err != nil {
				t.Fatal(err)
			}
		}
		if err := use(); err != nil {
			t.Error(err)
		}
	}
}

func TestNoShardEntersAFolderThatIsNotDurable(t *testing.T) {
	d, shard := openFolders(t, t.TempDir()).All[0], disktest.NewShard(1, 64, 100)
	folder := filepath.Dir(d.path(shard.ID()))
	if err := os.Remove(folder); err != nil {
		t.Fatal(err)
	}
	syncs := 0
	d.Calls.SyncDir = func(string) error {
		syncs++
		if d.names.TryLock() {
			d.names.Unlock()
			t.Error("a shard can get its name while the new folder is being synced")
		}
		return syscall.EIO
	}
	if err := d.probe(); err == nil || syncs != 1 || exists(folder) {
		t.Errorf("after %d failed syncs, the folder exists: %t, and the probe says: %v", syncs, exists(folder), err)
	}
}

func TestNoFolderIsMadeOnAnEmptyMountPoint(t *testing.T) {
	d := openFolders(t, t.TempDir()).All[0]
	for _, path := range append(d.folders(), filepath.Join(d.dir, claimFile)) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	_, err := disktest.Write(d, disktest.NewShard(1, 64, 100))
	if made, _ := os.ReadDir(d.dir); err == nil || len(made) > 0 {
		t.Errorf("the write has made %d folders: %v", len(made), err)
	}
}

func TestDebrisStopsNoStart(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	shard := disktest.NewShard(1, 64, 100)
	if _, err := disktest.Write(openFolders(t, first, second), shard); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{first + "/" + claimFile, first + "/" + disksFile, second + "/" + claimFile, first + "/tmp/@eaDir/index"} {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		filetest.Write(t, path, "")
	}
	disks := openFolders(t, first, second)
	if err := shard.Check(disks, 0, 1); err != nil || len(disks.Serving()) != 2 {
		t.Errorf("%d disks serve: %v", len(disks.Serving()), err)
	}
}

func TestUnknownDiskWithADamagedLabelIsNotTaken(t *testing.T) {
	first, unknown := t.TempDir(), t.TempDir()
	filetest.Write(t, filepath.Join(unknown, claimFile), "")
	err := openFolders(t, first, unknown).All[1].Retired()
	if files, _ := os.ReadDir(unknown); !errors.Is(err, errDamagedClaim) || len(files) != 1 {
		t.Errorf("the disk has %d files, and is out of service because of: %v", len(files), err)
	}
}

func TestFailingDiskHasNoOpenFiles(t *testing.T) {
	disks, shard := openFolders(t, t.TempDir()), disktest.NewShard(1, 64, 100)
	d := disks.All[0]
	if _, err := disktest.Write(d, shard); err != nil || shard.Check(disks, 0, 1) != nil || !d.open.has(shard.ID()) {
		t.Fatalf("the shard is not kept open: %v", err)
	}
	d.retire(readFault(syscall.EROFS))
	if err := shard.Check(disks, 0, 1); err != nil || d.open.has(shard.ID()) {
		t.Errorf("the shard is kept open, or can't be read: %v", err)
	}
}

func TestFileSystemWithoutASizeNeedsACapacity(t *testing.T) {
	d := openFolders(t, t.TempDir()).All[0]
	d.Calls.Space = func(string) (uint64, uint64, error) { return linux.Unbounded, linux.Unbounded, nil }
	if status := d.status(); status.State != layout.DiskWithoutSize || status.Fault != "" || status.FreeBytes > 0 {
		t.Errorf("without a capacity: %+v", status)
	}
	d.capacityBytes = 1 << 30
	if status := d.status(); status.State != layout.DiskSound || status.FreeBytes != d.capacityBytes {
		t.Errorf("with one: %+v", status)
	}
}

func TestLostLabelIsWrittenAgainAtOnce(t *testing.T) {
	d := openFolders(t, t.TempDir()).All[0]
	if err := errors.Join(d.probe(), os.Remove(filepath.Join(d.dir, claimFile)), d.probe()); err != nil {
		t.Error(err)
	}
}

func TestDiskThatTheUserMayNotReadHasNotFailed(t *testing.T) {
	d := openFolders(t, t.TempDir()).All[0]
	d.unreadable.Store(true)
	d.retire(readFault(syscall.EACCES))
	if state := d.status().State; state != layout.DiskClosed || state.CanBeRead() {
		t.Errorf("the disk is %q", state)
	}
}
