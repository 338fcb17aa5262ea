package disk

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// testConfig is a configuration for tests: no reserve to speak of, small cells.
func testConfig(dir string) Config {
	return Config{
		Dir: filepath.Join(dir, "shards"), Logger: zerolog.Nop(), ReserveBytes: 1,
		ProbeInterval: 10 * time.Second, Grace: time.Minute, MaxShardWriters: 1024, MaxOpenShards: 256,
	}
}

func openTestDisk(t testing.TB, cfg Config) *Disk {
	t.Helper()
	d, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func TestDiskSpace(t *testing.T) {
	const gib = 1 << 30
	tests := []struct {
		name                   string
		free, total            uint64
		reserve, capacity      uint64
		wantFree, wantCapacity uint64
	}{
		{"five percent", 10 * gib, 20 * gib, 0, 0, 9*gib - endRoomBytes, 19 * gib},
		{"five percent, but no more than 4 GiB", 1000 * gib, 1000 * gib, 0, 0, 996*gib - endRoomBytes, 996 * gib},
		{"set", 10 * gib, 20 * gib, 2 * gib, 0, 8*gib - endRoomBytes, 18 * gib},
		{"more than there is", 1 * gib, 1 * gib, 2 * gib, 0, 0, 0},
		{"enough only for shards already begun", 2*gib + endRoomBytes, 20 * gib, 2 * gib, 0, 0, 18 * gib},
		{"capacity set", 10 * gib, 20 * gib, 2 * gib, 5 * gib, 5 * gib, 5 * gib},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			cfg := testConfig(t.TempDir())
			cfg.ReserveBytes, cfg.CapacityBytes = test.reserve, test.capacity
			d := openTestDisk(t, cfg)
			d.Calls.Space = func(string) (uint64, uint64, error) { return test.free, test.total, nil }
			free, capacity, err := d.Space()
			if err != nil || free != test.wantFree || capacity != test.wantCapacity {
				t.Errorf("got %d of %d, %v", free, capacity, err)
			}
		})
	}
}

func TestOpenDiskDropsUnfinished(t *testing.T) {
	cfg := testConfig(t.TempDir())
	first := openTestDisk(t, cfg)
	kept := disktest.NewShard(1, 16, 40)
	if _, err := disktest.Write(first, kept); err != nil {
		t.Fatal(err)
	}
	begun := disktest.NewShard(2, 16, 40)
	w, err := first.Create(begun.Header)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Write(begun.Data); err != nil {
		t.Fatal(err)
	}
	// The process dies here.
	second := openTestDisk(t, cfg)
	if shards, unfinished := disktest.Files(t, second.dir); len(shards) != 1 || len(unfinished) != 0 {
		t.Errorf("after the start there are %v and %v", shards, unfinished)
	}
	if err := kept.Check(second, 0, 3); err != nil {
		t.Error(err)
	}
}

func TestOpenDiskRefuses(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	filetest.Write(t, file, "")
	cfg := testConfig(t.TempDir())
	for dir, want := range map[string]error{file: ErrDisk, filepath.Join(file, "below"): ErrDisk, filepath.Join(t.TempDir(), "no", "parent"): ErrDisk} {
		cfg.Dir = dir
		if _, err := Open(cfg); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", dir, err, want)
		}
	}
}

func TestDiskRemoves(t *testing.T) {
	d := openTestDisk(t, testConfig(t.TempDir()))
	s := disktest.NewShard(1, 16, 40)
	if _, err := disktest.Write(d, s); err != nil {
		t.Fatal(err)
	}
	if err := s.Check(d, 0, 1); err != nil {
		t.Fatal(err)
	}
	if err := d.Remove(s.Header.GetExtentId(), 1); err != nil {
		t.Fatal(err)
	}
	if err := s.Check(d, 0, 1); !errors.Is(err, ErrShardUnknown) || d.Has(s.Header.GetExtentId(), 1) {
		t.Errorf("after Remove: %v", err)
	}
	if err := d.Remove(s.Header.GetExtentId(), 1); !errors.Is(err, ErrShardUnknown) {
		t.Errorf("second Remove: %v", err)
	}
}

func TestDiskLists(t *testing.T) {
	d := openTestDisk(t, testConfig(t.TempDir()))
	want := make(map[layout.ShardID]bool)
	for i := range 10 {
		s := disktest.NewShard(byte(i%3), 16, 1)
		s.Header.ShardNumber = uint32(i % 2)
		s.Header.ExtentId[15] = byte(i)
		s.Sums = []uint32{layout.CellChecksum(s.Header.GetExtentId(), s.Header.GetShardNumber(), 0, s.Data)}
		if _, err := disktest.Write(d, s); err != nil {
			t.Fatal(err)
		}
		want[s.ID()] = true
	}
	stray := filepath.Join(d.dir, "00", "README")
	filetest.Write(t, stray, "")
	for folder := range ShardFolders {
		err := d.List(byte(folder), func(ids []layout.ShardID) error {
			for _, id := range ids {
				if !want[id] || id.Extent[0] != byte(folder) {
					t.Errorf("%s is listed in folder %x", id, folder)
				}
				delete(want, id)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(want) > 0 {
		t.Errorf("not listed: %v", want)
	}
	fault := errors.New("stop")
	if err := d.List(0, func([]layout.ShardID) error { return fault }); !errors.Is(err, fault) {
		t.Errorf("got %v, want the page's own error", err)
	}
}
