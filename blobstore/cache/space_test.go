package cache

import (
	"errors"
	"os"
	"testing"
)

func TestLeastRecentlyUsedGoesFirst(t *testing.T) {
	r := start(t, 3)
	busy, old, used, fresh := newBlob(1, unit, true), newBlob(2, unit, true), newBlob(3, unit, true), newBlob(4, unit, true)
	slow := r.client(busy, 0, unit).take(1)
	r.pull(used, old, used, fresh, fresh, fresh, newBlob(5, unit, false))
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

	r.pass(halfLife)
	if r.pull(model); r.Has(layer.digest) {
		t.Error("a layer that nobody pulls keeps its room")
	}
}

func TestCacheGivesWay(t *testing.T) {
	r := start(t, 100)
	r.pull(newBlob(1, 6*unit, true))
	r.cfg.Room = func() (uint64, error) { return 2 * unit, nil }
	if r.Adapt(); len(r.files()) != 4 {
		t.Errorf("with room for 8 pieces in all, the cache has %d", len(r.files()))
	}
	r.cfg.Room = func() (uint64, error) { return 0, errors.New("the disk does not say") }
	r.Adapt()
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
	if r.Adapt(); len(r.files()) != 1 || !r.Has(other.digest) {
		t.Errorf("the cache has %v", r.files())
	}
}

func TestCacheGivesWayAtOnce(t *testing.T) {
	r := start(t, 100)
	pinned, busy := newBlob(1, unit, true), newBlob(2, unit, true)
	r.pull(pinned, busy, newBlob(3, 2*unit, true))
	r.Pin([]string{pinned.digest})
	slow := r.client(busy, 0, unit).take(1)
	for spare := uint64(2); spare > 0; spare-- {
		if got := r.SpareBytes(); got != spare*unit || !r.GiveWay() || len(r.files()) != 1+int(spare) {
			t.Fatalf("with %d pieces to spare, the cache offered %d bytes, and now has %v", spare, got, r.files())
		}
	}
	if r.SpareBytes() > 0 || r.GiveWay() || !r.Has(pinned.digest) {
		t.Errorf("the cache gives away what is pinned or in use: %v", r.files())
	}
	slow.finish(plain)
	if r.Takes(unit) {
		t.Error("the cache takes back the room that it has just given away")
	}
}

func TestCeilingSparesPinnedBlobs(t *testing.T) {
	r, pinned := start(t, 100), newBlob(1, unit, true)
	r.pull(pinned, newBlob(2, unit, true))
	r.Pin([]string{pinned.digest})
	r.cfg.Ceiling = func() uint64 { return 0 }
	if r.Adapt(); len(r.files()) != 1 || !r.Has(pinned.digest) || r.Takes(1) {
		t.Errorf("the cache has %v", r.files())
	}
}

func TestFolderIsLoadedFromADiskThatTakesNothing(t *testing.T) {
	r, b := start(t, 100), newBlob(1, unit, true)
	r.pull(b)
	r.cfg.Room = func() (uint64, error) { return 0, errors.New("the disk is read-only") }
	if r = r.restart(); !r.Has(b.digest) {
		t.Errorf("the cache has %+v", r.Status())
	}
}

func TestIndexIsBounded(t *testing.T) {
	r := start(t, 100)
	r.cfg.Pieces = 3
	for seed := range byte(5) {
		if b := newBlob(seed, 10, true); !r.Fetch(t.Context(), b.pushed(0)) || !r.Has(b.digest) {
			t.Errorf("blob %d has not entered", seed)
		}
	}
	r.want(Status{Blobs: 3, Bytes: 30, Fills: 5, Evicted: 2})
}

func TestWritesOfADayAreBounded(t *testing.T) {
	r, pushed, pulled := start(t, 100), newBlob(1, 4*unit, true), newBlob(2, 4*unit, true)
	r.cfg.DailyBytes = func() uint64 { return 4 * unit }
	r.Adapt()
	for piece := range 4 {
		if got := r.Fetch(t.Context(), pushed.pushed(piece)); got != (piece < 2) {
			t.Errorf("piece %d is fetched in the background: %t", piece, got)
		}
	}
	r.pull(pulled)
	r.want(Status{Blobs: 2, Bytes: 4 * unit, Misses: 1, Fills: 4, Passed: 2})
	if r.Takes(unit) || r.Status().WritableBytes > 0 {
		t.Errorf("the cache offers to write more: %+v", r.Status())
	}
	r.pass(wearPeriod)
	r.Adapt()
	if r.pull(pulled); !r.Has(pulled.digest) {
		t.Error("nothing enters on the next day")
	}
}

// A disk is unmounted and returns, and is then replaced by an empty one.
func TestFolderIsReadAgainAfterAFault(t *testing.T) {
	r, b := start(t, 100), newBlob(1, 2*unit, true)
	r.pull(b)
	room, away := r.cfg.Room, r.folder()+".away"
	unmount := func() {
		must(t, os.Rename(r.folder(), away))
		r.cfg.Room = func() (uint64, error) { return 0, errors.New("the disk is missing") }
		r.Adapt()
		r.cfg.Room = room
	}
	unmount()
	if r.pull(b); r.Has(b.digest) {
		t.Fatal("the files were not missed")
	}
	must(t, os.Rename(away, r.folder()))
	if r.Adapt(); !r.Has(b.digest) || r.SpareBytes() != 2*unit {
		t.Errorf("after the disk's return, the cache has %+v", r.Status())
	}
	unmount()
	if r.Adapt(); r.Has(b.digest) || r.SpareBytes() > 0 {
		t.Errorf("on an empty disk, the cache has %+v", r.Status())
	}
}

// A disk is away between two looks at it, while a blob is deleted.
func TestFileIsNotForgottenWhileItsDiskIsAway(t *testing.T) {
	r, secret := start(t, 100), newBlob(1, unit, true)
	r.cfg.IsDeleted = func(string) bool { return true }
	r.pull(secret)
	away := r.folder() + ".away"
	must(t, os.Rename(r.folder(), away))
	r.Drop(secret.digest)
	must(t, os.Rename(away, r.folder()))
	r.Adapt()
	r.purge()
	if r.Adapt(); len(r.files()) > 0 {
		t.Errorf("the folder still has %v", r.files())
	}
}
