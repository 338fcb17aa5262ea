package state

import (
	"fmt"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/metadata/internal/packed"
)

// From packedLevel on, a bucket may store its records packed. That shows only in this file: checksums, the state hash and all that
// is above view know the records as they were written. So nodes may differ in which buckets are packed.
const (
	packedLevel = 4
	// packedSequence marks such a bucket. bbolt keeps a number with each bucket, for which the state has no other use.
	packedSequence = 1
)

func isPacked(in *bolt.Bucket) bool { return in.Sequence() == packedSequence }

// packIfEmpty makes a bucket a packed one, unless it has records. Those wait for a compaction.
func packIfEmpty(tx *bolt.Tx, b Bucket) error {
	hasRecords, err := View{tx: tx}.HasPrefix(b, nil)
	if err != nil || hasRecords {
		return err
	}
	return tx.Bucket([]byte(b)).SetSequence(packedSequence)
}

// packKey returns a key as the bucket stores it.
func packKey(in *bolt.Bucket, key []byte) []byte {
	if isPacked(in) {
		return packed.Key(key)
	}
	return key
}

// packValue returns a sealed value as the bucket stores it.
func packValue(in *bolt.Bucket, sealed []byte) []byte {
	if isPacked(in) {
		return packed.Value(sealed)
	}
	return sealed
}

// unpackKey undoes packKey. Error: ErrCorrupt.
func unpackKey(u *packed.Unpacker, in *bolt.Bucket, stored []byte) ([]byte, error) {
	if !isPacked(in) {
		return stored, nil
	}
	key, err := u.Key(stored)
	if err != nil {
		return nil, fmt.Errorf("%w: a key: %w", ErrDamaged, err)
	}
	return key, nil
}

// unpackValue undoes packValue. Nil stays nil. Error: ErrCorrupt.
func unpackValue(u *packed.Unpacker, in *bolt.Bucket, stored []byte) ([]byte, error) {
	if stored == nil || !isPacked(in) {
		return stored, nil
	}
	sealed, err := u.Value(stored)
	if err != nil {
		return nil, fmt.Errorf("%w: a value: %w", ErrDamaged, err)
	}
	return sealed, nil
}
