package disk

import (
	"fmt"
	"math"
	"os"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/proto"
)

// resident returns how many bytes of a file are in memory.
func resident(t *testing.T, path string) (bytes int) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		t.Fatal(err)
	}
	memory, err := unix.Mmap(int(file.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(memory) }() // read only
	pages := make([]byte, (len(memory)+pageBytes-1)/pageBytes)
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&memory[0])), uintptr(len(memory)), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	for _, page := range pages {
		bytes += int(page&1) * pageBytes
	}
	return bytes
}

func openOnDisk(t *testing.T) *Disk {
	t.Helper()
	dir := t.TempDir()
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil || stat.Type == unix.TMPFS_MAGIC {
		needtest.Missing(t, fmt.Sprintf("%s is on no disk (%v)", dir, err))
	}
	return openTestDisk(t, testConfig(dir))
}

func writeShard(t *testing.T, d *Disk, s *disktest.Shard) {
	t.Helper()
	w, err := d.Create(s.Header)
	if err == nil {
		err = w.Write(s.Data)
	}
	if err == nil {
		_, err = w.Commit(s.Trailer())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The head of a shard stays in memory, whether the rest is written directly or through the page cache.
func TestShardsLeaveMemory(t *testing.T) {
	for _, others := range []int32{0, crowdWriters} {
		d := openOnDisk(t)
		d.nodeWriters.Add(others)
		d.writeBehind = 1 << 20
		s := disktest.NewShard(1, 64<<10, 4*cachedHeadBytes+1)
		if _, err := disktest.Write(d, s); err != nil {
			t.Fatal(err)
		}
		if bytes := resident(t, d.path(s.ID())); bytes < cachedHeadBytes/2 || bytes > cachedHeadBytes*3/2 {
			t.Errorf("beside %d other writers, %d bytes of the shard are in memory", others, bytes)
		}
	}
}

// forgetPages takes a shard out of memory.
func forgetPages(t *testing.T, d *Disk, s *disktest.Shard) {
	t.Helper()
	file, err := os.Open(d.path(s.ID()))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	dropFromCache(file, 0, 0)
}

// markCold is for an open shard. A fast disk may bring a byte while the kernel is asked whether it has it.
func markCold(d *Disk, s *disktest.Shard) {
	open, _ := d.open.lookup(s.ID())
	defer open.Release()
	open.cold = true
}

func TestAnnouncedCellsEnterMemory(t *testing.T) {
	const cellBytes = 4 << 10
	d := openOnDisk(t)
	s := disktest.NewShard(1, cellBytes, 3*layout.ReadAheadBytes)
	writeShard(t, d, s)
	forgetPages(t, d, s)
	read := func(cell, ahead uint32) int {
		request := &proto.ReadShardRequest{ExtentId: s.Header.GetExtentId(), ShardNumber: s.ID().Number, FirstCell: cell, Cells: 1, CellsAhead: ahead}
		if _, _, err := d.ReadCells(request, make([]byte, cellBytes)); err != nil {
			t.Fatal(err)
		}
		disktest.WaitFor(t, "the disk rests", func() bool { return !d.IsInUse() && len(d.readAheads) == 0 })
		return resident(t, d.path(s.ID()))
	}
	if bytes := read(100, 0); bytes > layout.ReadAheadBytes/4 {
		t.Errorf("one cell has brought %d bytes", bytes)
	}
	markCold(d, s)
	if bytes := read(1000, math.MaxUint32); bytes > layout.ReadAheadBytes*3/2 {
		t.Errorf("an announcement without an end has brought %d bytes", bytes)
	}
	disktest.WaitFor(t, "the cells are in memory", func() bool { return resident(t, d.path(s.ID())) >= layout.ReadAheadBytes })
}

func TestOnlyColdReadsWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cellBytes = 5000
		d := openOnDisk(t)
		s := disktest.NewShard(1, cellBytes, 100*cellBytes)
		writeShard(t, d, s)
		for range maxReadAheads { // These hang.
			d.readAheads <- struct{}{}
		}
		request := &proto.ReadShardRequest{ExtentId: s.Header.GetExtentId(), ShardNumber: s.ID().Number, FirstCell: 1, Cells: 1, CellsAhead: 98}
		for _, want := range []time.Duration{0, readAheadPatience} {
			began := time.Now()
			if _, _, err := d.ReadCells(request, make([]byte, cellBytes)); err != nil || time.Since(began) != want {
				t.Errorf("the read took %s, want %s: %v", time.Since(began), want, err)
			}
			markCold(d, s)
		}
	})
}
