package metadata

import (
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// An entry that fails without proof of damage halts the machine right before it. The state can still be read, and Apply goes on
// once the entry is refused (apply_refuse.go). node/datafolder/halt/DESIGN.md describes the whole procedure.

// ErrHalted means that the machine can't apply an entry. Machine.CheckHalt tells whether that is a bug.
var ErrHalted = errors.New("halted")

// errHaltedNode is what clients get to know of that.
var errHaltedNode = fmt.Errorf("%w: this node has halted at a log entry: 'atoll status' on its machine says what to do", ErrUnavailable)

// halt is the entry that a machine can't apply. It never changes once it is published.
type halt struct {
	entry *proto.EntryName
	err   error
	// intact is set if the state has passed a whole check since.
	intact bool
}

// guardCommands runs commands in a transaction that an error rolls back. Commands do no I/O, so no error is that of a failed write.
func guardCommands(run func() error) error {
	err := state.Guard(run)
	for _, explained := range []error{nil, errNoChange, state.ErrDamaged, ErrDiverged, ErrUnknownCommand} {
		if errors.Is(err, explained) {
			return err
		}
	}
	return state.UndoneError{Cause: err}
}

// announceOrUndo announces a transaction. If its records can't be loaded into memory, it is taken back, unless it is committed.
func (m *Machine) announceOrUndo(w state.Writer, c *commandTx) error {
	err := m.announce(w, c)
	if err == nil {
		m.everApplied.raise(c.At.LogIndex)
		return nil
	}
	if errors.Is(err, state.ErrDamaged) {
		return err
	}
	if !w.TakeBack() {
		symptom := m.logSymptom(err, "applied records can't be loaded")
		return fmt.Errorf("entries up to log index %d, term %d: %s; start the node again to learn whether this is a bug or damage",
			c.At.LogIndex, c.At.Term, symptom)
	}
	m.names.forget()
	if err := m.publish(w, nil); err != nil {
		return err
	}
	return state.UndoneError{Cause: err}
}

// applyOrHalt is applySome, but after a failure it applies the entries one by one, and halts at the one that fails by itself.
func (m *Machine) applyOrHalt(entries []consensus.Entry, results [][]byte) (applied int, err error) {
	if err := m.Halted(); err != nil {
		return 0, err
	}
	applied, err = m.applySome(entries, results)
	if !state.IsUndone(err) {
		return applied, err
	}
	symptom := m.logSymptom(err, "log entries have failed, and are tried one by one")
	for i, entry := range entries {
		refused := m.refusals.all() // One that arrives during the attempt has not been tried.
		_, err = m.applySome(entries[i:i+1], results[i:i+1])
		if state.IsUndone(err) {
			return i, m.haltAt(entry, refused, symptom)
		}
		if err != nil {
			return i, err
		}
	}
	return len(entries), nil
}

// haltAt halts the machine, or fails it if a refusal would not help.
func (m *Machine) haltAt(entry consensus.Entry, refused []*proto.EntryName, symptom string) error {
	command, err := decodeCommand(entry.Data)
	if err != nil || HasEntry(refused, nameEntry(entry)) {
		err = fmt.Errorf("log index %d, term %d can't even be skipped: %s; keep the data folder, and start the node again to have it checked",
			entry.Index, entry.Term, symptom)
		m.db.Fail(err)
		return err
	}
	name := nameEntry(entry)
	kind := command.ProtoReflect().WhichOneof(commandBody).Name()
	err = fmt.Errorf("%w at log entry %s (%s): %s", ErrHalted, FormatEntry(name), kind, symptom)
	m.halt.Store(&halt{entry: name, err: err})
	return err
}

// currentHalt returns nil unless an entry has failed and is not refused yet.
func (m *Machine) currentHalt() *halt {
	last := m.halt.Load()
	if last == nil || HasEntry(m.refusals.all(), last.entry) {
		return nil
	}
	return last
}

// Halted returns an ErrHalted that names the entry which the machine can't apply, or nil if there is none.
func (m *Machine) Halted() error {
	if current := m.currentHalt(); current != nil {
		return current.err
	}
	return nil
}

// CheckHalt checks the whole state after Apply has returned ErrHalted. If it returns nil, the state is intact, and the cause is a bug.
// Errors: ErrCorrupt, ErrClosed.
func (m *Machine) CheckHalt() error {
	current := m.currentHalt()
	if current == nil {
		return nil
	}
	if err := m.Verify(); err != nil {
		return err
	}
	m.halt.CompareAndSwap(current, &halt{entry: current.entry, err: current.err, intact: true})
	return nil
}

// ApplyReport says how far the machine has come. It waits for no lock.
func (m *Machine) ApplyReport() *proto.ApplyReport {
	applied, _ := m.Applied() // This comes first, so that the lists cover it.
	report := &proto.ApplyReport{
		AppliedIndex:     applied,
		EverAppliedIndex: max(applied, m.everApplied.index.Load()),
		Refused:          m.refusals.all(),
		Recorded:         m.refusals.recorded.Load().GetEntries(),
	}
	if current := m.currentHalt(); current != nil {
		report.Halted = current.entry
		report.Intact = current.intact
	}
	return report
}

// ApplyReport says how far this node has applied the log.
func (s *Store) ApplyReport() *proto.ApplyReport { return s.machine.ApplyReport() }
