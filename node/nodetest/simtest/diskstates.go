package simtest

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
)

// refusal is a fault of a disk that keeps its bytes and returns them, but takes no new ones. It spares the metadata.
type refusal struct {
	name string
	// space, write and sync are the errors of those calls, or nil.
	space, write, sync error
}

var refusals = []*refusal{
	{name: "is out of inodes", space: layout.DiskOutOfInodes},
	{name: "is exhausted", sync: syscall.ENOSPC},
	{name: "is read-only", write: syscall.EROFS},
	{name: "is not permitted", write: syscall.EACCES},
	{name: "fails its writes", write: syscall.EIO},
	{name: "fails its syncs", sync: syscall.EIO},
}

// isExhausted reports whether a disk of the machine lacks room that it claims to have.
func (m *machine) isExhausted() bool {
	for i := range m.refusals {
		if r := m.refusals[i].Load(); r != nil && errors.Is(r.sync, syscall.ENOSPC) {
			return true
		}
	}
	return false
}

// refuseWrites has the calls of a disk fail while its machine has a refusal for it.
func (m *machine) refuseWrites(folder string, calls *disk.Calls) {
	present := &m.refusals[0]
	if strings.HasPrefix(folder, m.mountPoint(1)) {
		present = &m.refusals[1]
	}
	working := *calls
	calls.Space = func(dir string) (free, total uint64, err error) {
		free, total, err = working.Space(dir)
		if r := present.Load(); r != nil && r.space != nil {
			return 0, total, r.space
		}
		return free, total, err
	}
	calls.Write = func(f *os.File, pieces [][]byte) error {
		if r := present.Load(); r != nil && r.write != nil {
			return r.write
		}
		return working.Write(f, pieces)
	}
	calls.Sync = func(f *os.File) error {
		if r := present.Load(); r != nil && r.sync != nil {
			return r.sync
		}
		return working.Sync(f)
	}
}

// refuseAtDisks has the last disk of one machine refuse new shards, or that of all at its site.
func (s *step) refuseAtDisks() {
	first := s.victim()
	if first == nil {
		return
	}
	machines := []*machine{first}
	if s.chance(25) {
		machines = those(first.site.machines, (*machine).isFree)
	}
	set := func(to *refusal) {
		for _, m := range machines {
			m.held = to != nil
			m.refusals[len(m.volumes)-1].Store(to)
		}
	}
	chosen := s.dice.oneOf(refusals...)
	s.noteLosses(first.site, func() { set(chosen) })
	s.last(fmt.Sprintf("a disk of %s %s", namesOf(machines), chosen.name), machines, func() func() {
		return func() { set(nil) }
	})
}
