package recovery

import (
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// ErrHalted means that a bug keeps a recovery from applying a log entry. The error says what to do.
var ErrHalted = metadata.ErrHalted

// AllowRefusal lets Recover refuse a log entry, named as INDEX:TERM:CHECKSUM, if a bug keeps it from applying that entry.
func (r *Recovery) AllowRefusal(name string) error {
	entry, err := metadata.ParseEntry(name)
	if err := errors.Join(err, r.fault); err != nil {
		return err
	}
	status, err := r.offline.Status()
	if err != nil {
		return err
	}
	report := r.machine.ApplyReport()
	isAhead := entry.GetIndex() > report.GetAppliedIndex() && entry.GetIndex() <= status.LastIndex
	if !isAhead && !metadata.HasEntry(report.GetRefused(), entry) {
		return fmt.Errorf("log entry %s can't be refused here, since this node has applied log index %d and its log ends at %d: "+
			"check the name and the data folder", name, report.GetAppliedIndex(), status.LastIndex)
	}
	r.refusable = append(r.refusable, entry)
	return nil
}

// recoverLog recovers log and state, and begins again after each entry that it refuses.
func (r *Recovery) recoverLog(last func() ([]byte, error), done func(step string)) error {
	for {
		err := r.offline.Recover(last, done)
		if !errors.Is(err, metadata.ErrHalted) {
			return err
		}
		if err := r.machine.CheckHalt(); err != nil {
			return err
		}
		report := r.machine.ApplyReport()
		entry := report.GetHalted()
		name := metadata.FormatEntry(entry)
		if report.GetEverAppliedIndex() >= entry.GetIndex() {
			return fmt.Errorf("%w; this node has applied the entry before, so it can't be refused: recover with the release that applied it", r.machine.Halted())
		}
		if !metadata.HasEntry(r.refusable, entry) {
			return fmt.Errorf("%w; the state is intact, so this is a bug in atoll: if another node has applied log index %d, recover that node; "+
				"otherwise run 'atoll cluster recover --yes --refuse %s'", r.machine.Halted(), entry.GetIndex(), name)
		}
		if err := r.machine.RefuseEntry(entry); err != nil {
			return err
		}
		done("log entry " + name + " refused")
	}
}

func (r *Recovery) afterCommand(command *atoll.Command) error {
	if r.AfterCommand == nil {
		return nil
	}
	return r.AfterCommand(command)
}
