package state

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/nodetest/ramdisk"
)

func TestMain(m *testing.M) {
	ramdisk.Use()
	os.Exit(m.Run())
}

const bucketTags Bucket = "tags"

var testSchema = Schema{NewestLevel: packedLevel, Buckets: func(uint32) []Bucket { return []Bucket{"blobs", "manifests", bucketTags} }}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open returns a database that does not commit because time has passed.
func open(t *testing.T, dir string) *DB {
	t.Helper()
	d, err := Open(Config{Dir: dir, Schema: testSchema})
	noError(t, err)
	t.Cleanup(func() { noError(t, d.Close()) })
	d.SyncAfter = time.Hour
	return d
}

func update(t *testing.T, d *DB, write func(*Tx) error) {
	t.Helper()
	noError(t, d.Write(func(w Writer) error { return w.Update(write) }))
}

// applyUpTo goes on to a log index. Each entry writes and removes some records, the same in every database.
func applyUpTo(t *testing.T, d *DB, logIndex uint64) {
	t.Helper()
	for d.at.LogIndex < logIndex {
		update(t, d, func(tx *Tx) error {
			tx.At.LogIndex++
			random := rand.New(rand.NewPCG(tx.At.LogIndex, 0))
			for _, b := range testSchema.Buckets(OldestLevel) {
				value := bytes.Repeat([]byte{byte(random.Int())}, random.IntN(3000))
				noError(t, tx.Remove(b, fmt.Append(nil, random.Uint64N(tx.At.LogIndex))))
				noError(t, tx.PutValue(b, fmt.Append(nil, tx.At.LogIndex), value))
			}
			return nil
		})
	}
}

// dump verifies a database, and returns its position, whose hash then stands for all records.
func dump(t *testing.T, d *DB) string {
	t.Helper()
	noError(t, d.Verify(t.Context(), 0))
	var at Position
	noError(t, d.View(func(v View) (err error) {
		at, err = v.Position()
		return err
	}))
	return fmt.Sprint(at)
}

// checkGoesOn fails unless the log leads a database to the same state as a new one.
func checkGoesOn(t *testing.T, d *DB, logIndex uint64) {
	t.Helper()
	unharmed := open(t, t.TempDir())
	applyUpTo(t, unharmed, logIndex)
	applyUpTo(t, d, logIndex)
	noError(t, d.Sync())
	if got, want := dump(t, open(t, readState(t, d).write(t))), dump(t, unharmed); got != want {
		t.Fatalf("the state is %s, not %s", got, want)
	}
}

// checkFolder fails if there is anything but the database in the folder.
func checkFolder(t *testing.T, d *DB) {
	t.Helper()
	if names := slices.Collect(maps.Keys(readState(t, d))); !slices.Equal(names, []string{stateFile}) {
		t.Fatalf("the folder has %q", names)
	}
}

// stateFiles are the files of a state, by name.
type stateFiles map[string][]byte

// readFolder returns what a process that is killed now leaves in a folder.
func readFolder(t *testing.T, dir string) stateFiles {
	t.Helper()
	entries, err := os.ReadDir(dir)
	noError(t, err)
	files := make(stateFiles)
	for _, entry := range entries {
		files[entry.Name()], err = os.ReadFile(filepath.Join(dir, entry.Name()))
		noError(t, err)
	}
	return files
}

// readState is readFolder between two commits of a database.
func readState(t *testing.T, d *DB) stateFiles {
	t.Helper()
	d.writing.Lock()
	defer d.writing.Unlock()
	return readFolder(t, d.cfg.Dir)
}

// write returns a new folder with the files.
func (f stateFiles) write(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, content := range f {
		filetest.Write(t, filepath.Join(dir, name), content)
	}
	return dir
}

// powerFailure returns what a disk may have of a database that was synced when it was before, and is now
// after: any of the pages that were written since, and of those parts.
func powerFailure(random *rand.Rand, before, after []byte) []byte {
	const sector = 512
	mixed := bytes.Clone(after)
	lost := random.Float64()
	for at := 0; at < len(after); at += sector {
		if at%pageBytes == 0 && random.IntN(8) == 0 {
			lost = random.Float64()
		}
		if random.Float64() >= lost {
			continue
		}
		clear(mixed[at : at+sector])
		if at < len(before) {
			copy(mixed[at:at+sector], before[at:])
		}
	}
	return mixed
}
