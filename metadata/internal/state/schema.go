package state

import (
	"encoding/binary"
	"fmt"
	"slices"

	bolt "go.etcd.io/bbolt"
)

// Bucket names a set of records that are sorted by their keys.
type Bucket string

// LocalBucket has what a node knows about its own state. It differs between nodes, and is not part of the state hash.
const LocalBucket Bucket = "machine"

// Keys in LocalBucket.
const (
	keyFormat   = "format"
	keyPosition = "position"
	// KeyOutages has the outages that the node has noted by itself. Copies take them along.
	KeyOutages = "outages"
)

const (
	// OldestLevel is the level of a new database.
	OldestLevel = 1
	// formatBefore is the number that the state's format had reached before there were levels. The format is this plus
	// the level, so that even the first release, which has no levels, refuses states of newer ones. It covers buckets,
	// keys and checksums, and everything that a program must know to open the database and its log.
	formatBefore = 6
)

// Schema is all that this package knows about the records.
type Schema struct {
	// NewestLevel is the highest level that the program can open.
	NewestLevel uint32
	// Buckets returns the buckets of a level, sorted and without LocalBucket.
	Buckets func(level uint32) []Bucket
	// Appended are the buckets whose new keys come last.
	Appended []Bucket
}

// Level returns the state's level.
func (v View) Level() (uint32, error) {
	format, err := v.Number(LocalBucket, keyFormat)
	switch {
	case err != nil:
		return 0, err
	case format == 0:
		return 0, fmt.Errorf("%w: the format is missing", ErrCorrupt)
	case format < formatBefore+OldestLevel:
		return 0, fmt.Errorf("state has format %d, which is older than the first release's format %d", format, formatBefore+OldestLevel)
	}
	return uint32(format - formatBefore), nil
}

// checkKnown refuses the level of a newer release.
func (s Schema) checkKnown(level uint32) error {
	if level > s.NewestLevel {
		return fmt.Errorf("%w: it has level %d, and this atoll knows levels %d to %d: use the release that the other nodes run",
			ErrLevelUnknown, level, OldestLevel, s.NewestLevel)
	}
	return nil
}

// beginLevel creates the level's buckets and sets its format, which older programs refuse.
func (s Schema) beginLevel(tx *bolt.Tx, level uint32) error {
	for _, b := range s.Buckets(level) {
		if tx.Bucket([]byte(b)) == nil {
			if err := createBucket(tx, b); err != nil {
				return fmt.Errorf("create bucket %q: %w", b, err)
			}
		}
		if level >= packedLevel {
			if err := packIfEmpty(tx, b); err != nil {
				return fmt.Errorf("pack bucket %q: %w", b, err)
			}
		}
	}
	format := binary.BigEndian.AppendUint64(nil, formatBefore+uint64(level))
	return tx.Bucket([]byte(LocalBucket)).Put([]byte(keyFormat), Seal(LocalBucket, []byte(keyFormat), format))
}

// createBucket creates a bucket with an empty bucket inside. bbolt stores small buckets inside their parent's page
// unless they contain buckets (Bucket.inlineable), and copies such a bucket to the heap to read it (Bucket.openBucket).
// If the page is damaged, it then reads, and returns, memory beyond that copy, which can end the process without a
// message. Beyond a page of the file there is only the rest of the map.
func createBucket(tx *bolt.Tx, b Bucket) error {
	created, err := tx.CreateBucket([]byte(b))
	if err != nil {
		return err
	}
	_, err = created.CreateBucket([]byte{0})
	return err
}

// writeRecord puts a sealed value into the database, or deletes the key if that is nil.
func (s Schema) writeRecord(tx *bolt.Tx, b Bucket, key, sealed []byte) (err error) {
	in := tx.Bucket([]byte(b))
	if sealed == nil {
		err = in.Delete(packKey(in, key))
	} else {
		if slices.Contains(s.Appended, b) {
			in.FillPercent = 1 // Keys only grow here, so a split page would stay half empty.
		}
		err = in.Put(packKey(in, key), packValue(in, sealed))
	}
	if err != nil {
		return fmt.Errorf("write %q, key %q: %w", b, key, err)
	}
	return nil
}
