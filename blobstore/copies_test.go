package blobstore

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
)

// copiedBytes is Config.CopiedBlobBytes in these tests: two cells, as by default.
const copiedBytes = 8 << 10

func withCopies(cfg *Config) { cfg.CopiedBlobBytes = copiedBytes }

func isMirrored(e *proto.Extent) bool { return e.GetLayout().GetDataShards() == 1 }

func TestSmallBlobsAreCopied(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, nodes := range []int{1, 3, 5} {
		c := startCluster(t, nodes, withCopies)
		for i, size := range []int{3001, 4096, 4097, copiedBytes - 1, copiedBytes, copiedBytes + 1, copiedBytes + 2, 3 * copiedBytes} {
			content := filetest.Noise(size, uint64(i))
			for _, source := range []io.Reader{bytes.NewReader(content), iotest.DataErrReader(iotest.HalfReader(bytes.NewReader(content)))} {
				to, extents, err := c.nodes[0].appendAll(Progress{}, source)
				if err != nil {
					t.Fatal(err)
				}
				if digest, err := to.Digest("sha256"); err != nil || digest != sha256Digest(content) {
					t.Errorf("%d bytes on %d nodes have the wrong digest: %v", size, nodes, err)
				}
				if len(extents) != 1 || isMirrored(extents[0]) != (size <= copiedBytes || nodes == 1) {
					t.Errorf("%d bytes on %d nodes are stored as %v", size, nodes, extents)
				}
				for _, n := range c.nodes {
					n.checkPull(&blob{content, extents})
					n.checkRanges(&blob{content, extents}, random, 3)
				}
			}
		}
	}
}

func TestChunksOfALargeBlobAreNotCopied(t *testing.T) {
	n := startCluster(t, 3, withCopies).nodes[0]
	var progress Progress
	for chunk := range uint64(3) {
		to, extents, err := n.appendAll(progress, bytes.NewReader(filetest.Noise(copiedBytes, chunk)))
		if err != nil || isMirrored(extents[0]) != (chunk == 0) {
			t.Fatalf("chunk %d is stored as %v: %v", chunk, extents, err)
		}
		progress = to
	}
}

func TestCopiesRewriteNothing(t *testing.T) {
	before := startCluster(t, 3, func(cfg *Config) {
		withCopies(cfg)
		cfg.CopiedBlobBytes = 0 // as in the releases before 0.7.0
	}).nodes[0].push(copiedBytes, 1).extents[0]
	n := startCluster(t, 3, withCopies).nodes[0]
	after := n.push(copiedBytes, 2).extents[0]
	if isMirrored(before) || !isMirrored(after) {
		t.Fatalf("the layout is %v without copies, and %v with them", before.GetLayout(), after.GetLayout())
	}
	survey := layout.NewSurvey(n.store.rules(), n.Nodes())
	for _, extent := range []*proto.Extent{before, after} {
		if job, err := survey.Improve(extent, layout.Failure{}); job != nil || err != nil {
			t.Errorf("an extent with the layout %v gets the job %v: %v", extent.GetLayout(), job, err)
		}
	}
}

// Chunks of a large blob are full copies too while there are few nodes.
func TestOnlyCopiedBlobsStayCopies(t *testing.T) {
	few := startCluster(t, 2, withCopies).nodes[0].push(copiedBytes, 1).extents[0]
	c := startCluster(t, 3, withCopies)
	n := c.nodes[0]
	if job, err := layout.NewSurvey(n.store.rules(), n.Nodes()).Improve(few, layout.Failure{}); err != nil || job == nil {
		t.Errorf("what two nodes have stored gets no better layout on three: %v", err)
	}
	b := n.push(copiedBytes-1, 2)
	copied := b.extents[0]
	task := &proto.RepairTask{Extent: copied, Reencode: true, Layout: &proto.Layout{DataShards: 1, ParityShards: 2}}
	for _, holder := range c.nodes {
		task.Holders = append(task.Holders, holder.id)
	}
	if err := n.store.replaceExtent(t.Context(), task); err != nil {
		t.Fatal(err)
	}
	b.extents = c.Now(b.extents)
	l, err := layout.Of(b.extents[0])
	if err != nil || l.Parity != 2 || !n.store.rules().IsSmall(l) {
		t.Errorf("with more parity, a copied blob has the layout %v: %v", l, err)
	}
	n.checkPull(b)
}

func TestOnlyNodesWithoutACopyCacheIt(t *testing.T) {
	c := startCluster(t, 3, func(cfg *Config) {
		withCopies(cfg)
		cfg.CacheDir, cfg.CacheBytes = t.TempDir(), 1<<20
	})
	b := c.nodes[0].push(copiedBytes, 1)
	for _, n := range c.nodes {
		for range 2 {
			reader, err := n.store.Pull(t.Context(), sha256Digest(b.content), b.extents, 0, copiedBytes, false)
			if err != nil {
				t.Fatal(err)
			}
			content, err := io.ReadAll(reader)
			reader.Close()
			if err != nil || !bytes.Equal(content, b.content) {
				t.Fatalf("%s gives other bytes: %v", n.id, err)
			}
		}
		holds := slices.Contains(b.extents[0].GetHolders(), n.id)
		if status, _ := n.store.Cache(); (status.Blobs == 0) != holds {
			t.Errorf("%s holds a copy: %v; its cache has %d blobs", n.id, holds, status.Blobs)
		}
	}
}

// A node may get a copy of a blob that it has cached. If all copies rot, the cache has the last one.
func TestCacheServesBesideARottenCopy(t *testing.T) {
	c := startCluster(t, 3, func(cfg *Config) {
		withCopies(cfg)
		cfg.CacheDir, cfg.CacheBytes = t.TempDir(), 1<<20
	})
	b := c.nodes[0].push(copiedBytes, 1)
	extent := b.extents[0]
	n := c.nodes[slices.IndexFunc(c.nodes, func(n *testNode) bool { return !slices.Contains(extent.GetHolders(), n.id) })]
	pull := func(extent *proto.Extent) {
		t.Helper()
		reader, err := n.store.Pull(t.Context(), sha256Digest(b.content), []*proto.Extent{extent}, 0, copiedBytes, true)
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		if content, err := io.ReadAll(reader); err != nil || !bytes.Equal(content, b.content) {
			t.Fatalf("the pull gives other bytes: %v", err)
		}
	}
	pull(extent)
	disktest.WaitFor(t, "the cache", func() bool { return n.store.Caches(sha256Digest(b.content)) })
	pull(&proto.Extent{Id: layout.NewExtentID(), Size: extent.GetSize(), Layout: extent.GetLayout(), Holders: []string{n.id, extent.GetHolders()[0]}})
}
