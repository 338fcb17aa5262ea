package blobstore

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// A pull that fills the cache does not ask a failed holder again for each piece.
func TestPullRemembersFailedShards(t *testing.T) {
	const size = 16 << 20
	c := startCluster(t, 3, func(cfg *Config) {
		cfg.CellBytes, cfg.MaxExtentBytes, cfg.BufferBytes = 256<<10, size, 64<<20
		cfg.CacheBytes, cfg.CacheDir = 1<<30, t.TempDir()
	})
	n := c.nodes[0]
	b := n.push(size, 1)
	shards, _ := filepath.Glob(filepath.Join(n.cfg.Dir, "??", "*"))
	for _, shard := range shards {
		if err := os.Remove(shard); err != nil {
			t.Fatal(err)
		}
	}
	reader, err := n.store.Pull(t.Context(), sha256Digest(b.content), b.extents, 0, size, true)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, b.content) {
		t.Fatalf("got %d bytes, %v", len(got), err)
	}
	// The groups of the first two pieces are requested before any has failed.
	if asked := int(n.store.DamagedShards()); asked == 0 || asked > 2*(1+groupsAhead)*len(b.extents) {
		t.Errorf("the lost shard was requested %d times", asked)
	}
	if !n.store.AtHand(sha256Digest(b.content), b.extents) {
		t.Error("the blob is not in the cache")
	}
}
