package consensus

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

func TestLogIsKeptByBytes(t *testing.T) { nettest.Run(t, testLogIsKeptByBytes) }

func testLogIsKeptByBytes(t *testing.T) {
	c := form(t, 1, func(cfg *Config) {
		eager(cfg)
		cfg.TrailingBytes = func() uint64 { return 20_000 }
	})
	// fill proposes a command until a snapshot has covered so many of them, and returns the log's range.
	fill := func(command string, count int) (first, last uint64) {
		node := c.nodes["n1"]
		for range count {
			c.insist(node, command)
		}
		filled := node.applied.index()
		waittest.For(t, testTimeout, "a snapshot covers the entries", func() bool {
			c.insist(node, command)
			record := node.storage.Record()
			return record != nil && record.Index > filled+10
		})
		first, _ = node.storage.FirstIndex()
		return first, node.applied.index()
	}
	fill("add x", 30)
	c.nodes["n1"].kill()
	c.start("n1")
	if first, last := fill("add x", 30); first != 1 {
		t.Errorf("of small entries, the log has only %d to %d", first, last)
	}
	if first, last := fill("add "+strings.Repeat("x", 900), 60); last-first < 18 || last-first > 45 {
		t.Errorf("of entries of 1 KB, the log has %d to %d", first, last)
	}
}
