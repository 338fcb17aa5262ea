package blobstore

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// connection is a cache.Sender.
type connection struct{ bytes.Buffer }

// SendFile implements cache.Sender.
func (c *connection) SendFile(file *io.LimitedReader) (int64, error) { return io.Copy(&c.Buffer, file) }

// pullTo pulls a range of a blob to a connection and compares.
func (n *testNode) pullTo(b *blob, to *connection, offset, length int) {
	t := n.cluster.t
	t.Helper()
	reader, err := n.store.Pull(t.Context(), sha256Digest(b.content), b.extents, uint64(offset), uint64(length), false)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if _, err := io.CopyBuffer(onlySender{to}, reader, nil); err != nil {
		t.Fatalf("pull %d bytes at %d: %v", length, offset, err)
	}
	if !bytes.Equal(to.Bytes(), b.content[offset:offset+length]) {
		t.Fatalf("%d bytes at %d are others than were written", length, offset)
	}
}

// onlySender keeps io.Copy from the ReadFrom of a connection's buffer.
type onlySender struct{ to *connection }

// Write implements io.Writer.
func (o onlySender) Write(p []byte) (int, error) { return o.to.Write(p) }

// SendFile implements cache.Sender.
func (o onlySender) SendFile(file *io.LimitedReader) (int64, error) { return o.to.SendFile(file) }

func holderNumber(e *proto.Extent, node string) int {
	for number, holder := range e.GetHolders() {
		if holder == node {
			return number
		}
	}
	return -1
}

// A node that has a whole copy verifies it at each pull, also right after the last one.
func TestDamagedMirrorIsNotSent(t *testing.T) {
	for name, harm := range map[string]func(path string, content []byte) error{
		"flipped bit": func(path string, content []byte) error { return flip(path, content, 50_000) },
		"cut off":     func(path string, _ []byte) error { return os.Truncate(path, 40_000) },
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 2, nil)
			n := c.nodes[0]
			b := n.push(90_000, 1)
			n.pullTo(b, &connection{}, 0, len(b.content))
			path := c.shardPath(b.extents[0], holderNumber(b.extents[0], n.id))
			content, err := os.ReadFile(path)
			if err := errors.Join(err, harm(path, content)); err != nil {
				t.Fatal(err)
			}
			n.pullTo(b, &connection{}, 0, len(b.content))
			if n.store.DamagedShards() == 0 {
				t.Error("nobody has noticed the damage")
			}
		})
	}
}

func TestMirrorIsNotCachedAgain(t *testing.T) {
	c := startCluster(t, 2, mirrorCache(t))
	n := c.nodes[0]
	b := n.push(250_000, 1)
	sentBefore := c.nodes[1].sent.Load()
	for range 3 {
		n.pullTo(b, &connection{}, 0, len(b.content))
	}
	status, _ := n.store.Cache()
	if fetched := c.nodes[1].sent.Load() - sentBefore; status.Bytes > 0 || fetched >= int64(n.cfg.CellBytes) {
		t.Errorf("%d bytes were cached, and %d fetched from the other node", status.Bytes, fetched)
	}
}

func TestRangesOfAMirror(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		n := startCluster(t, nodes, mirrorCache(t)).nodes[0]
		b := n.push(250_000, 1)
		for _, r := range []struct{ offset, length int }{{99_999, 2}, {5, 249_990}, {0, 250_000}, {0, 1}, {98_304, 98_304}, {249_999, 1}} {
			n.pullTo(b, &connection{}, r.offset, r.length)
		}
	}
}

func mirrorCache(t *testing.T) func(*Config) {
	return func(cfg *Config) {
		cfg.CacheDir = t.TempDir()
		cfg.CacheBytes = 1 << 30
	}
}
