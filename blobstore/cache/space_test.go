package cache

import (
	"errors"
	"testing"
)

func TestLeastRecentlyUsedGoesFirst(t *testing.T) {
	r := start(t, 3)
	busy, old, used, fresh := newBlob(1, unit, true), newBlob(2, unit, true), newBlob(3, unit, true), newBlob(4, unit, true)
	slow := r.client(busy, 0, unit).take(1)
	r.pull(used, old, used, fresh, newBlob(5, unit, false))
	if r.Has(old.digest) || !r.Has(busy.digest) || !r.Has(used.digest) || !r.Has(fresh.digest) || len(r.files()) != 3 {
		t.Errorf("the cache has %v", r.files())
	}
	slow.finish(plain)
}

func TestHugeBlobSparesPopularLayers(t *testing.T) {
	r, layer, model := start(t, 16), newBlob(1, 6*unit, true), newBlob(2, 40*unit, true)
	r.pull(layer, model, model)
	r.want(Status{Blobs: 2, Bytes: 16 * unit, Misses: 3, Fills: 16, Passed: 60})

	// Clients who move through it together still share one read.
	model.fetched.Store(0)
	first, second := r.client(model, 0, 40*unit), r.client(model, 0, 40*unit)
	for range 40 {
		first.take(unit)
		second.take(unit)
	}
	must(t, errors.Join(first.Close(), second.Close()))
	if got := model.fetched.Load(); got != 30*unit || !r.Has(layer.digest) || !r.Takes(40*unit) {
		t.Errorf("%d pieces were fetched: %+v", got/unit, r.Status())
	}

	r.pass(staleAfter)
	if r.pull(model); r.Has(layer.digest) {
		t.Error("a layer that nobody pulls keeps its room")
	}
}

func TestCacheGivesWay(t *testing.T) {
	r := start(t, 100)
	r.pull(newBlob(1, 6*unit, true))
	r.cfg.Room = func() (uint64, error) { return 2 * unit, nil }
	if r.adapt(); len(r.files()) != 4 {
		t.Errorf("with room for 8 pieces in all, the cache has %d", len(r.files()))
	}
	r.cfg.Room = func() (uint64, error) { return 0, errors.New("the disk does not say") }
	r.adapt()
	r.pull(newBlob(2, unit, true))
	r.want(Status{Blobs: 1, Bytes: 4 * unit, Misses: 2, Fills: 6, Evicted: 2, Passed: 1})
}

func TestDeletedBlobsArePurged(t *testing.T) {
	r, secret, other := start(t, 100), newBlob(1, 3*unit, true), newBlob(2, unit, true)
	r.cfg.IsDeleted = func(digest string) bool { return digest == secret.digest }
	r.pull(secret, other)
	slow := r.client(secret, 0, unit).take(1)
	r.purge()
	r.want(Status{Blobs: 1, Bytes: 2 * unit, Misses: 2, Fills: 4})
	slow.finish(plain)
	if r.adapt(); len(r.files()) != 1 || !r.Has(other.digest) {
		t.Errorf("the cache has %v", r.files())
	}
}
