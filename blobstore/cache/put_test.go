package cache

import (
	"io"
	"strings"
	"testing"
)

func TestPinnedBlobsGiveWayLast(t *testing.T) {
	const size = 1000
	room := uint64(100 * size)
	c, err := Open(Config{Dir: t.TempDir(), Bytes: room, Room: func() (uint64, error) { return room, nil }, RequireSpace: func(int) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	pinned, newer := "sha256:"+strings.Repeat("a", 64), "sha256:"+strings.Repeat("b", 64)
	c.Pin([]string{pinned})
	for _, digest := range []string{pinned, newer} {
		if err := c.Put(digest, size, 0, func(w io.Writer) error { _, err := w.Write(make([]byte, size)); return err }); err != nil {
			t.Fatal(err)
		}
	}
	room = 0 // Each time, the cache gives up half of its bytes.
	if c.Adapt(); !c.Has(pinned) || c.Has(newer) {
		t.Errorf("the cache has %v, want only the pinned blob", c.Digests())
	}
	if c.Adapt(); c.Has(pinned) {
		t.Error("the pinned blob stays on a disk that is still full")
	}
}
