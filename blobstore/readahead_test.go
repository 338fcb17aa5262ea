package blobstore

import (
	"bytes"
	"io"
	"maps"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/nettest"
)

func ofRealSize(cfg *Config) {
	usual := DefaultConfig()
	cfg.CellBytes, cfg.MaxExtentBytes, cfg.BufferBytes = usual.CellBytes, usual.MaxExtentBytes, usual.BufferBytes
}

func TestHoldersReadAheadOnlyWhatIsWanted(t *testing.T) {
	const stripe = 512 << 10
	const size = 20*stripe + 9
	b := startCluster(t, 3, ofRealSize).nodes[0].push(size, 1)
	for _, test := range []struct {
		offset, length uint64
		// want has the stripes ahead, by the stripe that is read.
		want map[int]int
	}{
		{0, size, map[int]int{0: 15, 16: 4}},
		{stripe - 1, 4 * stripe, map[int]int{1: 2}},
		{5, 4096, nil},
		{0, stripe + 1, nil},
		{size - 1, 1, nil},
	} {
		parts, err := cutParts(b.extents, test.offset, test.length)
		if err != nil || len(parts) != 1 {
			t.Fatalf("%d parts: %v", len(parts), err)
		}
		got := map[int]int{}
		for p := &parts[0]; p.length > 0; {
			sp := cutSpan(p.layout, p.offset, p.length, stripe)
			if ahead := p.announce(sp); ahead > 0 {
				got[sp.first] = ahead
			}
			p.offset += uint64(sp.bytes)
			p.length -= uint64(sp.bytes)
		}
		if !maps.Equal(got, test.want) {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestOneReaderFillsALongLink(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		const size, roundTrip = 48 << 20, 100 * time.Millisecond
		n := startCluster(t, 3, ofRealSize).nodes[0]
		b := n.push(size, 1)
		nettest.Of(t).SetDefaultSpeed(nettest.Speed{Delay: roundTrip / 2})
		open := func() io.Reader {
			reader, err := n.store.Read(t.Context(), b.extents, 0, size)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = reader.Close() })
			return reader
		}
		read := func() time.Duration {
			began := time.Now()
			if got, err := io.ReadAll(open()); err != nil || !bytes.Equal(got, b.content) {
				t.Fatalf("got %d bytes, %v", len(got), err)
			}
			return time.Since(began)
		}
		alone := read()
		open()
		open()
		if amongFour := read(); alone < roundTrip || alone > amongFour*2/3 {
			t.Errorf("it took %s alone, and %s with a quarter of the readers' memory", alone, amongFour)
		}
	})
}
