// Package membertest provides parts of a cluster member for tests of single packages: a state without Raft (log.go), and a
// node that can enrol others (member.go).
package membertest

import (
	"context"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
)

// Log applies commands as soon as they are proposed, like a cluster of one node.
type Log struct {
	Machine *metadata.Machine

	mu   sync.Mutex // guards the fields below
	last uint64
	down bool
}

// OpenStore returns a state without records, at the lowest level that is served, and its log.
func OpenStore(t testing.TB) (*metadata.Store, *Log) {
	t.Helper()
	log := OpenLog(t)
	store := metadata.NewStore(log.Machine, log, metadata.StoreConfig{})
	Raise(t, store, metadata.ServedLevel)
	return store, log
}

// OpenLog returns the log of a new state, which has level 1.
func OpenLog(t testing.TB) *Log {
	t.Helper()
	machine, err := metadata.OpenMachine(metadata.MachineConfig{Dir: t.TempDir(), SealKeys: &seal.Keys{}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := machine.Close(); err != nil {
			t.Error(err)
		}
	})
	return &Log{Machine: machine}
}

// Raise takes a state to a level.
func Raise(t testing.TB, store *metadata.Store, level uint32) {
	t.Helper()
	for next := store.Level() + 1; next <= level; next++ {
		if err := store.RaiseLevel(t.Context(), next, store.LocalNodes()); err != nil {
			t.Fatal(err)
		}
	}
}

// Propose implements metadata.Log.
func (l *Log) Propose(_ context.Context, command []byte) ([]byte, uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return nil, 0, consensus.ErrNoLeader
	}
	l.last++
	results, err := l.Machine.Apply([]consensus.Entry{{Index: l.last, Term: 1, Data: command}})
	if err != nil {
		return nil, 0, err
	}
	return results[0], l.last, nil
}

// ReadIndex implements metadata.Log.
func (l *Log) ReadIndex(context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return consensus.ErrNoLeader
	}
	return nil
}

// Count returns the number of proposed commands.
func (l *Log) Count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int(l.last)
}

// SetDown makes the log fail with ErrNoLeader, or work again.
func (l *Log) SetDown(down bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = down
}
