package anchor

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
)

const patience = 5 * time.Second

// database is one with an anchor, and what should be in it.
type database struct {
	t      *testing.T
	dir    string
	db     *bolt.DB
	anchor *Anchor
	random *rand.Rand
	want   map[string]string
	// torn counts the power failures that have left a mix of old and new sectors.
	torn int
}

var bucketName = []byte("bucket")

func newDatabase(t *testing.T, seed uint64) *database {
	t.Helper()
	dir := t.TempDir()
	db, err := openBolt(dir)
	if err == nil {
		err = errors.Join(db.Update(func(tx *bolt.Tx) error {
			_, err := tx.CreateBucket(bucketName)
			return err
		}), db.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	d := open(t, dir)
	d.random = rand.New(rand.NewPCG(seed, 1))
	return d
}

// mapBytes is more than any database here needs.
const mapBytes = 64 << 20

func openBolt(dir string) (*bolt.DB, error) {
	db, err := bolt.Open(filepath.Join(dir, "db"), 0o600, &bolt.Options{PageSize: PageBytes, InitialMmapSize: mapBytes, Timeout: patience})
	if err == nil {
		db.AllocSize = 64 << 10 // small files, which are copied often
	}
	return db, err
}

// open opens the database in dir as it is after a crash, and anchors it.
func open(t *testing.T, dir string) *database {
	t.Helper()
	d := &database{t: t, dir: dir}
	var err error
	if d.anchor, err = Open(filepath.Join(dir, "db"), patience); err != nil {
		t.Fatal(err)
	}
	d.anchor.Limit = mapBytes
	if d.db, err = openBolt(dir); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(d.anchor.Close(), d.db.Close()); err != nil && !errors.Is(err, os.ErrClosed) {
			t.Error(err)
		}
	})
	d.want = d.content()
	d.move()
	return d
}

// alone is enough for a test that writes from one goroutine.
func alone(f func() error) error { return f() }

func (d *database) move() {
	d.t.Helper()
	if err := d.anchor.Move(d.db, alone); err != nil {
		d.t.Fatal(err)
	}
}

// write changes something in each of some transactions.
func (d *database) write(transactions int) {
	d.t.Helper()
	for range transactions {
		err := d.db.Update(func(tx *bolt.Tx) error {
			for range 1 + d.random.IntN(40) {
				key := fmt.Sprint("key ", d.random.IntN(400))
				if d.random.IntN(3) == 0 {
					delete(d.want, key)
					if err := tx.Bucket(bucketName).Delete([]byte(key)); err != nil {
						return err
					}
					continue
				}
				value := fmt.Sprintf("%0*d", d.random.IntN(600), d.random.Uint64())
				d.want[key] = value
				if err := tx.Bucket(bucketName).Put([]byte(key), []byte(value)); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			d.t.Fatal(err)
		}
	}
}

// content is all that the database has, once bbolt has found no fault with its pages.
func (d *database) content() map[string]string {
	d.t.Helper()
	content := map[string]string{}
	err := d.db.View(func(tx *bolt.Tx) error {
		for err := range tx.Check() {
			d.t.Error(err)
		}
		return tx.Bucket(bucketName).ForEach(func(key, value []byte) error {
			content[string(key)] = string(value)
			return nil
		})
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return content
}

func (d *database) file(name string) []byte {
	d.t.Helper()
	content, err := os.ReadFile(filepath.Join(d.dir, name))
	if err != nil {
		d.t.Fatal(err)
	}
	return content
}

// comesBack opens a database after a power failure: of what was written since it was synced as before, any part is on the disk.
func (d *database) comesBack(before, after, anchor []byte, want map[string]string) {
	d.t.Helper()
	const sector = 512
	lost := d.random.Float64()
	left := bytes.Clone(after)
	for at := 0; at < len(after); at += sector {
		if d.random.Float64() < lost {
			clear(left[at : at+sector])
			if at < len(before) {
				copy(left[at:at+sector], before[at:])
			}
		}
	}
	if !bytes.Equal(left, after) && !bytes.HasPrefix(left, before) {
		d.torn++
	}
	dir := d.t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "db"), left, 0o600), os.WriteFile(filepath.Join(dir, File), anchor, 0o600)); err != nil {
		d.t.Fatal(err)
	}
	again := open(d.t, dir)
	if !maps.Equal(again.want, want) {
		d.t.Fatal("the database is not as it was when it was synced")
	}
	again.random = d.random
	again.write(5)
	if !maps.Equal(again.content(), again.want) {
		d.t.Fatal("it loses what is written after a power failure")
	}
}

// Power may fail at any time, also while the anchor moves and more is written: the database is as it was at the old anchor or
// at the new one.
func TestPowerFailure(t *testing.T) {
	for seed := range uint64(4) {
		d := newDatabase(t, seed)
		for range 15 {
			d.write(d.random.IntN(12))
			d.move()
			oldAnchor, oldDB, oldWant := d.file(File), d.file("db"), maps.Clone(d.want)
			d.write(1 + d.random.IntN(12))
			d.comesBack(oldDB, d.file("db"), oldAnchor, oldWant)

			var newDB []byte
			newWant := maps.Clone(d.want)
			steps := 0
			err := d.anchor.Move(d.db, func(f func() error) error {
				steps++
				switch steps {
				case 1: // the pin
					err := f()
					newDB = d.file("db")
					d.write(3)
					return err
				case 2: // synced, not anchored yet
					d.comesBack(oldDB, d.file("db"), oldAnchor, oldWant)
				case 3: // anchored, the old pin is still there
					d.comesBack(newDB, d.file("db"), d.file(File), newWant)
				}
				return f()
			})
			if err != nil || steps != 3 {
				t.Fatalf("moved in %d steps: %v", steps, err)
			}
			d.comesBack(newDB, d.file("db"), d.file(File), newWant)
		}
		if d.torn == 0 {
			t.Errorf("seed %d: no power failure has torn the database", seed)
		}
	}
}

// After a save that failed either anchor may be on the disk, so the pages of both are kept.
func TestFailedSaveKeepsBothPins(t *testing.T) {
	d := newDatabase(t, 5)
	d.write(5)
	writable := d.anchor.file
	readOnly, err := os.Open(writable.Name())
	if err != nil {
		t.Fatal(err)
	}
	d.anchor.file = readOnly
	if err := d.anchor.Move(d.db, alone); err == nil {
		t.Fatal("the anchor's file can't be written, and nobody says so")
	}
	if len(d.anchor.pins) != 2 {
		t.Errorf("there are %d pins", len(d.anchor.pins))
	}
	writable.Close()
}

// A failure that a writer meets while the database is synced keeps the anchor where it is.
func TestFailedWriteKeepsTheAnchor(t *testing.T) {
	d := newDatabase(t, 6)
	before := d.file(File)
	d.write(5)
	eio := errors.New("input/output error")
	steps := 0
	err := d.anchor.Move(d.db, func(f func() error) error {
		if steps++; steps == 2 {
			return errors.Join(f(), eio)
		}
		return f()
	})
	if !errors.Is(err, eio) {
		t.Errorf("error is %v", err)
	}
	if !bytes.Equal(d.file(File), before) {
		t.Error("the anchor has moved")
	}
}

// A database without an anchor lists its free pages and syncs its transactions, so that it can do without the anchor's file.
func TestDrop(t *testing.T) {
	for _, way := range []string{"dropped", "too large"} {
		t.Run(way, func(t *testing.T) {
			d := newDatabase(t, 7)
			d.write(20)
			if way == "dropped" {
				if err := d.anchor.Drop(d.db); err != nil {
					t.Fatal(err)
				}
			} else {
				d.anchor.Limit = 1
				d.move()
			}
			if _, anchored := d.anchor.Size(); anchored || d.anchor.root != nil || d.db.NoSync || d.db.NoFreelistSync {
				t.Error("it has an anchor, or does not sync")
			}
			d.write(5)
			if err := errors.Join(d.anchor.Close(), d.db.Close(), os.Remove(filepath.Join(d.dir, File))); err != nil {
				t.Fatal(err)
			}
			if again := open(t, d.dir); !maps.Equal(again.want, d.want) {
				t.Error("the database has other content")
			}
		})
	}
}

// One process waits for the database while another one, about to end, still moves its anchor.
func TestAnchorIsReadOnceTheDatabaseIsLocked(t *testing.T) {
	d := newDatabase(t, 8)
	file, err := os.OpenFile(filepath.Join(d.dir, File), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	waiting := &Anchor{path: filepath.Join(d.dir, "db"), file: file}
	if err := waiting.restore(time.Millisecond); !errors.Is(err, ErrLocked) {
		t.Fatalf("error is %v, not %v", err, ErrLocked)
	}
	d.write(20)
	if err := errors.Join(d.anchor.Drop(d.db), d.anchor.Close(), d.db.Close()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(waiting.restore(patience), waiting.Close()); err != nil {
		t.Fatal(err)
	}
	if again := open(t, d.dir); !maps.Equal(again.want, d.want) {
		t.Error("the database is back at an old anchor")
	}
}

// A database that was not closed is refused without its own anchor.
func TestDamagedAnchor(t *testing.T) {
	d := newDatabase(t, 9)
	d.write(5)
	old := newDatabase(t, 10)
	old.write(30)
	old.move()
	harms := map[string]func(anchor []byte) []byte{
		"missing":             func([]byte) []byte { return nil },
		"empty":               func([]byte) []byte { return []byte{} },
		"damaged":             func(b []byte) []byte { b[40] ^= 1; b[copySpace+40] ^= 1; return b },
		"of a later database": func([]byte) []byte { return old.file(File) },
	}
	for name, harm := range harms {
		dir := t.TempDir()
		err := os.WriteFile(filepath.Join(dir, "db"), d.file("db"), 0o600)
		if anchor := harm(d.file(File)); anchor != nil {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, File), anchor, 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Open(filepath.Join(dir, "db"), patience); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: error is %v, not %v", name, err, ErrCorrupt)
		}
	}
}
