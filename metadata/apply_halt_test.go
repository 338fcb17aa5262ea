package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// logWithBadEntry has the node "bad" join at log index 3, and a copy of that request at 5.
func logWithBadEntry(t *testing.T, level uint32) []consensus.Entry {
	join := func(index, request uint64, name string) consensus.Entry {
		body := &proto.Command_PutNode{PutNode: &proto.PutNode{Node: &proto.Node{Id: name, Name: name}}}
		return entryOf(t, index, &proto.Command{RequestId: requestID(request), Body: body})
	}
	begin := &proto.Command_InitCluster{InitCluster: &proto.InitCluster{ClusterId: "c", Level: level}}
	first := entryOf(t, 1, &proto.Command{RequestId: requestID(1), Body: begin})
	return []consensus.Entry{first, join(2, 2, "before"), join(3, 3, "bad"), join(4, 4, "after"), join(5, 3, "bad")}
}

// openWithBug opens a machine that runs bug when the node "bad" joins.
func openWithBug(t *testing.T, dir string, bug func() error) *Machine {
	m := openMachine(t, dir)
	m.cfg.AfterCommand = func(command *proto.Command) error {
		if command.GetPutNode().GetNode().GetName() == "bad" {
			return bug()
		}
		return nil
	}
	return m
}

func panickingBug() error { panic("oops") }

func applyEntries(t *testing.T, m *Machine, entries []consensus.Entry, want error) [][]byte {
	t.Helper()
	results, err := m.Apply(entries)
	if !errors.Is(err, want) || err != nil && strings.Contains(err.Error(), "corrupt") {
		t.Fatalf("error is %v, not %v", err, want)
	}
	return results
}

func TestRefusedEntryIsAllThatIsLost(t *testing.T) {
	for name, test := range map[string]struct {
		level uint32
		bug   func() error
	}{
		"panic":            {4, panickingBug},
		"false corruption": {4, func() error { return fmt.Errorf("%w: counter falls below zero", ErrCorrupt) }},
		"other error":      {4, func() error { return errors.New("invalid UTF-8") }},
		"below the level":  {3, panickingBug},
	} {
		t.Run(name, func(t *testing.T) {
			log := logWithBadEntry(t, test.level)
			m := openWithBug(t, t.TempDir(), test.bug)
			if results := applyEntries(t, m, log, ErrHalted); len(results) != 2 || len(m.Nodes()) != 1 {
				t.Fatalf("at the halt there are %d results, and the nodes %v", len(results), m.Nodes())
			}
			other := nameEntry(log[2])
			other.Checksum++
			if err := errors.Join(m.CheckHalt(), m.RefuseEntry(other)); err != nil || !m.ApplyReport().GetIntact() {
				t.Fatalf("the state does not count as intact: %v", err)
			}
			applyEntries(t, m, log[3:], ErrHalted)

			if err := m.RefuseEntry(m.ApplyReport().GetHalted()); err != nil {
				t.Fatal(err)
			}
			results := applyEntries(t, m, log, nil)
			if len(results[4]) == 0 || !bytes.HasPrefix(results[2], results[4]) || len(m.Nodes()) != 2 {
				t.Errorf("the results are %q, and the nodes %v", results, m.Nodes())
			}
			state := dump(t, m)
			if strings.Contains(state, "ENTRY_REFUSED") != (test.level == 4) {
				t.Errorf("the state at level %d is\n%s", test.level, state)
			}

			if err := errors.Join(m.Verify(), m.Close(), os.Remove(filepath.Join(m.cfg.Dir, stateFile))); err != nil {
				t.Fatal(err)
			}
			mended := openMachine(t, m.cfg.Dir)
			applyEntries(t, mended, log, nil)
			if dump(t, mended) != state {
				t.Error("a replay without the bug leads to another state")
			}
		})
	}
}

func TestEntryAppliedOnlyInMemoryIsReported(t *testing.T) {
	log := logWithBadEntry(t, 4)
	m := openMachine(t, t.TempDir())
	m.db.SyncAfter = time.Hour
	applyEntries(t, m, log[:2], nil)
	applyEntries(t, m, log[2:3], nil)
	m.db.Fail(errors.New("killed"))
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	m = openWithBug(t, m.cfg.Dir, panickingBug)
	applyEntries(t, m, log, ErrHalted)
	if report := m.ApplyReport(); report.GetAppliedIndex() != 2 || report.GetEverAppliedIndex() != 3 {
		t.Errorf("the report is %v", report)
	}
}

func TestRecordsThatCannotBeLoadedAreTakenBack(t *testing.T) {
	m := openMachine(t, t.TempDir())
	applyEntries(t, m, logWithBadEntry(t, 4)[:2], nil)
	before := dump(t, m)
	err := m.db.Write(func(w state.Writer) error {
		noError(t, w.Update(func(tx *state.Tx) error { return tx.PutValue(bucketNodes, []byte("bad"), []byte{7}) }))
		return m.announceOrUndo(w, &commandTx{republish: true})
	})
	if !state.IsUndone(err) || dump(t, m) != before {
		t.Errorf("the transaction was not taken back: %v", err)
	}
}

func TestHaltOnADamagedStateIsCorruption(t *testing.T) {
	m := openWithBug(t, t.TempDir(), panickingBug)
	applyEntries(t, m, logWithBadEntry(t, 4), ErrHalted)
	loseRecord(t, m, bucketNodes, []byte("before"))
	if err := m.CheckHalt(); !errors.Is(err, ErrCorrupt) || m.ApplyReport().GetIntact() {
		t.Errorf("error is %v, not %v", err, ErrCorrupt)
	}
}

func TestPanicInAReaderEndsOnlyADamagedNode(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		var fatal error
		m, err := OpenMachine(MachineConfig{Dir: t.TempDir(), Fatal: func(err error) { fatal = err }})
		noError(t, err)
		defer m.Close()
		applyEntries(t, m, logWithBadEntry(t, 4), nil)
		if damaged {
			loseRecord(t, m, bucketNodes, []byte("before"))
		}
		if err := m.view(func(view) error { return panickingBug() }); err == nil || strings.Contains(err.Error(), "corrupt") {
			t.Errorf("error is %v", err)
		}
		waittest.ForNil(t, time.Minute, "the check ends", func() error {
			if m.suspectChecks.running.Load() {
				return errors.New("it runs")
			}
			return nil
		})
		next := m.view(func(view) error { return nil })
		if errors.Is(fatal, ErrCorrupt) != damaged || (next != nil) != damaged {
			t.Errorf("damaged %t: the fatal error is %v, and that of the next read %v", damaged, fatal, next)
		}
	}
}

func TestParseEntry(t *testing.T) {
	for text, valid := range map[string]bool{"12:3:00abcdef": true, "": false, "12:3": false, "12:3:00abcde": false, "12:3:00abcdef:1": false, "-1:3:00abcdef": false} {
		if _, err := ParseEntry(text); (err == nil) != valid {
			t.Errorf("%q: error is %v", text, err)
		}
	}
}
