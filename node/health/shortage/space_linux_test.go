package shortage

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mountSmallDisk returns an empty folder with room for so many bytes.
func mountSmallDisk(t *testing.T, bytes int) string {
	t.Helper()
	needtest.Root(t)
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", bytes)); err != nil {
		needtest.Missing(t, "mount a tmpfs: "+err.Error())
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// The disk reports room for one portion, and refuses the second, as under a quota.
func TestCacheGivesWayToTheDatabases(t *testing.T) {
	dir := mountSmallDisk(t, 10*minPortionBytes)
	database, cached := filepath.Join(dir, "database"), filepath.Join(dir, "cached")
	must(t, os.WriteFile(database, nil, 0o600))
	must(t, os.WriteFile(cached, make([]byte, 8*minPortionBytes+minPortionBytes/2), 0o600))
	var refusal error
	space := &Space{Dir: dir, Databases: []string{database}, Reserve: func(uint64) uint64 { return 0 }}
	space.GiveWay = func(err error) {
		refusal = err
		must(t, os.Remove(cached))
	}
	space.Check()
	if !isNoSpace(refusal) || space.IsFull() {
		t.Errorf("the cache was told of %v, and the disk is full: %t", refusal, space.IsFull())
	}
}

// Each time that the disk fills up, small files get the ballast's space. A database can grow even when that is gone too.
func TestSpaceOutlastsAFullDisk(t *testing.T) {
	const diskBytes = 10 * minPortionBytes
	dir := mountSmallDisk(t, diskBytes)
	database, err := os.Create(filepath.Join(dir, "database"))
	must(t, err)
	defer database.Close()
	space := &Space{Dir: dir, Databases: []string{database.Name()}, Reserve: func(uint64) uint64 { return 0 }}
	check := func(wantFull bool) {
		t.Helper()
		space.Check()
		if space.IsFull() != wantFull {
			t.Fatalf("the disk is full: %t, want %t", space.IsFull(), wantFull)
		}
	}
	other := filepath.Join(dir, "other.log")
	fill := func() {
		t.Helper()
		if err := os.WriteFile(other, make([]byte, diskBytes), 0o600); !isNoSpace(err) {
			t.Fatalf("fill the disk: %v", err)
		}
	}
	for _, small := range []string{"first", "second"} {
		check(false)
		fill()
		check(true)
		check(true) // The ballast's space does not count as a recovery.
		must(t, os.WriteFile(filepath.Join(dir, small), []byte(small), 0o600))
		fill()
		_, err := database.Write(make([]byte, minPortionBytes))
		must(t, err)
		must(t, os.Remove(other))
	}
}

func TestReplacedDatabaseGetsItsSpace(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "database")
	space := &Space{Dir: dir, Databases: []string{path}, Reserve: func(uint64) uint64 { return 0 }}
	for _, size := range []int{8192, 8192, 4096} {
		must(t, os.WriteFile(path+".new", make([]byte, size), 0o600))
		must(t, os.Rename(path+".new", path))
		space.Check()
		var stat unix.Stat_t
		must(t, unix.Stat(path, &stat))
		if stat.Size != int64(size) || stat.Blocks*512 < minPortionBytes {
			t.Errorf("a file of %d bytes now has %d, in %d blocks", size, stat.Size, stat.Blocks)
		}
	}
}
