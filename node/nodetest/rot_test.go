package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/datafolder"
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
	content := filetest.ReadBytes(t, file)
	key, rotten := []byte("app\x00v1"), []byte("app\x00v3")
	if !bytes.Contains(content, key) {
		t.Fatal("the state has no such key")
	}
	filetest.Write(t, file, bytes.ReplaceAll(content, key, rotten))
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

// The only node that has some writes does not give them up together with its damaged log or state.
func TestDamagedMetadataWithLostWrites(t *testing.T) {
	damages := map[string]func(home string) error{
		"log": func(home string) error { return os.RemoveAll(filepath.Join(home, datafolder.RaftDir)) },
		"state": func(home string) error {
			return os.WriteFile(filepath.Join(home, datafolder.StateDir, "state.db"), Bytes(1, 1<<16), 0o600)
		},
	}
	for damaged, damage := range damages {
		t.Run(damaged, func(t *testing.T) {
			nettest.Run(t, func(t *testing.T) {
				c := Start(t, 3)
				keeper, other := c.Members[0], c.Members[1]
				var digest string
				c.rollBack(keeper, []*Member{other}, func() { digest = keeper.pushSeeded("app", "lost", 1, 100) })
				if damaged == "state" {
					c.acked = nil // The only record of the image is about to be destroyed.
				}
				for seed := range uint64(5) { // The others' log grows beyond the keeper's.
					other.pushSeeded("app", fmt.Sprint("since-", seed), 2+seed, 100)
				}
				c.must(damage(keeper.Config.Home()))
				keeper.wantStartFault("atoll node rescue")
				c.Eventually(FormTimeout, "the cluster keeps all shards", func() error {
					if !other.keepsAllShards() {
						return errors.New("it sweeps")
					}
					return nil
				})
				_, err := keeper.rescue(false)
				if damaged == "state" {
					if err == nil || !strings.Contains(err.Error(), "--discard") {
						t.Fatalf("the rescue without a state ended with %v", err)
					}
					digest = ""
					_, err = keeper.rescue(true)
				}
				c.must(err)
				c.startTogether([]*Member{keeper})
				if digest != "" {
					other.wantTag("app", "lost", digest)
				}
				c.Check()
			})
		})
	}
}
