package state

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	bolt "go.etcd.io/bbolt"
)

// A state is safe only if bbolt syncs its pages before their root, and opens quickly only with its list of free pages.
func TestCommitsAreSynced(t *testing.T) {
	d := open(t, t.TempDir())
	copied, err := d.CopyFrom(t.Context(), d, CopyOptions{})
	noError(t, err)
	defer copied.Discard()
	snapshot, _, err := copied.Snapshot()
	noError(t, err)
	defer snapshot.Close()
	restored, err := d.ReceiveSnapshot(snapshot)
	noError(t, err)
	defer restored.Discard()
	for _, file := range []*bolt.DB{d.file, copied.db, restored.db} {
		if file.NoSync || file.NoGrowSync || file.NoFreelistSync {
			t.Error("the database skips syncs")
		}
	}
}

// If power fails during a commit, the state is that of the commit before, and the log continues it.
func TestPowerFailure(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	d := open(t, t.TempDir())
	for logIndex := uint64(10); logIndex <= 120; logIndex += 10 {
		want := dump(t, d)
		applyUpTo(t, d, logIndex)
		before := readState(t, d)[stateFile]
		committed := d.pending.Load()
		noError(t, d.Sync())
		root := committed.writtenBy.Load() % 2 * pageBytes
		after := readState(t, d)[stateFile]
		early := powerFailure(random, before, after)
		copy(early, before[:2*pageBytes]) // The root is written when all other pages are synced.
		copy(after[root:], bytes.Repeat([]byte{0xff}, pageBytes))
		for when, left := range map[string][]byte{"the pages": early, "the root": after} {
			again := open(t, stateFiles{stateFile: left}.write(t))
			if dump(t, again) != want {
				t.Fatalf("entry %d, while %s was written: the state is not that of the commit before", logIndex, when)
			}
			checkGoesOn(t, again, logIndex+10)
		}
	}
}

// What a commit failed to write, no later one may take for written. The node is told to stop.
func TestFailedCommitIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := open(t, t.TempDir())
		want := dump(t, d)
		fatal := make(chan error, 1)
		d.cfg.Fatal = func(err error) { fatal <- err }
		applyUpTo(t, d, 1)
		update(t, d, func(tx *Tx) error { return tx.PutValue(bucketTags, nil, []byte("bbolt refuses an empty key")) })
		t.Log(<-fatal)
		for what, err := range map[string]error{"write": d.Write(nil), "sync": d.Sync(), "read": d.View(nil)} {
			if !errors.Is(err, ErrClosed) {
				t.Errorf("%s: error is %v", what, err)
			}
		}
		noError(t, d.Close())
		if dump(t, open(t, d.cfg.Dir)) != want {
			t.Error("the state is not that of the last commit")
		}
	})
}

// What is written is committed soon, also when nothing else happens, and again after that.
func TestStateIsSyncedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, err := Open(Config{Dir: t.TempDir(), Schema: testSchema})
		noError(t, err)
		defer d.Close()
		for _, logIndex := range []uint64{1, 2} {
			applyUpTo(t, d, logIndex)
			time.Sleep(2 * time.Second)
			if dump(t, open(t, readState(t, d).write(t))) != dump(t, d) {
				t.Fatalf("entry %d is not in the file", logIndex)
			}
		}
	})
}
