package metadata

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
)

// residentBytes returns how much of the machine's database counts as the process's memory.
func residentBytes(t *testing.T, m *Machine) (bytes int64) {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	noError(t, err)
	_, rest, _ := strings.Cut(string(maps), m.db.Path())
	_, rest, _ = strings.Cut(rest, "Rss:")
	_, err = fmt.Sscan(rest, &bytes)
	noError(t, err)
	return bytes << 10
}

func TestVerifiedStateIsNotResident(t *testing.T) {
	t.Parallel()
	m := openMachine(t, t.TempDir())
	dump(t, m)
	before := residentBytes(t, m)
	noError(t, m.Verify())
	if after := residentBytes(t, m); after >= before {
		t.Errorf("%d bytes are resident, and %d were before", after, before)
	}
}

// A state that is read all over leaves the memory at a sync, whether or not it has grown, after more reads without one, and while it is verified.
// Not parallel: what other tests unmap counts against the limit.
func TestBusyStateIsNotResident(t *testing.T) {
	const records, recordBytes = 40, 1 << 20
	m := openMachine(t, t.TempDir())
	key := func(i int) []byte { return fmt.Append(nil, i) }
	at := *m.at.Load()
	noError(t, m.db.Update(func(tx *bolt.Tx) (err error) {
		for i := range records {
			at.hash.add(bucketManifestContents, key(i), make([]byte, recordBytes))
			err = errors.Join(err, writeRecord(tx, bucketManifestContents, key(i), seal(bucketManifestContents, key(i), make([]byte, recordBytes))))
		}
		return errors.Join(err, writeRecord(tx, bucketMachine, []byte(keyPosition), seal(bucketMachine, []byte(keyPosition), at.encode())))
	}))
	for name, then := range map[string]func() error{
		"a sync": m.Sync,
		"the last record of a check": func() error {
			return viewDatabase(m.db, func(v view) error { return verify(v, snapshotHeader{logIndex: at.logIndex, term: at.term}) })
		},
		"more reads": func() (err error) {
			for range residentReads {
				err = errors.Join(err, m.view(func(view) error { return nil }))
			}
			return err
		},
	} {
		noError(t, m.view(func(v view) (err error) {
			for i := 0; i < records && err == nil; i++ {
				_, err = v.has(bucketManifestContents, key(i))
			}
			return err
		}))
		before := residentBytes(t, m)
		noError(t, then())
		if after := residentBytes(t, m); before < records*recordBytes || after > residentGrowth {
			t.Errorf("%d bytes are resident before %s, and %d afterwards", before, name, after)
		}
	}
}
