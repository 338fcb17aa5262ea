package health

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// drive is a disk on which one file is synced after the other, with a seek of 10 ms.
type drive struct {
	watch          *diskWatch
	bytesPerSecond atomic.Int64
	probes, shards atomic.Int64
}

// diskCluster has the nodes a, b and c with the drives a1, b1, c1 and c2. It runs in virtual time.
type diskCluster struct {
	t        *testing.T
	ctx      context.Context
	running  sync.WaitGroup
	drives   map[string]*drive
	verdicts atomic.Pointer[map[string]verdict]
}

func startDiskCluster(t *testing.T, bytesPerSecond int64) *diskCluster {
	ctx, cancel := context.WithCancel(t.Context())
	c := &diskCluster{t: t, ctx: ctx, drives: map[string]*drive{}}
	c.verdicts.Store(&map[string]verdict{})
	dir := t.TempDir()
	for _, name := range []string{"a1", "b1", "c1", "c2"} {
		d := c.openDrive(filepath.Join(dir, name))
		d.bytesPerSecond.Store(bytesPerSecond)
		c.drives[name] = d
		c.running.Go(func() { d.watch.run(ctx, func() diskReasons { return reasonsIn(*c.verdicts.Load(), name[:1]) }) })
	}
	t.Cleanup(func() {
		cancel()
		c.running.Wait()
		synctest.Wait()
	})
	return c
}

func (c *diskCluster) openDrive(dir string) *drive {
	if err := os.Mkdir(dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	opened, err := disk.Open(disk.Config{Dir: filepath.Join(dir, "shards"), ReserveBytes: 1, MaxShardWriters: 1024})
	if err != nil {
		c.t.Fatal(err)
	}
	d := &drive{watch: &diskWatch{disk: opened}}
	head := make(chan struct{}, 1)
	opened.Calls.SyncDir = func(string) error { return nil }
	opened.Calls.Sync = func(file *os.File) error {
		info, err := file.Stat()
		if err != nil {
			return err
		}
		if info.Name() == "speed" {
			d.probes.Add(1)
		}
		head <- struct{}{}
		defer func() { <-head }()
		const step = 10 * time.Millisecond
		for left := info.Size(); loop.Sleep(c.ctx, step) == nil && left > 0; {
			left -= d.bytesPerSecond.Load() / int64(time.Second/step)
		}
		return nil
	}
	return d
}

// write has so many writers store shards of a size on a drive, one after the other, for some time.
func (c *diskCluster) write(name string, writers, bytes int, lasting time.Duration) {
	d := c.drives[name]
	shard := disktest.NewShard(1, 64<<10, bytes)
	end := time.Now().Add(lasting)
	for range writers {
		c.running.Go(func() {
			for time.Now().Before(end) && c.ctx.Err() == nil {
				if _, err := disktest.Write(d.watch.disk, shard); err != nil {
					c.t.Error(err)
					return
				}
				d.shards.Add(1)
			}
		})
	}
}

// pass lets time go by, and returns what the status has said at each verdict.
func (c *diskCluster) pass(lasting time.Duration) (said []string) {
	for range lasting / judgeInterval {
		time.Sleep(judgeInterval)
		members := membersOf("abc", "")
		for name, d := range c.drives {
			d.watch.report(members[name[0]-'a'].links)
		}
		verdicts := judge(members)
		c.verdicts.Store(&verdicts)
		said = append(said, strings.Join(slices.Concat(describe(verdicts)), "\n"))
	}
	return said
}

// keepsSaying wants all that the status says for some time to match.
func (c *diskCluster) keepsSaying(pattern string, lasting time.Duration) {
	c.t.Helper()
	for i, said := range c.pass(lasting) {
		if !regexp.MustCompile(pattern).MatchString(said) {
			c.t.Fatalf("after %s the status says %q, and not %q", time.Duration(i)*judgeInterval, said, pattern)
		}
	}
}

// staysQuiet wants no disk to be measured any more.
func (c *diskCluster) staysQuiet() {
	c.t.Helper()
	for _, d := range c.drives {
		d.probes.Store(0)
	}
	c.keepsSaying("^$", 2*faultLife)
	for name, d := range c.drives {
		if probes := d.probes.Load(); probes > 0 {
			c.t.Errorf("the idle disk %s was measured %d times", name, probes)
		}
	}
}

func TestSlowDiskIsSetAsideUntilItRecovers(t *testing.T) {
	for name, test := range map[string]struct {
		slow, others int64
		writers      int
	}{
		"beside SSDs":       {1e6, 500e6, 1},
		"beside hard disks": {1e6, 30e6, 1},
		"with a long queue": {1e6, 500e6, 30},
		"hanging":           {0, 500e6, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startDiskCluster(t, test.others)
				c.staysQuiet()
				c.drives["c2"].bytesPerSecond.Store(test.slow)
				c.write("c2", test.writers, 2<<20, 15*time.Second)
				c.pass(15 * time.Second)
				c.keepsSaying(`^node c is set aside, since disk \S+/c2 of c is writing at most \d\.\d MB/s`, 2*faultLife)
				c.drives["c2"].bytesPerSecond.Store(test.others)
				c.pass(10 * time.Second)
				c.staysQuiet()
			})
		})
	}
}

func TestSoundDisksSetNobodyAside(t *testing.T) {
	const lasting = 12 * time.Second
	for name, test := range map[string]struct {
		speed, others  int64
		busy           string
		writers, bytes int
	}{
		"all are slow":                   {1e6, 1e6, "a1 b1 c1 c2", 2, 1 << 20},
		"all are slow, and one has work": {1e6, 1e6, "c1", 2, 1 << 20},
		"all are busy":                   {15e6, 15e6, "a1 b1 c1 c2", 20, 1 << 20},
		"a busy hard disk":               {30e6, 500e6, "c1", 100, 1 << 20},
		"a hard disk with small shards":  {100e6, 500e6, "c1", 200, 4 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startDiskCluster(t, test.others)
				c.drives["c1"].bytesPerSecond.Store(test.speed)
				for busy := range strings.FieldsSeq(test.busy) {
					c.write(busy, test.writers, test.bytes, lasting)
				}
				c.keepsSaying("^$", lasting+2*faultLife)
				if d := c.drives["c1"]; d.probes.Load() == 0 || d.shards.Load() == 0 {
					t.Errorf("the disk was measured %d times, and has stored %d shards", d.probes.Load(), d.shards.Load())
				}
				c.staysQuiet()
			})
		})
	}
}

func TestShortStallOfADiskIsNoFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startDiskCluster(t, 500e6)
		stalled := c.drives["c1"]
		stalled.bytesPerSecond.Store(0)
		c.write("c1", 1, 1<<20, time.Second)
		c.keepsSaying("^$", 4*time.Second)
		if stalled.probes.Load() == 0 || stalled.shards.Load() > 0 {
			t.Fatal("the disk has not stalled while it was measured")
		}
		stalled.bytesPerSecond.Store(500e6)
		c.keepsSaying("^$", faultLife)
	})
}
