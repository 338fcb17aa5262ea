package state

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

// Copy is a new database that is built from the slices of a walk. It has live records only. Its file counts for nothing until
// it is renamed, and the next start removes it.
type Copy struct {
	path    string
	db      *bolt.DB // nil once it is discarded or has become the state
	schema  Schema
	options CopyOptions
	// censored has what the last version of each censored record changes about the hash.
	censored map[recordName]Hash

	// tx is open while there are uncommittedBytes.
	tx               *bolt.Tx
	uncommittedBytes int

	level   uint32
	buckets []Bucket
	// hash is that of the records as they read back from the copy.
	hash Hash
	size liveSize
	// at is set by each slice that completes the copy.
	at Position
}

// CopyOptions say how a copy is made. Each may be nil.
type CopyOptions struct {
	// CheckRoom is called before each commit, and the copy gives up with its error.
	CheckRoom func() error
	// Censor returns the function that edits a record, or nil for a record that is copied as it is.
	Censor func(b Bucket, key []byte) EditFunc
}

// newCopy begins a copy beside the state. The caller must discard it.
func (d *DB) newCopy(options CopyOptions) (*Copy, error) {
	file, err := os.CreateTemp(d.cfg.Dir, incomingFile)
	if err != nil {
		return nil, err
	}
	c := &Copy{path: file.Name(), schema: d.cfg.Schema, options: options, censored: map[recordName]Hash{}}
	if err = errors.Join(file.Close(), initDatabase(c.path, c.schema)); err == nil {
		c.db, err = openDatabase(c.path, c.schema)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(c.path))
	}
	return c, nil
}

// add writes a slice. After one with a position, the copy is verified and durable. After an error it can only be discarded.
func (c *Copy) add(slice *proto.StateSlice) error {
	return Guard(func() (err error) {
		if c.tx == nil {
			if c.tx, err = c.db.Begin(true); err != nil {
				return err
			}
		}
		if err := c.setLevel(slice.GetLevel()); err != nil {
			return err
		}
		if err := c.censorSlice(slice); err != nil {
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

func (c *Copy) setLevel(level uint32) error {
	if err := c.schema.checkKnown(level); err != nil {
		return err
	}
	switch {
	case level < max(c.level, OldestLevel):
		return fmt.Errorf("%w: its level falls to %d", ErrCorrupt, level)
	case level == c.level:
		return nil
	}
	c.level = level
	c.buckets = c.schema.Buckets(level)
	return c.schema.beginLevel(c.tx, level)
}

func (c *Copy) addRecords(slice *proto.StateSlice) error {
	v := View{tx: c.tx, finders: map[Bucket]*bolt.Cursor{}}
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
func (c *Copy) addRecord(v View, record *proto.StateRecord, mayExist bool) error {
	b, key := Bucket(record.GetBucket()), record.GetKey()
	if _, known := slices.BinarySearch(c.buckets, b); !known {
		return fmt.Errorf("%w: level %d has no bucket %q", ErrCorrupt, c.level, b)
	}
	if mayExist {
		old, found, err := v.Value(b, key)
		if err != nil {
			return err
		}
		if found {
			c.hash.remove(b, key, old)
		}
	}
	c.tx.Bucket([]byte(b)).FillPercent = copyFill
	if err := c.schema.writeRecord(c.tx, b, key, record.GetSealed()); err != nil {
		return err
	}
	c.uncommittedBytes += len(key) + len(record.GetSealed())
	value, found, err := v.Value(b, key)
	if found {
		c.hash.add(b, key, value)
	}
	return err
}

// complete checks the copy against the position of its original, and makes it durable.
func (c *Copy) complete(last *proto.StateSlice) (err error) {
	if err := c.schema.writeRecord(c.tx, LocalBucket, []byte(keyPosition), last.GetPosition()); err != nil {
		return err
	}
	if err := c.schema.writeRecord(c.tx, LocalBucket, []byte(KeyOutages), last.GetNotedOutages()); err != nil {
		return err
	}
	v := View{tx: c.tx}
	if _, err := v.Record(LocalBucket, []byte(KeyOutages), &proto.Outages{}); err != nil {
		return err
	}
	if c.at, err = v.Position(); err != nil {
		return err
	}
	if err := c.at.checkHash(c.hash); err != nil {
		return err
	}
	return c.commit()
}

func (c *Copy) commit() error {
	if c.options.CheckRoom != nil {
		if err := c.options.CheckRoom(); err != nil {
			return err
		}
	}
	err := c.tx.Commit()
	c.tx, c.uncommittedBytes = nil, 0
	return err
}

// LogIndex returns the last log index that a complete copy covers.
func (c *Copy) LogIndex() uint64 { return c.at.LogIndex }

// Level returns the level of a complete copy.
func (c *Copy) Level() uint32 { return c.level }

// View reads a complete copy.
func (c *Copy) View(read func(View) error) error { return viewDatabase(c.db, &c.schema, nil, read) }

// Discard deletes the copy, unless it has become the state. The next start removes what it can't.
func (c *Copy) Discard() {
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
