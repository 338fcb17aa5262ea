package metadata

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/metadata/internal/state"
)

// suspectCheckPause is the least time between two checks that failed reads cause, since a client can repeat such a read at will.
const suspectCheckPause = 10 * time.Minute

// logSymptom logs err with its stack, if it has one, and returns its first line. Neither claims corruption.
func (m *Machine) logSymptom(err error, message string) string {
	text := strings.ReplaceAll(err.Error(), ErrCorrupt.Error(), "internal error")
	symptom, stack, _ := strings.Cut(text, "\n")
	m.cfg.Logger.Error().Str("error", symptom).Str("stack", stack).Msg(message)
	return symptom
}

// suspectChecks limits the checks that failed reads cause.
type suspectChecks struct {
	running atomic.Bool
	// passed is when the last one ended. Whoever has set running may use it.
	passed time.Time
}

// view reads the current state. If its error proves damage, the node has to stop. If the cause may be a bug, only this read fails, and
// the state is checked in the background.
func (m *Machine) view(read func(view) error) error {
	err := m.db.View(m.viewOf(read))
	if !state.IsSuspect(err) {
		return err
	}
	symptom := m.logSymptom(err, "a read of the state has failed")
	if m.suspectChecks.running.CompareAndSwap(false, true) {
		go m.checkAfterFailedRead() // ends with the machine at the latest
	}
	return fmt.Errorf("read state: %s", symptom)
}

// checkAfterFailedRead ends the node if the state is damaged.
func (m *Machine) checkAfterFailedRead() {
	defer m.suspectChecks.running.Store(false)
	if time.Since(m.suspectChecks.passed) < suspectCheckPause {
		return
	}
	if m.Verify() != nil {
		return // Verify has called cfg.Fatal, or the machine is closed.
	}
	m.suspectChecks.passed = time.Now()
	m.cfg.Logger.Error().Msg("the state is intact, so the failed read is a bug in atoll: keep the data folder, and report the error")
}

// explainFailedOpen tells a bug from corruption when the records that stay in memory can't be loaded.
func (m *Machine) explainFailedOpen(err error) error {
	if !state.IsSuspect(err) || m.db.VerifyUnused() != nil {
		return err
	}
	symptom := m.logSymptom(err, "the state can't be loaded")
	return fmt.Errorf("%s; the state is intact, so this is a bug in atoll: keep the data folder, and use a release that mends it", symptom)
}
