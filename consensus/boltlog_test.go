package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// resident returns how much of raft-boltdb's file counts as the process's memory.
func (d *diskOfLog) resident(t *testing.T) (kib int) {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	if err == nil {
		_, rest, _ := strings.Cut(string(maps), filepath.Join(d.dir, logFile))
		_, rest, _ = strings.Cut(rest, "Rss:")
		_, err = fmt.Sscan(rest, &kib)
	}
	if err != nil {
		t.Fatal(err)
	}
	return kib
}

func TestLogIsNotResident(t *testing.T) {
	t.Parallel()
	d := openDiskOfLog(t, t.TempDir())
	random, next := rand.New(rand.NewPCG(1, 1)), uint64(1)
	appendTurns := func() error {
		for logs := range slices.Chunk(bulky(random, next, 512, 1), maxAppendEntries) {
			if err := d.log.StoreLogs(logs); err != nil {
				return err
			}
			next += maxAppendEntries
		}
		return d.log.write(d.log.await)
	}
	if err := appendTurns(); err != nil {
		t.Fatal(err)
	}
	for name, write := range map[string]func() error{"appends": appendTurns, "a deletion": func() error { return d.log.DeleteRange(1, 2) }} {
		for index := uint64(3); index < next; index++ {
			if err := d.log.GetLog(index, &raft.Log{}); err != nil {
				t.Fatal(err)
			}
		}
		before := d.resident(t)
		if err := write(); err != nil {
			t.Fatal(err)
		}
		if after := d.resident(t); before < 1024 || after > before/8 {
			t.Errorf("%d KiB are resident before %s, and %d after", before, name, after)
		}
	}
}

func openBoltLog(t *testing.T) *boltLog {
	t.Helper()
	store, err := openBolt(filepath.Join(t.TempDir(), logFile))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	log, err := newBoltLog(store)
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// allRecords returns the bucket, key and value of each record.
func allRecords(t *testing.T, db *bbolt.DB) (records []string) {
	t.Helper()
	err := db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(key, value []byte) error {
				records = append(records, string(slices.Concat(name, key, value)))
				return nil
			})
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return records
}

func TestEntriesAreStoredAsByRaftBoltDB(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	someBytes := func(most int) []byte { // msgpack has other forms for none, and from 32 and 65,536 on
		return [][]byte{nil, {}, bytes.Repeat([]byte{byte(random.Uint32())}, random.IntN(most))}[min(2, random.IntN(8))]
	}
	ours, theirs, next := openBoltLog(t), openBoltLog(t), uint64(1)
	for _, batch := range []struct{ entries, bytes int }{{1, 1}, {journalEntries, 64}, {3, 128 << 10}, {6, 2 * journalAreaBytes}, {100, 20 << 10}, {2, 64}} {
		var logs []*raft.Log
		for range batch.entries {
			logs = append(logs, &raft.Log{
				Index: next, Term: random.Uint64() >> random.IntN(64), Type: raft.LogType(random.IntN(6)),
				Data: someBytes(batch.bytes), Extensions: someBytes(64),
				AppendedAt: []time.Time{{}, time.Unix(0, random.Int64()), time.Unix(1e9, 0).In(time.FixedZone("", 3600))}[random.IntN(3)],
			})
			next++
		}
		if err := errors.Join(ours.StoreLogs(logs), theirs.BoltStore.StoreLogs(logs)); err != nil {
			t.Fatal(err)
		}
	}
	got, want := allRecords(t, ours.db), allRecords(t, theirs.db)
	if len(got) != len(want) || len(want) != int(next-1) {
		t.Fatalf("%d entries make %d records, and %d in raft-boltdb", next-1, len(got), len(want))
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("record %d begins with %.200q, and in raft-boltdb with %.200q", i, got[i], want[i])
		}
	}
}
