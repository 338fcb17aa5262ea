package anchor

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"os"
	"time"

	"github.com/atollregistry/atoll/consensus/util/linux"
)

// PageBytes is the page size of databases with an anchor (bolt.Options.PageSize).
const PageBytes = 4096

// bbolt writes the root of a database to one of the first two pages, in turns (internal/common/meta.go and page.go): the
// page's header, which begins with the page's number (8 bytes), then magic (4), version (4), page size (4), flags (4), root
// bucket (16), page of the list of free pages (8), number of pages (8), transaction (8), and a checksum of all from the magic
// on (8), in the byte order of the machine.
const (
	rootBytes         = 80
	rootMagicAt       = 16
	rootFreePagesAt   = 48
	rootTransactionAt = 64
	rootChecksumAt    = 72
	rootSlots         = 2
	// noFreePages in place of the list's page means that there is no list.
	noFreePages = math.MaxUint64
)

func rootTransaction(root []byte) uint64 {
	return binary.NativeEndian.Uint64(root[rootTransactionAt:])
}

func listsFreePages(root []byte) bool {
	return binary.NativeEndian.Uint64(root[rootFreePagesAt:]) != noFreePages
}

// isIntact reports whether a root matches its checksum.
func isIntact(root []byte) bool {
	sum := fnv.New64a()
	sum.Write(root[rootMagicAt:rootChecksumAt])
	return sum.Sum64() == binary.NativeEndian.Uint64(root[rootChecksumAt:])
}

// newestRoot returns the root with the highest transaction number, damaged or not.
func newestRoot(file *os.File) ([]byte, error) {
	newest := make([]byte, rootBytes)
	for slot := range int64(rootSlots) {
		root := make([]byte, rootBytes)
		if _, err := file.ReadAt(root, slot*PageBytes); err != nil {
			return nil, err
		}
		if rootTransaction(root) >= rootTransaction(newest) {
			newest = root
		}
	}
	return newest, nil
}

// putRoot writes a root to both slots.
func putRoot(file *os.File, root []byte) error {
	newest, err := newestRoot(file)
	if err != nil {
		return fmt.Errorf("%w: read root of %s: %w", ErrCorrupt, file.Name(), err)
	}
	if rootTransaction(newest) < rootTransaction(root) {
		return fmt.Errorf("%w: the anchor is at transaction %d, and %s ends at %d", ErrCorrupt, rootTransaction(root), file.Name(), rootTransaction(newest))
	}
	for slot := range int64(rootSlots) {
		put := append([]byte(nil), root...)
		binary.NativeEndian.PutUint64(put, uint64(slot)) // the page's number
		if _, err := file.WriteAt(put, slot*PageBytes); err != nil {
			return err
		}
	}
	return file.Sync()
}

// checkUnanchored refuses a database that was not closed and has lost its anchor: nobody knows which of its pages are on the disk. It
// is recognized by the missing list of free pages. Error: ErrCorrupt.
func checkUnanchored(file *os.File) error {
	newest, err := newestRoot(file)
	if err != nil {
		return nil // bbolt reports what is wrong when it opens the file.
	}
	if listsFreePages(newest) || !isIntact(newest) { // bbolt passes over a root that was torn
		return nil
	}
	return fmt.Errorf("%w: %s was not closed, and the file %q beside it is missing or belongs to another database", ErrCorrupt, file.Name(), File)
}

// lock locks a database's file as bbolt does, until it is closed. Error: ErrLocked.
func lock(file *os.File, patience time.Duration) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(patience / 20) {
		err := linux.Lock(file)
		switch {
		case !errors.Is(err, linux.ErrLocked):
			return err
		case time.Now().After(deadline):
			return fmt.Errorf("open %s: %w", file.Name(), ErrLocked)
		}
	}
}
