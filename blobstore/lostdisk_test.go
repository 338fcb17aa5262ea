package blobstore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// TestLostDiskIsRepaired: the shards of a disk that fails are rebuilt, while its node
// lives on; no reader notices.
func TestLostDiskIsRepaired(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3, 5} {
		nettest.Subtest(t, fmt.Sprint(nodes), func(t *testing.T) {
			c := startCluster(t, nodes, func(cfg *Config) {
				cfg.MoreDirs = []string{filepath.Join(t.TempDir(), "shards"), filepath.Join(t.TempDir(), "shards")}
				// Long enough for the sound disks of a busy machine.
				cfg.DiskProbeInterval, cfg.DiskGrace = 50*time.Millisecond, 5*time.Second
			})
			victim := c.nodes[0]
			blobs := c.pushMany()
			if nodes == 1 {
				blobs = nil // There is nothing to rebuild it from.
			}
			ctx, cancel := context.WithCancel(context.Background())
			ended := make(chan error, 1)
			go func() { ended <- victim.store.Run(ctx) }()
			defer func() {
				cancel()
				if err := <-ended; err != nil {
					t.Error(err)
				}
			}()
			defer c.nodes[nodes-1].lead()()
			lost := victim.store.disks.All[2]
			if err := os.Rename(lost.Dir(), lost.Dir()+".away"); err != nil {
				t.Fatal(err)
			}
			waittest.For(t, waitLimit, "the disk is out of service", func() bool { return lost.Retired() != nil })
			c.waitWhole(victim, blobs...)
			if capacity := victim.store.Disks(); len(capacity) != 3 {
				t.Errorf("disks are %+v", capacity)
			}
			victim.checkPull(victim.push(250_000, 99))
		})
	}
}

// TestCapacityIsABound: what a node holds is taken off what it offers.
func TestCapacityIsABound(t *testing.T) {
	c := startCluster(t, 1, func(cfg *Config) { cfg.CapacityBytes = 100_000 })
	n := c.nodes[0]
	for i, want := range []uint64{100_000, 40_000, 0} {
		if free, capacity := n.store.Space(); free != want || capacity != 100_000 {
			t.Errorf("with %d bytes in it, %d of %d bytes are free", i*60_000, free, capacity)
		}
		n.push(60_000, uint64(i))
	}
}
