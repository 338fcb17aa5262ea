//go:build !race

package state

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"
)

// Those who delete much are short of space. The list of free pages must reuse its own room as it gets longer.
func TestDeletingDoesNotGrowTheFile(t *testing.T) {
	t.Parallel()
	const records = 160_000
	db := open(t, t.TempDir()).file
	db.NoSync = true
	name := []byte("filler")
	key := func(number int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(number)) }
	usedPages := func() (pages int64) {
		noError(t, db.View(func(tx *bolt.Tx) error {
			pages = tx.Size() / pageBytes
			return nil
		}))
		return pages
	}
	noError(t, db.Update(func(tx *bolt.Tx) error {
		filler, err := tx.CreateBucket(name)
		noError(t, err)
		filler.FillPercent = 1 // as after a compaction
		value := make([]byte, pageBytes/5)
		for number := 0; number < records && err == nil; number++ {
			err = filler.Put(key(number), value)
		}
		return err
	}))
	before := usedPages()
	for numbers := range slices.Chunk(rand.New(rand.NewPCG(1, 1)).Perm(records)[:records*3/4], 100) {
		noError(t, db.Update(func(tx *bolt.Tx) error {
			for _, number := range numbers {
				noError(t, tx.Bucket(name).Delete(key(number)))
			}
			return nil
		}))
	}
	if grown := usedPages() - before; grown > before/75 {
		t.Errorf("%d pages have grown by %d", before, grown)
	}
}
