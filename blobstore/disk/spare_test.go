package disk

import (
	"errors"
	"math"
	"syscall"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
)

const cachedFileBytes = 4 << 20

// fullCache has files on a file system whose free space it reports.
type fullCache struct{ files, free uint64 }

func (c *fullCache) SpareBytes() uint64 { return c.files * cachedFileBytes }

func (c *fullCache) GiveWay() bool {
	if c.files == 0 {
		return false
	}
	c.files--
	c.free += cachedFileBytes
	return true
}

// The cache is in another folder of the same file system.
func TestCacheCountsAsFreeAndGivesWay(t *testing.T) {
	disks := openTestDisks(t, threeDirs(t))
	d, cache := disks.All[0], &fullCache{free: 400 << 20}
	d.Calls.Space = func(string) (free, total uint64, err error) { return cache.free, 1 << 30, nil }
	disks.SetCaches(map[*Disk]Cache{disks.All[1]: cache})
	empty, _, _ := d.Space()

	cache.files, cache.free = 100, 0
	if free, _, err := d.Space(); err != nil || free != empty || free == 0 {
		t.Errorf("%d bytes are free beside a cache, and %d without: %v", free, empty, err)
	}
	if room, err := d.CacheRoom(); err != nil || room > 0 {
		t.Errorf("the cache may take %d more bytes of a full disk: %v", room, err)
	}
	if err := d.RequireSpace(100 << 20); err != nil || cache.free <= 100<<20 || cache.files < 60 {
		t.Errorf("for 100 MiB, the cache has kept %d of 100 files: %v", cache.files, err)
	}
	if err := d.RequireSpace(400 << 20); !errors.Is(err, layout.ErrNoSpace) {
		t.Errorf("more than the cache has was met with %v", err)
	}
}

// A quota refuses writes, although the file system has room.
func TestCacheShrinksOnAnExhaustedDisk(t *testing.T) {
	disks := openTestDisks(t, testConfig(t.TempDir()))
	d, cache := disks.All[0], &fullCache{files: 100}
	d.Calls.Space = func(string) (free, total uint64, err error) { return 1 << 39, 1 << 40, nil }
	disks.SetCaches(map[*Disk]Cache{d: cache})
	if d.NoteRefusal(syscall.EIO); cache.files != 100 || d.CacheCeiling() != math.MaxUint64 {
		t.Errorf("after a fault that is no lack of space, the cache has %d files", cache.files)
	}
	if d.NoteRefusal(syscall.EDQUOT); cache.files != 50 || d.CacheCeiling() != cache.SpareBytes() || d.resting() {
		t.Errorf("after its own write was refused, the cache has %d files and may have %d bytes", cache.files, d.CacheCeiling())
	}
	if err := d.fault(syscall.ENOSPC); !errors.Is(err, layout.DiskExhausted) || cache.files != 25 {
		t.Errorf("after a shard was refused with %v, the cache has %d files", err, cache.files)
	}
}
