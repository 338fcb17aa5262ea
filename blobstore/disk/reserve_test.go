package disk

import (
	"path/filepath"
	"testing"
)

func TestReserve(t *testing.T) {
	for _, c := range []struct{ total, configured, state, want uint64 }{
		{1000, 0, 0, 50},
		{1000, 10, 500, 10},
		{1 << 40, 0, 1 << 30, 4 << 30},
		{1 << 40, 0, 100 << 30, 102 << 30},
	} {
		if got := Reserve(c.total, c.configured, c.state); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestOnlyTheFirstDiskKeepsRoomForTheState(t *testing.T) {
	disks, err := OpenAll(Config{
		Dir:        filepath.Join(t.TempDir(), "shards"),
		MoreDirs:   []string{filepath.Join(t.TempDir(), "shards")},
		StateBytes: func() uint64 { return 500 },
	}, "n1")
	if err != nil {
		t.Fatal(err)
	}
	defer disks.Close()
	for i, want := range []uint64{475, 950} {
		disks.All[i].Calls.Space = func(string) (uint64, uint64, error) { return 1000, 1000, nil }
		if free, err := disks.All[i].CacheRoom(); free != want {
			t.Errorf("disk %d has %d bytes beside its reserve, want %d: %v", i, free, want, err)
		}
	}
}
