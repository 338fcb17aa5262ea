package blobstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
)

// shrink gives a node a disk with room for so many bytes of shards, beside the 16 MiB that it keeps for the ends of those under way.
// The other nodes never hear that it is full.
func (n *testNode) shrink(bytes int64) {
	n.store.disks.All[0].Calls.Space = func(dir string) (free, total uint64, err error) {
		left := bytes + 16<<20
		err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
			if info, gone := entry.Info(); err == nil && gone == nil && !entry.IsDir() {
				left -= info.Size()
			}
			return nil
		})
		return uint64(max(0, left)), 1 << 30, err
	}
}

// More disks fill up under pushes than their parity covers. The bytes that were sent can't be sent again.
func TestPushesOutliveTheDisksUnderThem(t *testing.T) {
	c := startCluster(t, 4, func(cfg *Config) {
		cfg.CellBytes, cfg.MaxExtentBytes, cfg.BufferBytes = 256<<10, 1<<30, 32<<20
	})
	c.nodes[2].shrink(1 << 20)
	c.nodes[3].shrink(1 << 20)
	var pushes sync.WaitGroup
	for i, n := range c.nodes[:2] {
		pushes.Go(func() {
			b := &blob{content: filetest.Noise(33<<20, uint64(i))}
			var err error
			if _, b.extents, err = n.appendAll(Progress{}, bytes.NewReader(b.content)); err != nil {
				t.Errorf("push at %s: %v", n.id, err)
				return
			}
			last := b.extents[len(b.extents)-1]
			if len(last.GetHolders()) != 2 || slices.ContainsFunc(b.extents, func(e *proto.Extent) bool { return slices.Contains(e.GetHolders(), "") }) {
				t.Errorf("the small disks have not filled up, or shards are missing: %v", b.extents)
			}
			n.checkPull(b)
		})
	}
	pushes.Wait()
}

func TestReaderFollowsReplacedShards(t *testing.T) {
	for name, open := range map[string]func(*Store, *blob) (io.ReadCloser, error){
		"read": func(s *Store, b *blob) (io.ReadCloser, error) {
			return s.Read(context.Background(), b.extents, 10, uint64(len(b.content))-20)
		},
		"pull": func(s *Store, b *blob) (io.ReadCloser, error) {
			return s.Pull(context.Background(), sha256Digest(b.content), b.extents, 10, uint64(len(b.content))-20, true)
		},
	} {
		for _, nodes := range []int{2, 3} { // with mirrored shards, and without
			t.Run(name, func(t *testing.T) {
				c := startCluster(t, nodes, nil)
				n, lookups := c.nodes[0], 0
				b := n.push(900_000, 1)
				n.store.cfg.Follow = func(string, []byte) Lookup {
					return func(context.Context) ([]*proto.Extent, error) {
						lookups++
						return c.Now(b.extents), nil
					}
				}
				reader, err := open(n.store, b)
				if err != nil {
					t.Fatal(err)
				}
				defer reader.Close()
				head := make([]byte, 1000)
				if _, err := io.ReadFull(reader, head); err != nil {
					t.Fatal(err)
				}
				c.replaceAll(b)
				rest, err := io.ReadAll(reader)
				if err != nil || !bytes.Equal(append(head, rest...), b.content[10:len(b.content)-10]) {
					t.Errorf("%d bytes after the first: %v", len(rest), err)
				}
				if damaged := n.store.DamagedShards(); lookups != 1 || damaged > 0 {
					t.Errorf("%d lookups, and %d shards count as damaged", lookups, damaged)
				}
			})
		}
	}
}

// A node that lags has the record of a small blob from before its shards were replaced.
func TestSmallBlobIsLookedUpAgain(t *testing.T) {
	c := startCluster(t, 3, nil)
	n := c.nodes[0]
	b := n.push(int(n.store.cfg.SmallBlobBytes), 1)
	if len(b.extents) != 1 || areInline(b.extents) {
		t.Fatalf("the blob is not one extent with shards: %v", b.extents)
	}
	n.store.cfg.Follow = func(string, []byte) Lookup {
		return func(context.Context) ([]*proto.Extent, error) { return c.Now(b.extents), nil }
	}
	c.replaceAll(b)
	reader, err := n.store.Pull(t.Context(), sha256Digest(b.content), b.extents, 0, uint64(len(b.content)), false)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if content, err := io.ReadAll(reader); err != nil || !bytes.Equal(content, b.content) {
		t.Errorf("%d of %d bytes: %v", len(content), len(b.content), err)
	}
}

// replaceAll stores a blob's extents again, and deletes the old shards.
func (c *testCluster) replaceAll(b *blob) {
	ctx := context.Background()
	for _, e := range b.extents {
		again, err := c.nodes[1].store.reencode(ctx, e, extentPlan{key: "again", patient: true})
		err = errors.Join(err, c.ReplaceExtent(ctx, e.GetId(), again))
		for number := range e.GetHolders() {
			err = errors.Join(err, os.Remove(c.shardPath(e, number)))
			c.holderOf(e, number).store.disks.All[0].CloseFiles()
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
}
