package cache

import (
	"io"
	"testing"
	"time"
)

func TestDemandYields(t *testing.T) {
	for _, test := range []struct {
		requests int
		idle     time.Duration
		claim    int
		want     bool
	}{
		{0, 0, 0, false},
		{0, 0, 1, true},
		{1, halfLife - 1, 1, false},
		{1, halfLife, 1, true},
		{3, 0, 3, false},
		{3, 0, 4, true},
		{100, 0, maxRequests - 1, false},
		{100, 0, maxRequests, true},
		{100, 24*time.Hour - 1, 1, false},
		{100, 24 * time.Hour, 1, true},
		{100, 1000 * halfLife, 0, false},
	} {
		var d demand
		now := time.Now()
		for range test.requests {
			d = d.raised(now)
		}
		if got := d.yieldsTo(test.claim, now.Add(test.idle)); got != test.want {
			t.Errorf("%+v: it yields: %t", test, got)
		}
	}
}

// An export pulls each layer once at its home, where it is worthy.
func TestExportFlushesNothing(t *testing.T) {
	r, layer := start(t, 4), newBlob(0, 4*unit, true)
	r.pull(layer)
	r.pass(10 * halfLife)
	for seed := range byte(10) {
		r.pull(newBlob(1+seed, unit, true))
	}
	r.want(Status{Blobs: 1, Bytes: 4 * unit, Misses: 11, Fills: 4, Passed: 10})
}

func TestPushReplacesOnlyWhatNobodyAsksFor(t *testing.T) {
	r := start(t, 2)
	unused, used, pushed, next := newBlob(1, unit, true), newBlob(2, unit, true), newBlob(3, unit, true), newBlob(4, unit, true)
	r.Fetch(t.Context(), unused.pushed(0))
	r.pull(used)
	if !r.Fetch(t.Context(), pushed.pushed(0)) || r.Has(unused.digest) {
		t.Errorf("a new blob does not replace an unused one: %v", r.files())
	}
	if r.Fetch(t.Context(), next.pushed(0)) || next.fetched.Load() > 0 || !r.Has(used.digest) {
		t.Errorf("a new blob replaces a used one, or is read in vain: %v", r.files())
	}
	r.pull(pushed)
	r.want(Status{Blobs: 2, Bytes: 2 * unit, Hits: 1, Misses: 1, Fills: 3, Evicted: 1})
}

// The node's own reads of old blobs use what is there, but add nothing, and are no requests.
func TestBackgroundReadsLeaveNoTrace(t *testing.T) {
	r, b := start(t, 100), newBlob(1, 2*unit, false)
	r.Fetch(t.Context(), b.pushed(0))
	request := b.request(0, 2*unit)
	request.Background = true
	for range 3 {
		reader := r.Open(t.Context(), request)
		_, err := io.Copy(&client{left: b.content}, reader)
		must(t, err)
		must(t, reader.Close())
	}
	r.pull(b)
	r.want(Status{Blobs: 1, Bytes: unit, Misses: 1, Fills: 1, Passed: 1})
	if got := b.fetched.Load(); got != 5*unit || r.IsRead() {
		t.Errorf("%d pieces were fetched; a reader is left: %t", got/unit, r.IsRead())
	}
}
