package metadata

import (
	"fmt"
	"os"
	"strings"
	"testing"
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
