package upkeep

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep/upkeeptest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/eras"
)

// testCatalog knows extents by the first byte of their ids. Between two questions
// eras pass, unless they are held.
type testCatalog struct {
	*upkeeptest.Records // for what the sweep does not ask for
	mu                  sync.Mutex
	live                map[byte]bool
	err                 error
	short               bool
	questions           int
	held                bool
	era                 uint64
}

func (c *testCatalog) Era() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.era
}

func (c *testCatalog) LiveShards(_ context.Context, shards []*proto.ShardRef) ([]bool, uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.questions++
	if !c.held {
		c.era += eras.UntilOver
	}
	if c.err != nil {
		return nil, 0, c.err
	}
	answers := make([]bool, len(shards))
	for i, shard := range shards {
		answers[i] = c.live[shard.GetExtentId()[0]] && shard.GetNodeId() == "self"
	}
	if c.short {
		answers = answers[1:]
	}
	return answers, c.era, nil
}

func (c *testCatalog) set(live ...byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.live = make(map[byte]bool)
	for _, extent := range live {
		c.live[extent] = true
	}
}

// sweepBench is a sweep with a clock that only the test moves.
type sweepBench struct {
	*sweep
	disk    *disk.Disk
	catalog *testCatalog
	clock   time.Time
}

func sweepOf(d *disk.Disk, all *disk.Disks, catalog Catalog, interval, grace time.Duration) *sweep {
	return NewSweeps("self", all, catalog, interval, grace, zerolog.Nop()).all[slices.Index(all.All, d)]
}

// newSweepBench has a disk with shards of the extents 1 to 4.
func newSweepBench(t *testing.T) *sweepBench {
	b := &sweepBench{disk: testDisk(t), catalog: &testCatalog{Records: upkeeptest.NewRecords()}, clock: time.Now()}
	b.sweep = sweepOf(b.disk, &disk.Disks{All: []*disk.Disk{b.disk}}, b.catalog, time.Minute, time.Hour)
	b.sweep.now = func() time.Time { return b.clock }
	for extent := byte(1); extent <= 4; extent++ {
		if _, err := disktest.Write(b.disk, disktest.NewShard(extent, 16, 40)); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func (b *sweepBench) mustRound(t *testing.T) swept {
	t.Helper()
	done, err := b.round(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return done
}

// left returns the extents that have a shard.
func (b *sweepBench) left(t *testing.T) []byte {
	t.Helper()
	left := make(map[byte]bool)
	for folder := range disk.ShardFolders {
		if err := b.disk.List(byte(folder), func(ids []layout.ShardID) error {
			for _, id := range ids {
				left[id.Extent[0]] = true
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	return slices.Sorted(maps.Keys(left))
}

func TestSweepRemovesWhatNoRecordNames(t *testing.T) {
	b := newSweepBench(t)
	b.catalog.set(1, 3)
	if done := b.mustRound(t); done != (swept{shards: 4, suspects: 2}) {
		t.Errorf("first round: %+v", done)
	}
	b.clock = b.clock.Add(time.Hour - time.Second)
	if done := b.mustRound(t); done != (swept{shards: 4, suspects: 2}) {
		t.Errorf("within the grace: %+v", done)
	}
	b.clock = b.clock.Add(time.Second)
	if done := b.mustRound(t); done != (swept{shards: 4, removed: 2}) {
		t.Errorf("after the grace: %+v", done)
	}
	if left := b.left(t); !slices.Equal(left, []byte{1, 3}) {
		t.Errorf("left are %v", left)
	}
	if done := b.mustRound(t); done != (swept{shards: 2}) {
		t.Errorf("last round: %+v", done)
	}
}

// A file that nobody has recorded for a long time is kept while its writer may still
// do so: two eras count, whatever the clocks say.
func TestSweepWaitsForTwoEras(t *testing.T) {
	b := newSweepBench(t)
	b.catalog.held = true
	for era, removed := range []int{0, 0, 4, 0} {
		b.catalog.era = 7 + uint64(era)
		if done := b.mustRound(t); done.removed != removed {
			t.Errorf("%d eras after the first look: %+v", era, done)
		}
		b.clock = b.clock.Add(2 * time.Hour)
	}
}

// TestSweepSparesAShardThatCameBack: a shard that had left this node is stored on it
// again, and is not recorded yet when the old file's grace is over.
func TestSweepSparesAShardThatCameBack(t *testing.T) {
	b := newSweepBench(t)
	b.catalog.set(2, 3, 4)
	b.mustRound(t)
	if _, err := disktest.Write(b.disk, disktest.NewShard(1, 16, 40)); err != nil {
		t.Fatal(err)
	}
	b.clock = b.clock.Add(time.Hour)
	if done := b.mustRound(t); done != (swept{shards: 4, suspects: 1}) {
		t.Errorf("after the old file's grace: %+v", done)
	}
	b.clock = b.clock.Add(time.Hour)
	if done := b.mustRound(t); done != (swept{shards: 4, removed: 1}) {
		t.Errorf("after its own: %+v", done)
	}
}

// TestSweepSparesWhatWasRecordedMeanwhile: a record that comes late, but within
// the grace, saves the shard, and the grace begins anew when it goes again.
func TestSweepSparesWhatWasRecordedMeanwhile(t *testing.T) {
	b := newSweepBench(t)
	b.catalog.set(1, 2, 3)
	b.mustRound(t)
	b.catalog.set(1, 2, 3, 4)
	b.clock = b.clock.Add(2 * time.Hour)
	b.mustRound(t)
	b.catalog.set(1, 2, 3)
	b.clock = b.clock.Add(2 * time.Hour)
	if done := b.mustRound(t); done != (swept{shards: 4, suspects: 1}) {
		t.Errorf("got %+v", done)
	}
	if left := b.left(t); len(left) != 4 {
		t.Errorf("left are %v", left)
	}
}

// TestSweepNeedsTwoSightings: however old its file is, a shard that is seen without
// a record for the first time stays. Its record may be on its way, on a machine
// that slept for a day.
func TestSweepNeedsTwoSightings(t *testing.T) {
	b := newSweepBench(t)
	b.clock = b.clock.Add(24 * time.Hour)
	if done := b.mustRound(t); done.removed != 0 {
		t.Errorf("got %+v", done)
	}
}

// TestSweepWithoutAnswersRemovesNothing: no answer is not a no.
func TestSweepWithoutAnswersRemovesNothing(t *testing.T) {
	b := newSweepBench(t)
	b.mustRound(t)
	b.clock = b.clock.Add(2 * time.Hour)
	b.catalog.err = errors.New("no quorum")
	if _, err := b.round(context.Background()); !errors.Is(err, b.catalog.err) {
		t.Errorf("got %v", err)
	}
	b.catalog.err, b.catalog.short = nil, true
	if _, err := b.round(context.Background()); !errors.Is(err, layout.ErrInvalid) {
		t.Errorf("too few answers: got %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := b.round(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: got %v", err)
	}
	if left := b.left(t); len(left) != 4 {
		t.Errorf("left are %v", left)
	}
}

// TestSweepLeavesWritesAlone: a shard that is being written has no place among
// the shards yet.
func TestSweepLeavesWritesAlone(t *testing.T) {
	b := newSweepBench(t)
	s := disktest.NewShard(9, 16, 40)
	w, err := b.disk.Create(s.Header)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	if err := w.Write(s.Data); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		b.mustRound(t)
		b.clock = b.clock.Add(2 * time.Hour)
	}
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left are %v", left)
	}
	if _, err := w.Commit(s.Trailer()); err != nil {
		t.Fatal(err)
	}
	b.mustRound(t)
	if err := s.Check(b.disk, 0, 3); err != nil {
		t.Error(err)
	}
}

// TestSweepGoesOnBehindABadFolder: a folder that can't be listed, and a file that can't
// be removed, are told of, and keep nothing in the folders behind them.
func TestSweepGoesOnBehindABadFolder(t *testing.T) {
	b := newSweepBench(t)
	if err := os.RemoveAll(filepath.Join(b.disk.Dir(), "01")); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, filepath.Join(b.disk.Dir(), "01"), "")
	remove := b.disk.Calls.Remove
	b.disk.Calls.Remove = func(path string) error {
		if filepath.Base(filepath.Dir(path)) == "02" {
			return &os.PathError{Op: "remove", Path: path, Err: syscall.EIO}
		}
		return remove(path)
	}
	removed := 0
	for range 2 {
		done, err := b.round(context.Background())
		if !errors.Is(err, disk.ErrDisk) {
			t.Errorf("got %v", err)
		}
		removed += done.removed
		b.clock = b.clock.Add(time.Hour)
	}
	if removed != 2 || b.disk.Has(disktest.ExtentID(3), 1) || b.disk.Has(disktest.ExtentID(4), 1) {
		t.Errorf("%d shards are removed", removed)
	}
}

// TestSweepBoundsItsMemory: suspects beyond the bound wait for their turn.
func TestSweepBoundsItsMemory(t *testing.T) {
	b := newSweepBench(t)
	b.count = maxSuspects - 1
	if b.mustRound(t); b.count != maxSuspects {
		t.Fatalf("%d suspects, the bound is %d", b.count, maxSuspects)
	}
	b.clock = b.clock.Add(2 * time.Hour)
	for round := range 4 {
		if done := b.mustRound(t); done.removed == 0 && round == 0 {
			t.Errorf("got %+v", done)
		}
		b.clock = b.clock.Add(2 * time.Hour)
	}
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left are %v", left)
	}
}

func TestSweepRuns(t *testing.T) {
	d, catalog := testDisk(t), &testCatalog{Records: upkeeptest.NewRecords()}
	catalog.set(1)
	for extent := byte(1); extent <= 2; extent++ {
		if _, err := disktest.Write(d, disktest.NewShard(extent, 16, 40)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		sweepOf(d, &disk.Disks{All: []*disk.Disk{d}}, catalog, time.Millisecond, 0).run(ctx)
	}()
	disktest.WaitFor(t, "the sweep", func() bool { return !d.Has(disktest.ExtentID(2), 1) })
	cancel()
	<-ended
	if !d.Has(disktest.ExtentID(1), 1) {
		t.Error("a shard with a record is gone")
	}
}

// TestSweepTakesTheSecondCopy: of two files of a shard on one node, one is swept.
func TestSweepTakesTheSecondCopy(t *testing.T) {
	s := &disk.Disks{All: []*disk.Disk{testDisk(t), testDisk(t), testDisk(t)}}
	on := func(shard *disktest.Shard) (count []int) {
		for i, d := range s.All {
			if d.Has(shard.Header.GetExtentId(), 1) {
				count = append(count, i)
			}
		}
		return count
	}
	catalog := &testCatalog{Records: upkeeptest.NewRecords()}
	catalog.set(1)
	shard := disktest.NewShard(1, 16, 40)
	for _, d := range s.All[1:] {
		if _, err := disktest.Write(d, shard); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		for _, d := range s.All {
			if _, err := sweepOf(d, s, catalog, time.Minute, 0).round(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if on := on(shard); len(on) != 2 {
		t.Fatalf("sweeps that have seen it once left it on %v", on)
	}
	for _, d := range s.All {
		sweep := sweepOf(d, s, catalog, time.Minute, 0)
		for range 2 {
			if _, err := sweep.round(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if on := on(shard); len(on) != 1 || on[0] != 1 {
		t.Errorf("the shard is on %v", on)
	}
	if err := shard.Check(s, 0, 3); err != nil {
		t.Error(err)
	}
}

// testDisk is a disk without a reserve to speak of.
func testDisk(t testing.TB) *disk.Disk {
	t.Helper()
	d, err := disk.Open(disk.Config{Dir: disktest.NewDir(t), Logger: zerolog.Nop(), ReserveBytes: 1, MaxShardWriters: 10, MaxOpenShards: 10})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}
