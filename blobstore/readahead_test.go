package blobstore

import (
	"bytes"
	"io"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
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
		read := func() time.Duration {
			began := time.Now()
			reader, err := n.store.Read(t.Context(), b.extents, 0, size)
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, b.content) {
				t.Fatalf("got %d bytes, %v", len(got), err)
			}
			return time.Since(began)
		}
		unaware := read()
		n.cluster.roundTrip.Store(int64(roundTrip))
		if aware := read(); aware < roundTrip || aware > unaware*2/3 {
			t.Errorf("it took %s, and %s without knowing the distance", aware, unaware)
		}
	})
}

func TestReadInADisksQueueIsNotHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h hedges
		queued, hanging := h.begin("busy", 1), h.begin("hung", 1)
		others := []*shardRead{h.begin("busy", 1), h.begin("spare", 1)}
		<-time.After(time.Second)
		for _, read := range others {
			h.end(read, true)
		}
		h.end(h.begin("hung", 1), false)
		if got := h.timeToBeat(queued, "spare"); got != hedgeFactor*time.Second {
			t.Errorf("a holder that answers others has %s", got)
		}
		if got := h.timeToBeat(hanging, "spare"); got != time.Second {
			t.Errorf("a holder that answers nobody has %s", got)
		}
	})
}
