package nodetest

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/consensus/nettest"
)

// Where the key of a record has rotted, the record is not found, and no checksum of its own tells. A node
// must notice before it tells anybody that what was pushed is not there. It gets new metadata only from a cluster that works.
func TestRottenKeyIsNoticedAtTheStart(t *testing.T) { nettest.Run(t, testRottenKeyIsNoticedAtTheStart) }

func testRottenKeyIsNoticedAtTheStart(t *testing.T) {
	c := Start(t, 3)
	push(t, c, "app", "v1", 1, c.Members[0])
	victim := c.Members[2]
	c.checkState() // it has applied the push
	victim.Stop()
	file := filepath.Join(victim.Config.Home(), "state", "state.db")
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	key, rotten := []byte("app\x00v1"), []byte("app\x00v3")
	if !bytes.Contains(content, key) {
		t.Fatal("the state has no such key")
	}
	if err := os.WriteFile(file, bytes.ReplaceAll(content, key, rotten), 0o600); err != nil {
		t.Fatal(err)
	}
	shards := victim.ShardFiles()
	c.Members[0].Stop()
	victim.wantStartFault("no other node has confirmed that the cluster works")
	c.Members[0].Start()
	c.Members[0].WaitReady()
	victim.Start()
	victim.WaitReady()
	if _, err := os.Stat(filepath.Join(victim.Config.Home(), "damaged", "state")); err != nil || !slices.Equal(shards, victim.ShardFiles()) {
		t.Errorf("the node has not moved its state aside (%v), or has other shards", err)
	}
	c.Members[0].awaitStatus("node n3 reports: this node's metadata was damaged")
	c.Check()
}
