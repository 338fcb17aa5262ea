package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	bolt "go.etcd.io/bbolt"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/packed"
)

// View reads one consistent state and verifies the checksum of every value. Slices are valid until the transaction
// ends, decoded messages forever.
type View struct {
	// tx must not be written while pending is set, since it is not committed then: see Tx.WriteThrough.
	tx *bolt.Tx
	// schema tells the buckets of later levels, which read as empty, from lost ones. Writers have none.
	schema *Schema
	// pending hide the transaction's records with the same keys.
	pending *pending
	// finders has a cursor for each bucket that Value has looked into, if it is not nil: a new one allocates its path.
	finders map[Bucket]*bolt.Cursor
	// size counts the records that are read from the database, if it is not nil.
	size *liveSize
}

// viewDatabase runs read in a read transaction, with the records that are pending; nil for none.
func viewDatabase(db *bolt.DB, schema *Schema, p *pending, read func(View) error) error {
	return Guard(func() error {
		return db.View(func(tx *bolt.Tx) error {
			v := p.over(tx)
			v.schema = schema
			return read(v)
		})
	})
}

// bucket returns nil and no error for a bucket that begins at a later level than the state's.
func (v View) bucket(b Bucket) (*bolt.Bucket, error) {
	if in := v.tx.Bucket([]byte(b)); in != nil {
		return in, nil
	}
	if v.schema != nil && b != LocalBucket {
		level, err := v.Level()
		if err != nil || !slices.Contains(v.schema.Buckets(level), b) {
			return nil, err
		}
	}
	return nil, fmt.Errorf("%w: bucket %q is missing", ErrCorrupt, b)
}

// Guard turns a panic into ErrCorrupt. bbolt panics on pages that make no sense, and reading a mapped page that the
// file has lost or the disk can't deliver is a memory fault. Neither may be swallowed by a handler that recovers
// from panics. See IsSuspect.
func Guard(run func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v\n%s", ErrCorrupt, cause, debug.Stack())
		}
	}()
	return run()
}

// Value returns the bytes stored under key.
func (v View) Value(b Bucket, key []byte) (value []byte, found bool, err error) {
	var sealed []byte
	records := v.pending.of(b)
	if at, isPending := findPending(records, key); isPending {
		sealed = records[at].sealed
	} else {
		sealed, err = v.stored(b, key)
	}
	if sealed == nil {
		return nil, false, err
	}
	value, err = Unseal(b, key, sealed)
	return value, err == nil, err
}

// stored returns the sealed value that the database has under key, or nil.
func (v View) stored(b Bucket, key []byte) ([]byte, error) {
	if v.finders == nil {
		in, err := v.bucket(b)
		if in == nil {
			return nil, err
		}
		return unpackValue(new(packed.Unpacker), in, in.Get(packKey(in, key)))
	}
	finder := v.finders[b]
	if finder == nil {
		in, err := v.bucket(b)
		if in == nil {
			return nil, err
		}
		finder = in.Cursor()
		v.finders[b] = finder
	}
	in := finder.Bucket()
	wanted := packKey(in, key)
	found, value := finder.Seek(wanted)
	if !bytes.Equal(found, wanted) {
		return nil, nil
	}
	v.size.count(in, found, value)
	return unpackValue(new(packed.Unpacker), in, value)
}

// Has reports whether there is a record under key.
func (v View) Has(b Bucket, key []byte) (bool, error) {
	_, found, err := v.Value(b, key)
	return found, err
}

// Record decodes the message stored under key. If there is none, it leaves into as it is.
func (v View) Record(b Bucket, key []byte, into pb.Message) (found bool, err error) {
	value, found, err := v.Value(b, key)
	if err != nil || !found {
		return false, err
	}
	return true, Decode(b, key, value, into)
}

// MustRecord is Record for a record that must exist, since another one refers to it.
func (v View) MustRecord(b Bucket, key []byte, into pb.Message) error {
	found, err := v.Record(b, key, into)
	if err == nil && !found {
		err = fmt.Errorf("%w: bucket %q, key %q: record is named by another and missing", ErrCorrupt, b, key)
	}
	return err
}

// Decode unmarshals the value of a record. Error: ErrCorrupt.
func Decode(b Bucket, key, value []byte, into pb.Message) error {
	if err := pb.Unmarshal(value, into); err != nil {
		return fmt.Errorf("%w: bucket %q, key %q: %w", ErrCorrupt, b, key, err)
	}
	return nil
}

// Number returns a counter, which is 0 if it was never set.
func (v View) Number(b Bucket, key string) (uint64, error) {
	value, found, err := v.Value(b, []byte(key))
	if err != nil || !found {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: bucket %q, key %q: number of %d bytes", ErrCorrupt, b, key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}

// Position returns which log entries this state covers.
func (v View) Position() (Position, error) {
	value, found, err := v.Value(LocalBucket, []byte(keyPosition))
	if err != nil || !found {
		return Position{}, err
	}
	return decodePosition(value)
}

// Span is a range of keys: those with a prefix whose rest comes after another one.
type Span struct {
	Prefix []byte
	// After is the rest of the last key to leave out; nil for none.
	After []byte
}

// ErrStop ends a scan early.
var ErrStop = errors.New("stop")

// Scan calls visit for each record of the span in the order of keys, with the part of the key after the prefix. visit
// must not change the bucket. It can return ErrStop to end the scan without an error.
func (v View) Scan(b Bucket, s Span, visit func(rest, value []byte) error) error {
	start := s.Prefix
	if s.After != nil {
		start = append(bytes.Clone(s.Prefix), s.After...)
		start = append(start, 0) // the next possible key
	}
	records := v.pending.of(b)
	at, _ := findPending(records, start)
	in, err := v.bucket(b)
	if in == nil {
		return err
	}
	c := cursor{stored: in.Cursor(), pending: records, at: at, step: 1, size: v.size}
	c.moveTo(c.stored.Seek(packKey(in, start)))
	return v.visitAll(&c, b, s.Prefix, visit)
}

// ScanBack is Scan from the last key to the first, of those with the prefix that come before end.
func (v View) ScanBack(b Bucket, prefix, end []byte, visit func(rest, value []byte) error) error {
	records := v.pending.of(b)
	at, _ := findPending(records, end)
	in, err := v.bucket(b)
	if in == nil {
		return err
	}
	c := cursor{stored: in.Cursor(), pending: records, at: at - 1, step: -1}
	if v.tx.Writable() {
		c.first, _ = c.stored.First()
	}
	if c.storedKey, _ = c.stored.Seek(packKey(in, end)); c.storedKey == nil {
		c.moveTo(c.stored.Last())
	} else {
		c.advance()
	}
	return v.visitAll(&c, b, prefix, visit)
}

// cursor goes through the stored and the pending records of a bucket at once.
type cursor struct {
	// key and sealed are the next of stored; key is nil at its end.
	stored      *bolt.Cursor
	key, sealed []byte
	// storedKey is key as the bucket has it. first is the bucket's first such key, if the cursor goes backwards in a write transaction.
	storedKey, first []byte
	// at is the next of pending.
	pending []*pendingRecord
	at      int
	// step is 1 for forwards, and -1 for backwards.
	step     int
	unpacker packed.Unpacker
	size     *liveSize
	// err is set at a stored record that can't be unpacked.
	err error
}

// moveTo makes a stored record the next one.
func (c *cursor) moveTo(key, value []byte) {
	in := c.stored.Bucket()
	c.storedKey = key
	c.size.count(in, key, value)
	if c.key, c.err = unpackKey(&c.unpacker, in, key); c.err == nil {
		c.sealed, c.err = unpackValue(&c.unpacker, in, value)
	}
}

// advance moves on among the stored records.
func (c *cursor) advance() {
	if c.step > 0 {
		c.moveTo(c.stored.Next())
		return
	}
	// Deletions leave empty pages until the commit, and Prev reports each as the end. Where pages begin differs between nodes.
	hasEarlier := c.first != nil && !bytes.Equal(c.storedKey, c.first)
	key, value := c.stored.Prev()
	for key == nil && hasEarlier {
		key, value = c.stored.Prev()
	}
	c.moveTo(key, value)
}

// next returns the next record, or a nil key at the end and after an error.
func (c *cursor) next() (key, sealed []byte) {
	if c.err != nil {
		return nil, nil
	}
	key, sealed = c.key, c.sealed
	if c.at >= 0 && c.at < len(c.pending) {
		if r := c.pending[c.at]; key == nil || bytes.Compare(r.key, key) != c.step {
			key, sealed = r.key, r.sealed
			c.at += c.step
		}
	}
	if c.key != nil && bytes.Equal(key, c.key) {
		c.advance()
	}
	return key, sealed
}

// visitAll calls a scan's function for as long as keys have the prefix.
func (v View) visitAll(c *cursor, b Bucket, prefix []byte, visit func(rest, value []byte) error) error {
	if v.pending != nil && v.tx.Writable() {
		v.pending.scans++
		defer func() { v.pending.scans-- }()
	}
	for key, sealed := c.next(); key != nil && bytes.HasPrefix(key, prefix); key, sealed = c.next() {
		if sealed == nil {
			continue // deleted, or the empty bucket that createBucket puts into each bucket
		}
		value, err := Unseal(b, key, sealed)
		if err != nil {
			return err
		}
		if err := visit(key[len(prefix):], value); err != nil {
			if errors.Is(err, ErrStop) {
				return nil
			}
			return err
		}
	}
	return c.err
}

// Suffixes returns what follows the prefix in at most limit keys of the span, and whether there are more. The strings
// are copies.
func (v View) Suffixes(b Bucket, s Span, limit int) (rests []string, more bool, err error) {
	err = v.Scan(b, s, func(rest, _ []byte) error {
		if len(rests) == limit {
			more = true
			return ErrStop
		}
		rests = append(rests, string(rest))
		return nil
	})
	return rests, more, err
}

// HasPrefix reports whether any key begins with prefix.
func (v View) HasPrefix(b Bucket, prefix []byte) (found bool, err error) {
	err = v.Scan(b, Span{Prefix: prefix}, func(_, _ []byte) error {
		found = true
		return ErrStop
	})
	return found, err
}
