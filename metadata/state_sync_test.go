package metadata

import (
	"testing"
	"time"
)

// still keeps a machine from committing because time has passed.
func still(m *Machine) { m.db.SyncAfter = time.Hour }

// What is applied while the state is synced is not taken for synced, and nothing is lost of what was applied before.
func TestSyncWhileEntriesAreApplied(t *testing.T) {
	h := makeHistory(t, 46, 600)
	m := openMachine(t, t.TempDir())
	over := make(chan struct{})
	go func() { // ends with the entries
		defer close(over)
		for i := range h.entries {
			if _, err := m.Apply(h.entries[i : i+1]); err != nil {
				t.Error(err)
				return
			}
		}
	}()
	for running := true; running; {
		select {
		case <-over:
			running = false
		default:
		}
		applied, _ := m.Applied()
		if err := m.Sync(); err != nil {
			t.Fatal(err)
		}
		again := openMachine(t, killedState(t, m))
		if err := again.Verify(); err != nil {
			t.Fatal(err)
		}
		if index, _ := again.Applied(); index < applied {
			t.Fatalf("log index %d was applied before a sync, and after it is %d", applied, index)
		}
	}
	h.checkSame(t, m)
}
