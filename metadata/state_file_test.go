package metadata

import (
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/metadata/internal/state"
)

// These are the forms on disk as they were released.
const (
	stateFile           = "state.db"
	incomingFile        = "state.db.new"
	pageBytes           = 4096
	keyFormat           = "format"
	formatBefore        = 6
	packedLevel         = 4
	snapshotMagic       = "ATOLLST\n"
	snapshotHeaderBytes = 40
)

// update writes to the state without a log entry.
func update(m *Machine, write func(*commandTx) error) error {
	return m.db.Write(func(w state.Writer) error {
		return w.Update(func(tx *state.Tx) error {
			defer m.at.Store(&tx.At)
			return write(m.beginCommands(tx))
		})
	})
}

// loseRecord damages a state in a way that only the whole check finds.
func loseRecord(t *testing.T, m *Machine, b bucket, key []byte) {
	t.Helper()
	noError(t, update(m, func(c *commandTx) error {
		defer func(whole state.Hash) { c.At.Hash = whole }(c.At.Hash)
		return errors.Join(c.WriteThrough(), c.Remove(b, key))
	}))
}

// killedState returns a folder with what a process that is killed now leaves.
func killedState(t testing.TB, m *Machine) (dir string) {
	t.Helper()
	dir = t.TempDir()
	noError(t, m.db.Write(func(state.Writer) error { return os.CopyFS(dir, os.DirFS(m.cfg.Dir)) }))
	return dir
}

// inspectFile looks at what a machine has committed.
func inspectFile(t testing.TB, m *Machine, inspect func(*bolt.Tx)) {
	t.Helper()
	db, err := bolt.Open(filepath.Join(killedState(t, m), stateFile), 0o600, nil)
	noError(t, err)
	defer db.Close()
	noError(t, db.View(func(tx *bolt.Tx) error {
		inspect(tx)
		return nil
	}))
}

// transactions counts the commits since the database was made.
func transactions(t *testing.T, m *Machine) (count int) {
	t.Helper()
	inspectFile(t, m, func(tx *bolt.Tx) { count = tx.ID() })
	return count
}

// compacted opens a copy of a machine's state without its free pages.
func compacted(t testing.TB, m *Machine) *Machine {
	t.Helper()
	dir := t.TempDir()
	db, err := bolt.Open(filepath.Join(dir, stateFile), 0o600, &bolt.Options{PageSize: pageBytes})
	noError(t, errors.Join(err, m.Sync()))
	inspectFile(t, m, func(tx *bolt.Tx) { err = bolt.Compact(db, tx.DB(), 0) })
	noError(t, errors.Join(err, db.Close()))
	return openMachine(t, dir)
}

// copyState copies the database of a machine that is not being written to, as it would be closed, without the room that bbolt has
// made for growth. harm, if given, changes it.
func copyState(t testing.TB, from *Machine, harm func(content []byte) []byte) (to string) {
	t.Helper()
	snapshot, _, err := from.db.Snapshot()
	noError(t, err)
	content, err := io.ReadAll(snapshot)
	noError(t, errors.Join(err, snapshot.Close()))
	content = content[snapshotHeaderBytes : len(content)-sha256.Size]
	if harm != nil {
		content = harm(content)
	}
	to = t.TempDir()
	noError(t, os.WriteFile(filepath.Join(to, stateFile), content, 0o600))
	return to
}
