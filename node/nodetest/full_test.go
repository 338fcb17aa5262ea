//go:build linux

package nodetest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/settings"
)

const (
	smallDiskBytes = 2 << 30
	smallReserve   = 64 << 20
)

// onSmallDisks puts every node's data folder on a file system of its own, which is
// an image of smallDiskBytes.
func onSmallDisks(t *testing.T) func(*settings.Config) {
	return func(cfg *settings.Config) {
		cfg.Data, cfg.ReserveBytes = []string{filepath.Join(mountDisk(t, filepath.Join(t.TempDir(), "disk")), "data")}, smallReserve
	}
}

// mountDisk mounts a new file system of smallDiskBytes on a folder, which is made
// when absent.
func mountDisk(t *testing.T, mount string) string {
	t.Helper()
	disktest.Mount(t, mount, smallDiskBytes)
	return mount
}

// leave has somebody else take what is left of a member's disk but so many bytes
// above the reserve.
func (m *Member) leave(bytes uint64) {
	t := m.cluster.t
	t.Helper()
	file, err := os.Create(filepath.Join(filepath.Dir(m.Config.Home()), "ballast"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var fs unix.Statfs_t
	if err := unix.Statfs(m.Config.Home(), &fs); err != nil {
		t.Fatal(err)
	}
	if err := unix.Fallocate(int(file.Fd()), 0, 0, int64(fs.Bavail*uint64(fs.Bsize)-smallReserve-bytes)); err != nil {
		t.Fatal(err)
	}
}

// fillCluster pushes images until there is no room, and says what the cluster then
// answered.
func fillCluster(c *Cluster, layer int, first uint64) (images int, refusal error) {
	const most = 200
	for ; images < most && refusal == nil; images++ {
		on, before := c.Members[images%len(c.Members):], len(c.Acked())
		_, refusal = c.PushImage("app", fmt.Sprint("v", first+uint64(images)), [][]byte{Bytes(first+uint64(images), layer)}, on...)
		if refusal != nil {
			// Blobs of it that were taken belong to no image, and go after the grace.
			c.forgetSince(before)
		}
	}
	return images - 1, refusal
}

// forgetSince forgets what was acknowledged after the first so many.
func (c *Cluster) forgetSince(first int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acked = c.acked[:first]
}

// TestDisksFillUp fills one disk to its reserve, which no client notices, and then
// all: pushes are refused, pulls and deletes go on, and what deletes free is used
// again without a restart.
func TestDisksFillUp(t *testing.T) { nettest.Run(t, testDisksFillUp) }

func testDisksFillUp(t *testing.T) {
	needtest.Slow(t, "fills disks")
	const layer = 4 << 20
	small := onSmallDisks(t)
	c := Start(t, 3, small, quickExpiry, withoutHistory, func(cfg *settings.Config) { cfg.Collect.Grace = 20 * time.Second }) // A push must not take longer.
	for _, m := range c.Members {
		m.Stop()
		m.Tune = func(cfg *blobstore.Config) { cfg.SweepInterval, cfg.SweepGrace = checkSweepInterval, 10*time.Second }
		m.Start()
	}
	for _, m := range c.Members {
		m.WaitReady()
	}
	passHeartbeats()
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	n1.leave(20 << 20)
	n2.leave(56 << 20)
	n3.leave(56 << 20)
	for i := uint64(0); !n2.isFull("n1"); i++ {
		if _, err := c.PushImage("app", fmt.Sprint("one", i), [][]byte{Bytes(i, layer)}, c.Members...); err != nil || i == 50 {
			t.Fatalf("push %d while n1 fills up: %v", i, err)
		}
		time.Sleep(250 * time.Millisecond) // Otherwise all disks fill up between two heartbeats.
	}
	c.Eventually(FormTimeout, "the other nodes know that n1 is full", func() error {
		status, err := n2.Status()
		if err == nil && (len(status.Problems) != 1 || !strings.Contains(status.Problems[0], "n1 takes no new shards")) {
			err = fmt.Errorf("problems are %q", status.Problems)
		}
		return err
	})
	images, refusal := fillCluster(c, layer, 100)
	if refusal == nil || !strings.Contains(refusal.Error(), "507 Insufficient Storage") || !strings.Contains(refusal.Error(), "out of space") {
		t.Fatalf("after %d images: %v", images, refusal)
	}
	if images < 5 {
		t.Errorf("with one disk full, the cluster took %d images only", images)
	}
	for _, m := range c.Members {
		if err := m.wantMetric(`atoll_node_full{name="n1"} 1`); err != nil {
			t.Error(err)
		}
	}
	c.checkContent()
	for _, acked := range c.Acked() {
		if acked.Manifest {
			if _, _, err := n3.expect(http.StatusAccepted, "DELETE", "/v2/app/manifests/"+acked.Digest, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.forgetRepository("app")
	c.Eventually(2*settleTimeout, "the disks have room again", func() error {
		for _, m := range c.Members {
			if n2.isFull(m.Config.Name) {
				return fmt.Errorf("%s is full", m.Config.Name)
			}
		}
		return nil
	})
	push(t, c, "app", "again", 1000, c.Members...)
	again, refusal := fillCluster(c, layer, 2000)
	if refusal == nil || again < images {
		t.Errorf("after everything was deleted, the cluster took %d images, and %d before: %v", again, images, refusal)
	}
	for _, m := range c.Members {
		m.leave(smallDiskBytes / 2)
	}
	c.Check()
}

// isFull tells whether a member says that another takes no new shards.
func (m *Member) isFull(name string) bool {
	return m.wantMetric(fmt.Sprintf(`atoll_node_full{name=%q} 1`, name)) == nil
}
