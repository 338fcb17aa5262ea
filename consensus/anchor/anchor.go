// Package anchor opens the databases that releases up to 0.2.0 have left.
//
// Those releases let bbolt skip the sync of each transaction. Its pages then reach the disk in any order, and the
// newest root may name pages that never did. So they kept a copy of the root as it was at the last sync, the anchor, in
// a file of its own, and kept bbolt from reusing any page of that state.
//
// Remove overwrites both roots in the database's file with the anchor's, which takes the database back to its last
// sync. The log has the entries since then. That depends on how bbolt lays out its file: see
// TestBboltIsTheProvedVersion before updating bbolt.
package anchor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

var (
	// ErrCorrupt means that the anchor, or the database it belongs to, is damaged or missing.
	ErrCorrupt = errors.New("database does not match its anchor")
	// ErrLocked means that another process has the database open.
	ErrLocked = errors.New("database is in use by another process")
)

// Remove takes the database at path back to its anchor, if it has one, and durably deletes the anchor's file. From then on it is an
// ordinary database. After a crash, Remove can be called again. The database may be missing, and must not be open in this process;
// patience is how long another one may still hold it. Errors: ErrCorrupt, ErrLocked.
func Remove(path string, patience time.Duration) (err error) {
	dir := filepath.Dir(path)
	database, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return removeFiles(dir) // An anchor would be taken for that of the next database.
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, database.Close()) }()
	if err := lock(database, patience); err != nil {
		return err
	}
	root, err := savedRoot(dir)
	switch {
	case err != nil:
	case root != nil:
		err = putRoot(database, root)
	default:
		err = checkUnanchored(database)
	}
	if err != nil {
		return err
	}
	return removeFiles(dir)
}

// removeFiles deletes the anchor's files. An anchor that came back after a power failure would name pages that were reused since. So the
// folder is synced even if they are gone already: a process may have been killed just after deleting them.
func removeFiles(dir string) error {
	for _, name := range []string{TempFile, File} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := durable.SyncFolder(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
