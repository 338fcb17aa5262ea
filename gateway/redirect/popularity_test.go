package redirect

import (
	"fmt"
	"testing"
	"time"
)

func TestPopularity(t *testing.T) {
	p, now := NewPopularity(), time.Unix(1000, 0)
	for i := range hotAsks {
		if p.Note("a", now) || p.Note("b", now) {
			t.Fatalf("hot after %d", i)
		}
	}
	if !p.Note("a", now) || !p.Note("a", now.Add(hotWindow)) {
		t.Error("it is not hot")
	}
	if p.Note("a", now.Add(hotWindow+1)) {
		t.Error("it is hot for ever")
	}
	for i := range maxHot {
		p.Note(fmt.Sprint(i), now)
	}
	if p.asks.Len() > maxHot {
		t.Errorf("%d are counted", p.asks.Len())
	}
}

func TestSmallClustersRedirectMore(t *testing.T) {
	for _, test := range []struct {
		size             uint64
		nodes, redirects int
	}{{1 << 20, 3, 8}, {64 << 20, 3, 5}, {50 << 20, 10, 2}, {64 << 20, 10, 1}, {4 << 30, 3, 1}, {64 << 20, 0, 2}, {0, 3, 2}} {
		p, redirects := NewPopularity(), 0
		for !p.NoteAmong("a", test.size, test.nodes, time.Time{}) {
			redirects++
		}
		if redirects != test.redirects {
			t.Errorf("%+v: hot after %d requests", test, redirects)
		}
	}
}
