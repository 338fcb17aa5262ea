package blobstore

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/proto"
)

// cachingCluster has three nodes with caches, and the records of their blobs.
type cachingCluster struct {
	*testCluster
	blobs sync.Map
}

func startCaching(t *testing.T, change func(*Config)) *cachingCluster {
	c := &cachingCluster{}
	c.testCluster = startCluster(t, 3, func(cfg *Config) {
		cfg.CellBytes, cfg.MaxExtentBytes, cfg.BufferBytes = 256<<10, 1<<30, 64<<20
		cfg.CacheBytes, cfg.CacheDir = 1<<30, t.TempDir()
		cfg.LocalBlob = func(digest string) (*proto.Blob, error) {
			if record, found := c.blobs.Load(digest); found {
				return record.(*proto.Blob), nil
			}
			return nil, fs.ErrNotExist
		}
		if change != nil {
			change(cfg)
		}
	})
	return c
}

// store pushes a blob, and returns it with its record and its home.
func (c *cachingCluster) store(size int, seed uint64) (*blob, *proto.Blob, *testNode) {
	b := c.nodes[0].push(size, seed)
	record := &proto.Blob{Digest: sha256Digest(b.content), Size: uint64(size), Extents: b.extents}
	c.blobs.Store(record.Digest, record)
	home := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.store.isHome(record.Digest, b.extents) })
	return b, record, c.nodes[home]
}

// announce tells all nodes of new blobs.
func (c *cachingCluster) announce(records ...*proto.Blob) {
	for _, n := range c.nodes {
		n.store.Stored(records)
	}
}

// prefetch lets each node work until its queue is empty.
func (c *cachingCluster) prefetch() {
	for _, n := range c.nodes {
		stop := loop.Start(context.Background(), n.store.prefetch)
		disktest.WaitFor(c.t, "the queue of "+n.id, func() bool { return n.store.NewBlobs() == 0 })
		stop()
	}
}

// sent returns the bytes that nodes have read from each other.
func (c *cachingCluster) sent() (bytes int64) {
	for _, n := range c.nodes {
		bytes += n.sent.Load()
	}
	return bytes
}

// wantOnlyAt checks that one node has cached all of a blob, and no other node any of it. home is nil for none.
func (c *cachingCluster) wantOnlyAt(home *testNode, record *proto.Blob) {
	c.t.Helper()
	for _, n := range c.nodes {
		some, all := n.store.Caches(record.Digest), n.store.AtHand(record.Digest, record.Extents)
		if some != (n == home) || all != (n == home) {
			c.t.Errorf("%s is the home: %t; it has some of the blob: %t, and all: %t", n.id, n == home, some, all)
		}
	}
}

func TestFirstPullFindsANewBlobAtItsHome(t *testing.T) {
	c := startCaching(t, nil)
	b, record, home := c.store(2*cache.PieceBytes+1, 1)
	c.announce(&proto.Blob{Digest: sha256Digest([]byte("deleted")), Size: 1 << 20}, record)
	c.prefetch()
	c.wantOnlyAt(home, record)
	home.pullTo(b, &connection{}, 0, len(b.content))
	if status, _ := home.store.Cache(); status.Hits != 1 || status.Misses > 0 {
		t.Errorf("after the first pull, the home's cache has %+v", status)
	}
}

func TestHomeCachesAnOldBlobAtItsFirstPull(t *testing.T) {
	c := startCaching(t, nil)
	b, record, home := c.store(cache.PieceBytes+1, 1)
	home.pullTo(b, &connection{}, cache.PieceBytes-10, 5) // a lazy pull
	c.wantOnlyAt(nil, record)
	for _, n := range c.nodes {
		n.pullTo(b, &connection{}, 0, len(b.content))
	}
	c.wantOnlyAt(home, record)
}

func TestCacheStaysWithinTheCapacity(t *testing.T) {
	c := startCaching(t, func(cfg *Config) { cfg.CapacityBytes = 3 << 20 })
	for _, n := range c.nodes {
		if status, _ := n.store.Cache(); status.LimitBytes != 3<<20 {
			t.Errorf("the cache of %s may take %d bytes", n.id, status.LimitBytes)
		}
	}
}

// A node starts without room for its cache, which has the last copy of a blob, and before it runs a quota refuses a write.
func TestStartKeepsTheCopyOfALostBlob(t *testing.T) {
	c := startCaching(t, nil)
	_, record, home := c.store(1<<20, 1)
	c.announce(record)
	c.prefetch()
	home.kill()
	home.cfg.CapacityBytes = 1
	home.cfg.Losses = func() ([]*proto.Loss, error) { return []*proto.Loss{{Digest: record.Digest}}, nil }
	home.start()
	home.store.GiveWay(syscall.EDQUOT)
	c.wantOnlyAt(home, record)
	home.store.keepFor([]*proto.Loss{{Digest: record.Digest}})
	home.store.caches[0].Adapt()
	c.wantOnlyAt(home, record)
	home.store.keepFor(nil)
	home.store.caches[0].Adapt()
	c.wantOnlyAt(nil, record)
}

func TestScanAndPrefetchShareOneRead(t *testing.T) {
	c := startCaching(t, nil)
	b, record, home := c.store(2*cache.PieceBytes, 1)
	scan := func(n *testNode) {
		reader, err := n.store.Scan(t.Context(), record)
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		if content, err := io.ReadAll(reader); err != nil || !bytes.Equal(content, b.content) {
			t.Fatalf("%s has scanned other bytes: %v", n.id, err)
		}
	}
	for _, n := range c.nodes {
		scan(n)
		if got := n.store.IsPrefetchedElsewhere(record); got != (n != home) {
			t.Errorf("%s leaves the blob to another node: %t", n.id, got)
		}
	}
	c.wantOnlyAt(nil, record) // It is not new.
	c.announce(record)
	before := c.sent()
	scan(home)
	c.wantOnlyAt(home, record)
	c.prefetch()
	if sent, half := c.sent()-before, int64(len(b.content)/2); sent < half-1<<20 || sent > half+1<<20 {
		t.Errorf("%d bytes have crossed the network for a blob of which the home lacks %d", sent, half)
	}
}

func TestPrefetchYieldsButDoesNotStarve(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		c := startCaching(t, nil)
		b, record, home := c.store(2*cache.PieceBytes, 1)
		client, err := home.store.Read(t.Context(), b.extents, 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		c.announce(record)
		defer loop.Start(t.Context(), home.store.prefetch)()
		time.Sleep(prefetchPause / 2)
		for pieces := range uint64(3) {
			synctest.Wait()
			if status, _ := home.store.Cache(); status.Fills != pieces {
				t.Errorf("beside a client, %d pieces were fetched after %d pauses", status.Fills, pieces)
			}
			time.Sleep(prefetchPause)
		}
	})
}

func TestCachesUseAllDisks(t *testing.T) {
	var isFinal atomic.Bool
	c := startCaching(t, func(cfg *Config) {
		cfg.MoreDirs = []string{filepath.Join(t.TempDir(), "shards")}
		cfg.CachesOnAllDisks = isFinal.Load
	})
	const blobs = 24
	var records []*proto.Blob
	// pushAll returns how many blobs the first and the second disks have cached afterwards.
	pushAll := func() (cached [2]uint64) {
		for range blobs {
			_, record, _ := c.store(300<<10, uint64(len(records)))
			records = append(records, record)
			c.announce(record)
		}
		c.prefetch()
		for _, n := range c.nodes {
			for i, own := range n.store.caches {
				cached[i] += own.Status().Blobs
			}
		}
		return cached
	}
	if cached := pushAll(); cached != [2]uint64{blobs, 0} {
		t.Errorf("before the upgrade is final, the disks have cached %v blobs", cached)
	}
	isFinal.Store(true)
	for _, n := range c.nodes {
		n.store.caches[1].Adapt()
	}
	if cached := pushAll(); cached[0]+cached[1] != 2*blobs || cached[1] == 0 {
		t.Errorf("the disks have cached %v blobs", cached)
	}

	for _, n := range c.nodes {
		n.kill()
		n.start()
	}
	for _, record := range records {
		if !slices.ContainsFunc(c.nodes, func(n *testNode) bool { return n.store.AtHand(record.Digest, record.Extents) }) {
			t.Errorf("no node has %s after a restart", record.Digest)
		}
	}
	for _, n := range c.nodes {
		n.kill()
		n.cfg.CacheBytes = 0
		n.start()
		if left, _ := filepath.Glob(filepath.Join(n.cfg.MoreDirs[0], cacheFolder, "*")); len(left) > 0 {
			t.Errorf("a disabled cache has left %v", left)
		}
	}
}
