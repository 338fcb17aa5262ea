package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/proto"
)

// Whichever records are stored, pending or deleted, each version of the state reads like a map.
func TestPendingRecordsReadLikeStoredOnes(t *testing.T) {
	t.Parallel()
	d, random := open(t, t.TempDir()), rand.New(rand.NewPCG(1, 2))
	anyKey := func() string { return fmt.Sprint(random.IntN(40)) }
	model := map[string]string{}
	for step := range 500 {
		before, was := d.pending.Load(), maps.Clone(model)
		p := before.next()
		for range 3 {
			if key, value := anyKey(), fmt.Sprint(step); random.IntN(2) == 0 {
				model[key] = value
				p.set(bucketTags, []byte(key), Seal(bucketTags, []byte(key), []byte(value)))
			} else {
				delete(model, key)
				p.set(bucketTags, []byte(key), nil)
			}
		}
		d.pending.Store(p)
		prefix, key := anyKey()[:random.IntN(2)], anyKey()
		if random.IntN(8) == 0 {
			noError(t, d.commitPending())
			was = model // for a reader that has loaded the old version, and begins only now
		}
		checkReads(t, d.file, before, was, prefix, key)
		checkReads(t, d.file, d.pending.Load(), model, prefix, key)
	}
}

// checkReads compares a key, and scans of a prefix in both directions, with the model.
func checkReads(t *testing.T, db *bolt.DB, p *pending, model map[string]string, prefix, key string) {
	t.Helper()
	var forwards, backwards, got []string
	for _, k := range slices.Sorted(maps.Keys(model)) {
		switch rest, in := strings.CutPrefix(k, prefix); {
		case in && rest > key:
			forwards = append(forwards, rest, model[k])
		case in && rest < key:
			backwards = slices.Insert(backwards, 0, rest, model[k])
		}
	}
	visit := func(rest, value []byte) error { got = append(got, string(rest), string(value)); return nil }
	noError(t, viewDatabase(db, nil, p, func(v View) error {
		noError(t, v.Scan(bucketTags, Span{Prefix: []byte(prefix), After: []byte(key)}, visit))
		noError(t, v.ScanBack(bucketTags, []byte(prefix), []byte(prefix+key), visit))
		value, _, err := v.Value(bucketTags, []byte(key))
		got = append(got, string(value))
		return err
	}))
	if want := append(slices.Concat(forwards, backwards), model[key]); !slices.Equal(got, want) {
		t.Fatalf("prefix %q, key %q: read %q, not %q", prefix, key, got, want)
	}
}

func TestScanBackCrossesEmptiedPages(t *testing.T) {
	db := open(t, t.TempDir()).file
	key := func(n int) []byte { return fmt.Appendf(nil, "%04d", n) }
	noError(t, db.Update(func(tx *bolt.Tx) error {
		for n := range 1000 {
			noError(t, testSchema.writeRecord(tx, bucketTags, key(n), Seal(bucketTags, key(n), nil)))
		}
		return nil
	}))
	var found []string
	noError(t, db.Update(func(tx *bolt.Tx) error {
		for n := 2; n < 999; n++ {
			noError(t, testSchema.writeRecord(tx, bucketTags, key(n), nil))
		}
		return View{tx: tx}.ScanBack(bucketTags, nil, key(500), func(key, _ []byte) error {
			found = append(found, string(key))
			return nil
		})
	}))
	if !slices.Equal(found, []string{"0001", "0000"}) {
		t.Errorf("found %q", found)
	}
}

// A reader that began before the commit still needs the records that were pending then.
func TestCommitTakesNothingFromAReader(t *testing.T) {
	t.Parallel()
	d := open(t, t.TempDir())
	update(t, d, func(tx *Tx) error { return tx.PutValue(bucketTags, []byte("key"), nil) })
	p := d.pending.Load()
	noError(t, d.file.View(func(tx *bolt.Tx) error {
		noError(t, d.commitPending())
		return p.over(tx).MustRecord(bucketTags, []byte("key"), &proto.Tag{})
	}))
}

// Each insertion moves the records behind it, so not even one command may have many pending.
func TestPendingRecordsAreBounded(t *testing.T) {
	t.Parallel()
	update(t, open(t, t.TempDir()), func(tx *Tx) error {
		earlier := tx.Reader()
		for i := range maxPendingWork + 2 {
			noError(t, tx.PutValue(bucketTags, []byte("key"), fmt.Append(nil, i)))
		}
		value, _, err := earlier.Value(bucketTags, []byte("key"))
		if tx.reader.pending != nil || string(value) != fmt.Sprint(maxPendingWork+1) {
			t.Errorf("pending: %v; an earlier reader finds %s", tx.reader.pending != nil, value)
		}
		return err
	})
}

func TestOnlyPendingWritesAreTakenBack(t *testing.T) {
	for _, committed := range []bool{false, true} {
		d := open(t, t.TempDir())
		applyUpTo(t, d, 10)
		before := dump(t, d)
		noError(t, d.Write(func(w Writer) error {
			err := w.Update(func(tx *Tx) error {
				if committed {
					noError(t, tx.WriteThrough())
				}
				return tx.PutValue(bucketTags, []byte("new"), nil)
			})
			if w.TakeBack() == committed {
				t.Errorf("committed and taken back are both %t", committed)
			}
			return err
		}))
		if changed := dump(t, d) != before; changed != committed {
			t.Errorf("committed: %t, changed: %t", committed, changed)
		}
		applyUpTo(t, d, 11)
		noError(t, d.Verify(t.Context(), 0))
	}
}
