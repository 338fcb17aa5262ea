package metadata

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/proto"
)

// Whichever records are stored, pending or deleted, each version of the state reads like a map.
func TestPendingRecordsReadLikeStoredOnes(t *testing.T) {
	t.Parallel()
	m, random := openMachine(t, t.TempDir()), rand.New(rand.NewPCG(1, 2))
	anyKey := func() string { return fmt.Sprint(random.IntN(40)) }
	model := map[string]string{}
	for step := range 500 {
		before, was := m.pending.Load(), maps.Clone(model)
		p := before.next()
		for range 3 {
			if key, value := anyKey(), fmt.Sprint(step); random.IntN(2) == 0 {
				model[key] = value
				p.set(bucketTags, []byte(key), seal(bucketTags, []byte(key), []byte(value)))
			} else {
				delete(model, key)
				p.set(bucketTags, []byte(key), nil)
			}
		}
		m.pending.Store(p)
		prefix, key := anyKey()[:random.IntN(2)], anyKey()
		if random.IntN(8) == 0 {
			noError(t, m.commitPending())
			was = model // for a reader that has loaded the old version, and begins only now
		}
		checkReads(t, m.db, before, was, prefix, key)
		checkReads(t, m.db, m.pending.Load(), model, prefix, key)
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
	noError(t, viewPending(db, p, func(v view) error {
		noError(t, v.scan(bucketTags, span{prefix: []byte(prefix), after: []byte(key)}, visit))
		noError(t, v.scanBack(bucketTags, []byte(prefix), []byte(prefix+key), visit))
		value, _, err := v.value(bucketTags, []byte(key))
		got = append(got, string(value))
		return err
	}))
	if want := append(slices.Concat(forwards, backwards), model[key]); !slices.Equal(got, want) {
		t.Fatalf("prefix %q, key %q: read %q, not %q", prefix, key, got, want)
	}
}

func TestPushesShareCommits(t *testing.T) {
	t.Parallel()
	s, log := openStore(t, StoreConfig{})
	m := log.machine
	still(m)
	before := transactions(t, m)
	const pushes = 2000
	for i := range pushes {
		noError(t, s.PutManifest(t.Context(), putOf("app", fmt.Sprint(i), "latest")))
	}
	if made := transactions(t, m) - before; made < 2 || made > pushes/200 {
		t.Errorf("%d pushes took %d commits", pushes, made)
	}
	checkInvariants(t, m)
}

// Whatever hands the database on has the pending records in it.
func TestPendingRecordsAreHandedOn(t *testing.T) {
	t.Parallel()
	for name, handOn := range map[string]func(m *Machine) *Machine{
		"sync":  func(m *Machine) *Machine { return compacted(t, m) },
		"close": func(m *Machine) *Machine { noError(t, m.Close()); return openMachine(t, m.cfg.Dir) },
		"snapshot, to a machine that has its own": func(m *Machine) *Machine {
			s, other := openStore(t, StoreConfig{})
			noError(t, s.PutManifest(t.Context(), putOf("other", "m2", "v2")))
			state, _, _, err := m.Snapshot()
			noError(t, err)
			defer state.Close()
			noError(t, other.machine.Restore(state))
			return other.machine
		},
	} {
		s, log := openStore(t, StoreConfig{})
		log.machine.syncAfter = time.Hour
		noError(t, s.PutManifest(t.Context(), putOf("app", "m1", "v1")))
		if log.machine.pending.Load() == nil {
			t.Fatal("nothing is pending")
		}
		want := dump(t, log.machine)
		to := handOn(log.machine)
		if got, err := dump(t, to), to.Verify(); got != want || err != nil {
			t.Errorf("%s: %v:\n%s\nnot\n%s", name, err, got, want)
		}
	}
}

// A reader that began before the commit still needs the records that were pending then.
func TestCommitTakesNothingFromAReader(t *testing.T) {
	t.Parallel()
	s, log := openStore(t, StoreConfig{})
	m := log.machine
	m.syncAfter = time.Hour
	noError(t, s.PutManifest(t.Context(), putOf("app", "m1", "v1")))
	p := m.pending.Load()
	noError(t, m.db.View(func(tx *bolt.Tx) error {
		noError(t, m.commitPending())
		return p.over(tx).mustRecord(bucketTags, keyOf("app", "v1"), &proto.Tag{})
	}))
}

// Each insertion moves the records behind it, so not even one command may have many pending.
func TestPendingRecordsAreBounded(t *testing.T) {
	t.Parallel()
	noError(t, openMachine(t, t.TempDir()).db.Update(func(tx *bolt.Tx) error {
		c := &commandTx{view: view{tx: tx, pending: (*pending)(nil).next()}}
		earlier := c.view
		for i := range maxPendingWork + 2 {
			noError(t, c.putValue(bucketTags, []byte("key"), fmt.Append(nil, i)))
		}
		value, _, err := earlier.value(bucketTags, []byte("key"))
		if c.pending != nil || string(value) != fmt.Sprint(maxPendingWork+1) {
			t.Errorf("pending: %v; a copy of the view reads %s", c.pending != nil, value)
		}
		return err
	}))
}

// Nodes commit at different times.
func TestCommitsMakeNoDifference(t *testing.T) {
	t.Parallel()
	late, early := openMachine(t, t.TempDir()), openMachine(t, t.TempDir())
	for i := range uint64(300) {
		command := &proto.Command{Body: &proto.Command_PutManifest{PutManifest: putOf("app", fmt.Sprint(i%7), fmt.Sprint(i%5))}}
		if i < uint64(NewestLevel-OldestLevel) {
			command.Body = &proto.Command_RaiseLevel{RaiseLevel: &proto.RaiseLevel{Level: uint32(i) + OldestLevel + 1}}
		}
		command.RequestId, command.TimeUnixMs = requestID(i), int64(i)
		for _, m := range []*Machine{late, early} {
			_, err := m.Apply([]consensus.Entry{entryOf(t, 1+i*requestWindow/100, command)}) // so that answers are dropped
			noError(t, err)
		}
		noError(t, early.Sync())
	}
	if got, want := dump(t, late), dump(t, early); got != want || late.Level() != NewestLevel {
		t.Errorf("at level %d:\n%s\nnot\n%s", late.Level(), got, want)
	}
}

// One node may have a command's records pending, while another writes them to its database at once.
func TestPendingMakesNoDifference(t *testing.T) {
	t.Parallel()
	h, direct := makeHistory(t, 60, 600), openMachine(t, t.TempDir())
	for i := range h.entries {
		noError(t, direct.Sync())
		full := (*pending)(nil).next()
		full.work = maxPendingWork
		direct.pending.Store(full)
		_, err := direct.Apply(h.entries[i : i+1])
		noError(t, err)
	}
	h.checkSame(t, direct)
}

func TestScanBackCrossesEmptiedPages(t *testing.T) {
	db := openMachine(t, t.TempDir()).db
	key := func(n int) []byte { return fmt.Appendf(nil, "%04d", n) }
	noError(t, db.Update(func(tx *bolt.Tx) error {
		for n := range 1000 {
			noError(t, writeRecord(tx, bucketTags, key(n), seal(bucketTags, key(n), nil)))
		}
		return nil
	}))
	var found []string
	noError(t, db.Update(func(tx *bolt.Tx) error {
		for n := 2; n < 999; n++ {
			noError(t, writeRecord(tx, bucketTags, key(n), nil))
		}
		return view{tx: tx}.scanBack(bucketTags, nil, key(500), func(key, _ []byte) error {
			found = append(found, string(key))
			return nil
		})
	}))
	if !slices.Equal(found, []string{"0001", "0000"}) {
		t.Errorf("found %q", found)
	}
}
