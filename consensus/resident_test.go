package consensus

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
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
