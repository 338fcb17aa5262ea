package disk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
)

// threeDirs is a configuration with three folders for shards.
func threeDirs(t *testing.T) Config {
	t.Helper()
	cfg := testConfig(t.TempDir())
	for range 2 {
		cfg.MoreDirs = append(cfg.MoreDirs, filepath.Join(t.TempDir(), "shards"))
	}
	return cfg
}

func openTestDisks(t *testing.T, cfg Config) *Disks {
	t.Helper()
	s, err := OpenAll(cfg, "self")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// store puts a shard on the disks.
func store(s *disktest.Shard, all *Disks) error {
	_, err := disktest.Write(all, s)
	return err
}

// on counts on which disks a shard is.
func disksWith(s *disktest.Shard, all *Disks) (count []int) {
	for i, d := range all.All {
		if d.has(s.ID()) {
			count = append(count, i)
		}
	}
	return count
}

// readable says whether a shard can be read from the disks.
func readable(s *disktest.Shard, all *Disks) error {
	run := layout.ShardRun{ExtentID: s.Header.GetExtentId(), Layout: s.Layout, Number: 1, Cells: s.Layout.Stripes()}
	buf := make([]byte, run.Bytes())
	checksums, _, err := all.ReadCells(run.Request(), buf)
	if err != nil {
		return err
	}
	return run.Verify(checksums, buf)
}

func TestCrowdIsCountedOverAllDisks(t *testing.T) {
	all := openTestDisks(t, threeDirs(t))
	var last *ShardWriter
	for i := range crowdWriters + 1 {
		w, err := all.All[i%2].Create(disktest.NewShard(1, 4<<10, 1).Header)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(w.Abort)
		last = w
	}
	idle := all.All[2]
	if !idle.isCrowded() {
		t.Error("the writers of the other disks are not counted")
	}
	last.Abort()
	if idle.isCrowded() {
		t.Error("a writer that has ended is still counted")
	}
}

// TestDisksFillEvenly: shards go to disks in proportion to their room, and are found
// again by the next process, whatever the order of the folders is then.
func TestDisksFillEvenly(t *testing.T) {
	cfg := threeDirs(t)
	s := openTestDisks(t, cfg)
	for i, free := range []uint64{3 << 40, 1 << 40, 0} {
		s.All[i].Calls.Space = func(string) (uint64, uint64, error) { return free, 4 << 40, nil }
	}
	if free, _ := s.Space(); free > 3<<40 {
		t.Errorf("%d bytes are free in three folders of one file system", free)
	}
	for i, d := range s.All {
		d.volume.Load().pool = strconv.Itoa(i)
	}
	counts := make([]int, 3)
	var shards []*disktest.Shard
	for i := range 200 {
		shard := disktest.NewShard(byte(i), 16, 40)
		if err := store(shard, s); err != nil {
			t.Fatal(err)
		}
		on := disksWith(shard, s)
		if len(on) != 1 {
			t.Fatalf("shard %d is on disks %v", i, on)
		}
		counts[on[0]]++
		shards = append(shards, shard)
	}
	if counts[0] < 120 || counts[1] < 25 || counts[2] > 0 {
		t.Errorf("of 200 shards, disks with 3, 1 and 0 TiB have %v", counts)
	}
	if free, _ := s.Space(); free < 4<<40-1<<30 || free > 4<<40 {
		t.Errorf("together %d bytes are free", free)
	}
	cfg.MoreDirs[0], cfg.MoreDirs[1] = cfg.MoreDirs[1], cfg.MoreDirs[0]
	again := openTestDisks(t, cfg)
	for _, shard := range shards {
		if err := readable(shard, again); err != nil || !again.Has(shard.Header.GetExtentId(), 1) {
			t.Errorf("after the next start: %v", err)
		}
	}
}

// TestDisksPassOver: a disk that is full or fails is passed over, until none is left.
func TestDisksPassOver(t *testing.T) {
	s := openTestDisks(t, threeDirs(t))
	s.All[0].Calls.Space = func(string) (uint64, uint64, error) { return 0, 1 << 40, nil }
	s.All[1].Calls.Create = func(string, string) (*os.File, error) { return nil, syscall.EIO }
	for i := range 30 {
		shard := disktest.NewShard(byte(i), 16, 40)
		if err := store(shard, s); err != nil || len(disksWith(shard, s)) != 1 || disksWith(shard, s)[0] != 2 {
			t.Fatalf("shard %d is on %v: %v", i, disksWith(shard, s), err)
		}
	}
	s.All[2].Calls.Space = s.All[0].Calls.Space
	if err := store(disktest.NewShard(99, 16, 40), s); !errors.Is(err, layout.ErrNoSpace) && !errors.Is(err, ErrDisk) {
		t.Errorf("without any disk: %v", err)
	}
}

// TestDisksReplaceInPlace: a shard that is written anew is on one disk afterwards,
// the one that had it; or, if that can't take it, another, and the old file is gone.
func TestDisksReplaceInPlace(t *testing.T) {
	s := openTestDisks(t, threeDirs(t))
	for i := range 20 {
		shard := disktest.NewShard(byte(i), 16, 40)
		if err := store(shard, s); err != nil {
			t.Fatal(err)
		}
		before := disksWith(shard, s)[0]
		if err := store(shard, s); err != nil || len(disksWith(shard, s)) != 1 || disksWith(shard, s)[0] != before {
			t.Fatalf("written again, the shard of disk %d is on %v: %v", before, disksWith(shard, s), err)
		}
		had := s.All[before]
		space := had.Calls.Space
		had.Calls.Space = func(string) (uint64, uint64, error) { return 0, 1 << 40, nil }
		if err := store(shard, s); err != nil || len(disksWith(shard, s)) != 1 || disksWith(shard, s)[0] == before {
			t.Fatalf("disk %d is full, and the shard is on %v: %v", before, disksWith(shard, s), err)
		}
		had.Calls.Space = space
	}
}

// TestDiskThatIsNotMounted: the folder below is not taken for the disk, and nothing
// is written to it.
func TestDiskThatIsNotMounted(t *testing.T) {
	cfg := threeDirs(t)
	first := openTestDisks(t, cfg)
	shard := disktest.NewShard(1, 16, 40)
	if err := store(shard, first); err != nil {
		t.Fatal(err)
	}
	away := cfg.MoreDirs[0] + ".away"
	if err := os.Rename(cfg.MoreDirs[0], away); err != nil {
		t.Fatal(err)
	}
	second := openTestDisks(t, cfg)
	status := second.Status()
	if len(second.Serving()) != 2 || len(status) != 3 || status[1].Dir != cfg.MoreDirs[0] || !strings.Contains(status[1].Fault, "mount it again") {
		t.Errorf("without a disk: %+v", status)
	}
	if _, err := os.Stat(cfg.MoreDirs[0]); err == nil {
		t.Error("its folder was made anew")
	}
	if err := os.Rename(away, cfg.MoreDirs[0]); err != nil {
		t.Fatal(err)
	}
	third := openTestDisks(t, cfg)
	if err := readable(shard, third); err != nil || len(third.Serving()) != 3 {
		t.Errorf("with the disk again: %v, %+v", err, third.Status())
	}
}

// TestDiskOfAnotherNode is left alone, until that node is a former member.
func TestDiskOfAnotherNode(t *testing.T) {
	cfg := threeDirs(t)
	openTestDisks(t, cfg)
	stolen := testConfig(t.TempDir())
	stolen.MoreDirs = cfg.MoreDirs[:1]
	other, err := OpenAll(stolen, "other")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Close() })
	for _, isFormer := range []bool{false, true} {
		if _, err := other.Adopt("other", func(id string) bool { return isFormer && id == "self" }); err != nil {
			t.Fatal(err)
		}
		claim, err := readClaim(cfg.MoreDirs[0])
		fault := other.Status()[1].Fault
		if err != nil || (claim.Node == "other") != isFormer || strings.Contains(fault, "belongs to the node with the id self") == isFormer {
			t.Errorf("the disk of a node that is a former member (%t) has the claim %+v (%v), and the fault %q", isFormer, claim, err, fault)
		}
	}
}

// TestDiskRetires: a disk that fails long enough is out of service, in each of the
// ways in which disks die; one that is full or well is not.
func TestDiskRetires(t *testing.T) {
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	faults := map[string]func(d *Disk) error{
		"fsync": func(d *Disk) error {
			d.Calls.Sync = func(*os.File) error { return syscall.EIO }
			return nil
		},
		"read-only": func(d *Disk) error {
			d.Calls.Write = func(*os.File, [][]byte) error { return syscall.EROFS }
			return nil
		},
		"gone": func(d *Disk) error { return os.Rename(d.dir, d.dir+".away") },
		"another": func(d *Disk) error {
			return writeJSON(filepath.Join(d.dir, claimFile), diskClaim{ID: "x", Node: "self"})
		},
		"hangs": func(d *Disk) error {
			d.writes.Patience = 50 * time.Millisecond
			d.Calls.Sync = func(*os.File) error { <-release; return nil }
			return nil
		},
		"forgets": func(d *Disk) error {
			write := d.Calls.Write
			d.Calls.Write = func(f *os.File, pieces [][]byte) error { return write(f, [][]byte{make([]byte, len(pieces[0]))}) }
			return nil
		},
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			cfg := threeDirs(t)
			cfg.ProbeInterval, cfg.Grace = 10*time.Millisecond, 50*time.Millisecond
			s := openTestDisks(t, cfg)
			d := s.All[1]
			if err := d.probe(); err != nil {
				t.Fatalf("a sound disk: %v", err)
			}
			if err := fault(d); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			if !d.Watch(ctx) || d.Retired() == nil || len(s.Serving()) != 2 {
				t.Errorf("the disk is in service: %v", ctx.Err())
			}
		})
	}
	t.Run("full", func(t *testing.T) {
		d := openTestDisks(t, threeDirs(t)).All[0]
		d.Calls.Write = func(*os.File, [][]byte) error { return syscall.ENOSPC }
		if err := d.probe(); err != nil {
			t.Error(err)
		}
	})
}

// TestRetiredDiskIsReadAtAnyPrice: what can be read there is read, but does not
// count.
func TestRetiredDiskIsReadAtAnyPrice(t *testing.T) {
	s := openTestDisks(t, threeDirs(t))
	shard := disktest.NewShard(1, 16, 40)
	if err := store(shard, s); err != nil {
		t.Fatal(err)
	}
	lost := s.All[disksWith(shard, s)[0]]
	w, err := lost.Create(disktest.NewShard(2, 16, 40).Header)
	if err != nil {
		t.Fatal(err)
	}
	lost.retire(errors.New("test"))
	if err := readable(shard, s); err != nil || s.Has(shard.Header.GetExtentId(), 1) {
		t.Errorf("on a disk that is out of service: %v", err)
	}
	begun := disktest.NewShard(2, 16, 40)
	if err := w.Write(begun.Data); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Commit(begun.Trailer()); err == nil {
		t.Error("a shard was acknowledged on a disk that is out of service")
	}
	if err := store(shard, s); err != nil {
		t.Fatal(err)
	}
	if !s.Has(shard.Header.GetExtentId(), 1) {
		t.Error("the shard was not written anew")
	}
}
