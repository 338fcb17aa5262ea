package blobstore

import (
	"bytes"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
)

func withLargeCells(cfg *Config) {
	cfg.CellBytes = 256 << 10
	cfg.MaxExtentBytes = 1 << 30
	cfg.BufferBytes = 64 << 20
	cfg.HedgeDelay = 300 * time.Millisecond
}

func (c *testCluster) sentBytes() (sent int64) {
	for _, n := range c.nodes {
		sent += n.sent.Load()
	}
	return sent
}

// Each message takes longer than the timeouts, and all holders are slow alike.
func TestSlowHoldersAreNeitherGivenUpNorHedged(t *testing.T) {
	nettest.Run(t, testSlowHoldersAreNeitherGivenUpNorHedged)
}

func testSlowHoldersAreNeitherGivenUpNorHedged(t *testing.T) {
	c := startCluster(t, 3, func(cfg *Config) {
		withLargeCells(cfg)
		cfg.StallTimeout = 1500 * time.Millisecond
		cfg.ReadTimeout = 1500 * time.Millisecond
	})
	for _, n := range c.nodes {
		n.bytesPerSecond.Store(128 << 10)
	}
	b := c.nodes[0].push(512<<10, 1)
	var crowd sync.WaitGroup
	for range 30 {
		crowd.Go(func() {
			if _, err := c.nodes[0].pull(b, 0, 512<<10); err != nil {
				t.Error(err)
			}
		})
	}
	crowd.Wait()
	if ratio := float64(c.sentBytes()) / (30 * 256 << 10); ratio > 1.2 {
		t.Errorf("the holders have sent %.2f times what was needed", ratio)
	}
}

func TestOneSlowHolderIsHedged(t *testing.T) { nettest.Run(t, testOneSlowHolderIsHedged) }

func testOneSlowHolderIsHedged(t *testing.T) {
	c := startCluster(t, 3, withLargeCells)
	b := c.nodes[0].push(2<<20, 1)
	slow := c.holderOf(b.extents[0], 1)
	slow.bytesPerSecond.Store(64 << 10)
	if _, err := c.holderOf(b.extents[0], 0).pull(b, 0, 2<<20); err != nil || slow.sent.Load() >= 1<<20 {
		t.Errorf("the reader has waited for %d bytes of the slow holder: %v", slow.sent.Load(), err)
	}
}

func TestSetAsideNodesHoldShardsOnlyForRedundancy(t *testing.T) {
	c := startCluster(t, 3, nil)
	c.nodes[2].setAside.Store(true)
	e := c.nodes[0].push(50_000, 1).extents[0]
	if slices.Contains(e.GetHolders(), c.nodes[2].id) || e.GetLayout().GetParityShards() != 1 {
		t.Errorf("with two sound nodes the extent is %v", e)
	}
	c.nodes[1].setSick(true)
	e = c.nodes[0].push(50_000, 2).extents[0]
	if !slices.Contains(e.GetHolders(), c.nodes[2].id) || e.GetLayout().GetParityShards() != 1 {
		t.Errorf("with one sound node the extent is %v", e)
	}
}

func TestWaitingReadersHoldLittleAndFetchOnce(t *testing.T) {
	const size, clients = 1 << 20, 40
	for _, diskFull := range []bool{false, true} {
		c := startCluster(t, 3, func(cfg *Config) {
			withLargeCells(cfg)
			cfg.BufferBytes = 2 << 20
			cfg.HedgeDelay = waitLimit
		})
		b := c.nodes[0].push(size, 1)
		n := c.holderOf(b.extents[0], 2)
		n.setFull(diskFull)
		var readers []io.ReadCloser
		for range clients {
			reader, err := n.store.Read(t.Context(), b.extents, 0, size)
			if err == nil {
				_, err = reader.Read(make([]byte, 1))
			}
			if err != nil {
				t.Fatal(err)
			}
			readers = append(readers, reader)
		}
		if used := n.store.buffers.Used.Load(); used > 4<<20 && !diskFull || used > 12<<20 {
			t.Errorf("%d waiting readers hold %d bytes", clients, used)
		}
		for _, reader := range readers {
			if rest, err := io.ReadAll(reader); err != nil || !bytes.Equal(rest, b.content[1:]) {
				t.Errorf("a reader gets %d bytes that differ: %v", len(rest), err)
			}
			reader.Close()
		}
		if ratio := float64(c.sentBytes()) / (clients * size / 2); ratio > 1.01 && !diskFull {
			t.Errorf("the holders have sent %.2f times what was needed", ratio)
		}
	}
}

func TestDamagedScratchFileIsFetchedAgain(t *testing.T) {
	const size = 1 << 20
	c := startCluster(t, 3, withLargeCells)
	store := c.nodes[0].store
	b := c.nodes[0].push(size, 1)
	budget := store.tryReadMemory(int(store.cfg.BufferBytes / readersShare))
	defer budget.release()
	for _, intact := range []int64{spillBlockBytes, 300_000} {
		r, err := store.Read(t.Context(), b.extents, 7, size-7)
		if err == nil {
			_, err = r.Read(make([]byte, 1))
		}
		if err == nil {
			err = r.(*reader).ahead[0].spilled.file.Truncate(intact)
		}
		if err != nil {
			t.Fatal(err)
		}
		if rest, err := io.ReadAll(r); err != nil || !bytes.Equal(rest, b.content[8:]) {
			t.Errorf("with %d bytes left in the scratch file, the blob differs: %v", intact, err)
		}
		r.Close()
		if !isRecent(store.spillDamaged.Swap(nil)) {
			t.Error("the store goes on using scratch files")
		}
	}
}
