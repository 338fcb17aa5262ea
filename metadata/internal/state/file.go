package state

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/atollregistry/atoll/consensus/anchor"
	"github.com/atollregistry/atoll/consensus/util/durable"
)

// Files in the state's folder.
const (
	stateFile = "state.db"
	// incomingFile begins the name of each database that is being created or received. It counts for nothing until it is renamed.
	incomingFile = "state.db.new"
)

// mapBytes is the address space reserved for the database at first. Beyond it the map grows by a GiB at a time, which waits
// for the open transactions; so all of those must be short. It is less in one test.
var mapBytes = min(16<<30, math.MaxInt>>1)

const (
	// pageBytes is the same on all machines, whatever their page size, so that nodes can exchange databases.
	pageBytes = 4096
	// lockTimeout is how long to wait until another process releases the file.
	lockTimeout = time.Second
)

// openDatabase opens an existing database of this format. Other goroutines must not use path.
func openDatabase(path string, schema Schema) (db *bolt.DB, err error) {
	err = Guard(func() error {
		db, err = bolt.Open(path, 0o600, &bolt.Options{
			Timeout: lockTimeout,
			// Keep the free list on the disk. Without it, bbolt reads the whole tree at start, which takes longer the
			// more there is.
			NoFreelistSync: false,
			// Each commit needs adjacent pages for that list. The array hands out the lowest pages first, and so leaves
			// them whole. The map breaks them up, and the file would grow while records are deleted.
			FreelistType:    bolt.FreelistArrayType,
			NoSync:          false,
			NoGrowSync:      false,
			InitialMmapSize: mapBytes,
			PageSize:        pageBytes,
			// Nobody reads the statistics, and every transaction would lock them.
			NoStatistics: true,
		})
		return err
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("open %s: %w", path, ErrLocked)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, ErrCorrupt):
		return nil, fmt.Errorf("open %s: %w", path, err)
	case err != nil:
		return nil, fmt.Errorf("open %s: %w: %w", path, ErrCorrupt, err)
	}
	if err := checkDatabase(db, schema); err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", path, err), db.Close())
	}
	return db, nil
}

// checkDatabase checks that the file is as long as its root says, and that this version knows its format.
func checkDatabase(db *bolt.DB, schema Schema) error {
	info, err := os.Stat(db.Path())
	if err != nil {
		return err
	}
	return viewDatabase(db, &schema, nil, func(v View) error {
		if info.Size() < v.tx.Size() {
			return fmt.Errorf("%w: file has %d bytes, but its root says %d", ErrCorrupt, info.Size(), v.tx.Size())
		}
		if v.tx.Bucket([]byte(LocalBucket)) == nil {
			return fmt.Errorf("%w: bucket %q is missing", ErrCorrupt, LocalBucket)
		}
		// Check the format first: a state of another one has other buckets and is not damaged.
		level, err := v.Level()
		if err != nil {
			return err
		}
		if err := schema.checkKnown(level); err != nil {
			return err
		}
		for _, b := range schema.Buckets(level) {
			if v.tx.Bucket([]byte(b)) == nil {
				return fmt.Errorf("%w: bucket %q is missing", ErrCorrupt, b)
			}
		}
		return nil
	})
}

// createDatabase creates an empty database of the oldest level; the log raises it. A power failure while bbolt
// initialises a file can leave it broken (bbolt README, "Caveats"), so this happens under another name.
func createDatabase(dir string, schema Schema) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	incoming := filepath.Join(dir, incomingFile)
	if err := initDatabase(incoming, schema); err != nil {
		return err
	}
	if err := os.Rename(incoming, filepath.Join(dir, stateFile)); err != nil {
		return err
	}
	return errors.Join(durable.SyncFolder(dir), durable.SyncFolder(filepath.Dir(dir)))
}

// initDatabase writes an empty state to a file that is missing or empty.
func initDatabase(path string, schema Schema) error {
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: lockTimeout, PageSize: pageBytes})
	if err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		if err := createBucket(tx, LocalBucket); err != nil {
			return err
		}
		return schema.beginLevel(tx, OldestLevel)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	return nil
}

// removeIncoming deletes the unfinished databases of an earlier process.
func removeIncoming(dir string) error {
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, file := range files {
		if strings.HasPrefix(file.Name(), incomingFile) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, file.Name())))
		}
	}
	return err
}

// removeAnchor makes an ordinary database of one that a release up to 0.2.0 has left. Errors: ErrLocked, ErrCorrupt.
func removeAnchor(path string) error {
	switch err := anchor.Remove(path, lockTimeout); {
	case errors.Is(err, anchor.ErrLocked):
		return fmt.Errorf("%w: %w", ErrLocked, err)
	case errors.Is(err, anchor.ErrCorrupt):
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	default:
		return err
	}
}
