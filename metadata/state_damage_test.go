package metadata

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/rs/zerolog"
	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// TestNoFlippedBitGoesUnseen flips single bits anywhere in the database. Each
// must be found, or be in a place that says nothing.
func TestNoFlippedBitGoesUnseen(t *testing.T) {
	needtest.Slow(t, "damages 150 states")
	t.Parallel()
	h := makeHistory(t, 5, 300)
	random := rand.New(rand.NewPCG(6, 0))
	const flips = 150
	found := 0
	whole := compacted(t, h.machine)
	for range flips {
		var offset, bit int
		dir := copyState(t, whole, func(content []byte) []byte {
			offset, bit = random.IntN(len(content)), random.IntN(8)
			content[offset] ^= 1 << bit
			return content
		})
		m, err := OpenMachine(MachineConfig{Dir: dir, Logger: zerolog.Nop()})
		if err != nil {
			found++
			if !errors.Is(err, ErrCorrupt) {
				t.Errorf("bit %d at %d: error is %v", bit, offset, err)
			}
			continue
		}
		if err := m.Verify(); err == nil {
			h.checkSame(t, m)
		} else {
			found++
			if !errors.Is(err, ErrCorrupt) {
				t.Errorf("bit %d at %d: error is %v", bit, offset, err)
			}
			if err := m.Verify(); !errors.Is(err, ErrClosed) {
				t.Errorf("bit %d at %d: the machine goes on: %v", bit, offset, err)
			}
		}
		if err := m.Close(); err != nil {
			t.Errorf("bit %d at %d: %v", bit, offset, err)
		}
		if t.Failed() {
			return
		}
	}
	t.Logf("%d of %d flipped bits were in use", found, flips)
	if found < flips/8 { // the rest is room at the end of pages
		t.Errorf("only %d of %d flipped bits were found", found, flips)
	}
}

// TestDamageFoundByAReadEndsTheNode flips a bit of one tag and reads it.
func TestDamageFoundByAReadEndsTheNode(t *testing.T) {
	s, log := openStore(t, StoreConfig{})
	if err := s.PutManifest(t.Context(), putOf("app", "content of it", "v1")); err != nil {
		t.Fatal(err)
	}
	var sealed []byte
	noError(t, log.machine.Sync())
	inspectFile(t, log.machine, func(tx *bolt.Tx) { sealed = bytes.Clone(tx.Bucket([]byte(bucketTags)).Get(keyOf("app", "v1"))) })
	dir := copyState(t, log.machine, func(content []byte) []byte {
		return replaceAll(t, content, sealed, func(found []byte) { found[4] ^= 4 })
	})
	var fatal []error
	var m *Machine
	m, err := OpenMachine(MachineConfig{Dir: dir, Fatal: func(err error) {
		fatal = append(fatal, err, m.Close())
	}})
	if err != nil {
		t.Fatal(err)
	}
	s = NewStore(m, &localLog{machine: m}, StoreConfig{})
	if _, err := s.ManifestByTag(t.Context(), "app", "v1"); !errors.Is(err, ErrCorrupt) {
		t.Errorf("error is %v, not %v", err, ErrCorrupt)
	}
	if _, err := s.Manifest(t.Context(), "app", digestOf("content of it")); !errors.Is(err, ErrClosed) {
		t.Errorf("the node goes on: %v", err)
	}
	if len(fatal) != 2 || !errors.Is(fatal[0], ErrCorrupt) || fatal[1] != nil {
		t.Errorf("fatal errors are %v", fatal)
	}
}
