//go:build linux

package nodetest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/settings"
)

// passHeartbeats is for virtual time. A restarted node is ready before the others have heard of it, and gets no shards until then.
func passHeartbeats() { time.Sleep(3 * time.Second) }

// fillDisks pushes so many blobs that each disk has shards of some.
func fillDisks(t *testing.T, c *Cluster, seed uint64) {
	t.Helper()
	passHeartbeats()
	push(t, c, "app", fmt.Sprint("v", seed), seed, c.Members...)
	for i := range uint64(20) {
		if _, err := c.PushBlob("app", Bytes(seed+i, 150<<10), c.Members...); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDiskDies: one of a node's disks dies under load. No request fails, its shards
// are rebuilt while the node lives on, and a new disk in its place is taken into use.
func TestDiskDies(t *testing.T) { nettest.Run(t, testDiskDies) }

func testDiskDies(t *testing.T) {
	needtest.Slow(t, "mounts disks")
	folder := filepath.Join(t.TempDir(), "disk2")
	c := Start(t, 3, quickExpiry, func(cfg *settings.Config) {
		cfg.Data = append(cfg.Data, filepath.Join(t.TempDir(), "disk2"))
		cfg.Capacity = 1 << 30 // as much on each disk
		if cfg.Name == "n1" {
			cfg.Data[1] = mountDisk(t, folder)
		}
	})
	n1, n2 := c.Members[0], c.Members[1]
	n1.Stop()
	n1.Tune = func(cfg *blobstore.Config) {
		cfg.DiskProbeInterval, cfg.DiskGrace = 100*time.Millisecond, 5*time.Second
	}
	n1.Start()
	n1.WaitReady()
	fillDisks(t, c, 0)
	onDisk, _ := filepath.Glob(filepath.Join(folder, "shards", "??", "*.?"))
	if len(onDisk) < 3 {
		t.Fatalf("the disk has %d shards", len(onDisk))
	}
	load := c.startLoad()
	disktest.CutPower(t, folder)
	c.Eventually(settleTimeout, "the disk's shards are rebuilt elsewhere", func() error {
		status, err := n2.Status()
		if err != nil {
			return err
		}
		repair, err := n2.Call(t.Context(), cluster.GetRepair, api.None{})
		if err != nil {
			return err
		}
		if len(status.Problems) != 1 || !strings.Contains(status.Problems[0], "disk "+folder+" of node n1 is out of service") || repair.DegradedExtents > 0 {
			return fmt.Errorf("problems are %q, and %d extents miss shards", status.Problems, repair.DegradedExtents)
		}
		return n2.wantMetric(fmt.Sprintf(`atoll_disk_in_service{folder=%q,name="n1"} 0`, folder))
	})
	if requests := load.end(); requests < loaders {
		t.Errorf("the load made %d requests only", requests)
	}
	c.checkContent()
	if out, err := exec.Command("umount", "-l", folder).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	mountDisk(t, folder)
	n2.awaitStatus("health ok")
	c.WaitWhole()
	fillDisks(t, c, 100)
	if onDisk, _ = filepath.Glob(filepath.Join(folder, "shards", "??", "*.?")); len(onDisk) < 3 {
		t.Errorf("the new disk has %d shards", len(onDisk))
	}
	c.Check()
}
