package metadata

import (
	"errors"
	"fmt"
	"os"
	"slices"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/proto"
)

const (
	// copyCommitBytes is how much of a copy is synced at a time. More would hold up the log's syncs on the same disk.
	copyCommitBytes = 2 << 20
	// copyFill is how full the pages of a copy are. The rest lets records be added without splitting every page.
	copyFill = 0.9
)

// stateCopy is a new database that is built from the slices of a walk. It has live records only. Its file counts for nothing until
// it is renamed, and the next start removes it.
type stateCopy struct {
	path string
	db   *bolt.DB // nil once it is discarded or has become the state
	// checkRoom is called before each commit. It may be nil.
	checkRoom func() error

	// tx is open while there are uncommittedBytes.
	tx               *bolt.Tx
	uncommittedBytes int

	level   uint32
	buckets []bucket
	// hash is that of the records as they read back from the copy.
	hash stateHash
	size liveSize
	// at is set by each slice that completes the copy.
	at position
}

// newStateCopy begins a copy in dir. The caller must discard it.
func newStateCopy(dir string) (*stateCopy, error) {
	file, err := os.CreateTemp(dir, incomingFile)
	if err != nil {
		return nil, err
	}
	c := &stateCopy{path: file.Name()}
	if err = errors.Join(file.Close(), initDatabase(c.path)); err == nil {
		c.db, err = openDatabase(c.path)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(c.path))
	}
	return c, nil
}

// add writes a slice. After one with a position, the copy is verified and durable. After an error it can only be discarded.
func (c *stateCopy) add(slice *proto.StateSlice) error {
	return guard(func() (err error) {
		if c.tx == nil {
			if c.tx, err = c.db.Begin(true); err != nil {
				return err
			}
		}
		if err := c.setLevel(slice.GetLevel()); err != nil {
			return err
		}
		if err := c.addRecords(slice); err != nil {
			return err
		}
		if len(slice.GetPosition()) > 0 {
			return c.complete(slice)
		}
		if c.uncommittedBytes < copyCommitBytes {
			return nil
		}
		return c.commit()
	})
}

func (c *stateCopy) setLevel(level uint32) error {
	switch {
	case level > NewestLevel:
		return fmt.Errorf("%w: it has level %d: use the release that the other nodes run", ErrLevelUnknown, level)
	case level < max(c.level, OldestLevel):
		return fmt.Errorf("%w: its level falls to %d", ErrCorrupt, level)
	case level == c.level:
		return nil
	}
	c.level, c.buckets = level, stateBuckets(level)
	return beginLevel(c.tx, level)
}

func (c *stateCopy) addRecords(slice *proto.StateSlice) error {
	v := view{tx: c.tx, finders: map[bucket]*bolt.Cursor{}}
	for _, record := range slice.GetChanged() {
		if err := c.addRecord(v, record, true); err != nil {
			return err
		}
	}
	v.size = &c.size
	for _, record := range slice.GetNext() {
		if err := c.addRecord(v, record, false); err != nil {
			return err
		}
	}
	return nil
}

// addRecord writes a record or a deletion, and reads it back for the hash.
func (c *stateCopy) addRecord(v view, record *proto.StateRecord, mayExist bool) error {
	b, key := bucket(record.GetBucket()), record.GetKey()
	if _, known := slices.BinarySearch(c.buckets, b); !known {
		return fmt.Errorf("%w: level %d has no bucket %q", ErrCorrupt, c.level, b)
	}
	if mayExist {
		old, found, err := v.value(b, key)
		if err != nil {
			return err
		}
		if found {
			c.hash.remove(b, key, old)
		}
	}
	c.tx.Bucket([]byte(b)).FillPercent = copyFill
	if err := writeRecord(c.tx, b, key, record.GetSealed()); err != nil {
		return err
	}
	c.uncommittedBytes += len(key) + len(record.GetSealed())
	value, found, err := v.value(b, key)
	if found {
		c.hash.add(b, key, value)
	}
	return err
}

// complete checks the copy against the position of its original, and makes it durable.
func (c *stateCopy) complete(last *proto.StateSlice) (err error) {
	if err := writeRecord(c.tx, bucketMachine, []byte(keyPosition), last.GetPosition()); err != nil {
		return err
	}
	if err := writeRecord(c.tx, bucketMachine, []byte(keyOutages), last.GetNotedOutages()); err != nil {
		return err
	}
	v := view{tx: c.tx}
	if _, err := v.outagesIn(bucketMachine); err != nil {
		return err
	}
	if c.at, err = v.position(); err != nil {
		return err
	}
	if err := c.at.checkHash(c.hash); err != nil {
		return err
	}
	return c.commit()
}

func (c *stateCopy) commit() error {
	if c.checkRoom != nil {
		if err := c.checkRoom(); err != nil {
			return err
		}
	}
	err := c.tx.Commit()
	c.tx, c.uncommittedBytes = nil, 0
	return err
}

// Discard deletes the copy, unless it has become the state. The next start removes what it can't.
func (c *stateCopy) Discard() {
	if c.db == nil {
		return
	}
	if c.tx != nil {
		_ = c.tx.Rollback()
	}
	_ = c.db.Close()
	_ = os.Remove(c.path)
	c.db = nil
}
