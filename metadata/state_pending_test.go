package metadata

import (
	"fmt"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

func TestPushesShareCommits(t *testing.T) {
	t.Parallel()
	s, log := openStore(t, StoreConfig{})
	m := log.machine
	still(m)
	before := transactions(t, m)
	const pushes = 2000
	for i := range pushes {
		noError(t, s.PutManifest(t.Context(), putOf("app", fmt.Sprint(i), "latest")))
	}
	if made := transactions(t, m) - before; made < 2 || made > pushes/200 {
		t.Errorf("%d pushes took %d commits", pushes, made)
	}
	checkInvariants(t, m)
}

// Whatever hands the database on has the pending records in it.
func TestPendingRecordsAreHandedOn(t *testing.T) {
	t.Parallel()
	for name, handOn := range map[string]func(m *Machine) *Machine{
		"sync":  func(m *Machine) *Machine { return compacted(t, m) },
		"close": func(m *Machine) *Machine { noError(t, m.Close()); return openMachine(t, m.cfg.Dir) },
		"snapshot, to a machine that has its own": func(m *Machine) *Machine {
			s, other := openStore(t, StoreConfig{})
			noError(t, s.PutManifest(t.Context(), putOf("other", "m2", "v2")))
			state, _, _, err := m.Snapshot()
			noError(t, err)
			defer state.Close()
			noError(t, other.machine.Restore(state))
			return other.machine
		},
	} {
		s, log := openStore(t, StoreConfig{})
		log.machine.db.SyncAfter = time.Hour
		noError(t, s.PutManifest(t.Context(), putOf("app", "m1", "v1")))
		if dump(t, openMachine(t, killedState(t, log.machine))) == dump(t, log.machine) {
			t.Fatal("nothing is pending")
		}
		want := dump(t, log.machine)
		to := handOn(log.machine)
		if got, err := dump(t, to), to.Verify(); got != want || err != nil {
			t.Errorf("%s: %v:\n%s\nnot\n%s", name, err, got, want)
		}
	}
}

// Nodes commit at different times.
func TestCommitsMakeNoDifference(t *testing.T) {
	t.Parallel()
	late, early := openMachine(t, t.TempDir()), openMachine(t, t.TempDir())
	for i := range uint64(300) {
		command := &proto.Command{Body: &proto.Command_PutManifest{PutManifest: putOf("app", fmt.Sprint(i%7), fmt.Sprint(i%5))}}
		if i < uint64(NewestLevel-OldestLevel) {
			command.Body = &proto.Command_RaiseLevel{RaiseLevel: &proto.RaiseLevel{Level: uint32(i) + OldestLevel + 1}}
		}
		command.RequestId, command.TimeUnixMs = requestID(i), int64(i)
		for _, m := range []*Machine{late, early} {
			_, err := m.Apply([]consensus.Entry{entryOf(t, 1+i*requestWindow/100, command)}) // so that answers are dropped
			noError(t, err)
		}
		noError(t, early.Sync())
	}
	if got, want := dump(t, late), dump(t, early); got != want || late.Level() != NewestLevel {
		t.Errorf("at level %d:\n%s\nnot\n%s", late.Level(), got, want)
	}
}

// One node may have a command's records pending, while another writes them to its database at once.
func TestPendingMakesNoDifference(t *testing.T) {
	t.Parallel()
	h, direct := makeHistory(t, 60, 600), openMachine(t, t.TempDir())
	for i := range h.entries {
		noError(t, update(direct, func(c *commandTx) error {
			noError(t, c.WriteThrough())
			_, err := c.apply(h.entries[i])
			return err
		}))
		noError(t, direct.db.Write(func(w state.Writer) error { return direct.publish(w, nil) }))
	}
	h.checkSame(t, direct)
}
