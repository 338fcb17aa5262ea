package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// bbolt verifies its root page and nothing else, so a flipped bit in a value goes unnoticed. Each value is therefore
// sealed: followed by a CRC32C that also covers its bucket and key, which finds misplaced values as well.

const sealBytes = 4

// Seal returns value followed by its checksum, in new memory, since bbolt keeps it until the transaction ends.
func Seal(b Bucket, key, value []byte) []byte {
	sealed := make([]byte, 0, len(value)+sealBytes)
	sealed = append(sealed, value...)
	return binary.BigEndian.AppendUint32(sealed, checksum(b, key, value))
}

// Unseal returns the value in sealed. Error: ErrCorrupt.
func Unseal(b Bucket, key, sealed []byte) ([]byte, error) {
	if len(sealed) < sealBytes {
		return nil, fmt.Errorf("%w: bucket %q, key %q: value of %d bytes has no checksum", ErrDamaged, b, key, len(sealed))
	}
	value := sealed[:len(sealed)-sealBytes]
	if checksum(b, key, value) != binary.BigEndian.Uint32(sealed[len(value):]) {
		return nil, fmt.Errorf("%w: bucket %q, key %q: checksum does not match", ErrDamaged, b, key)
	}
	return value, nil
}

func checksum(b Bucket, key, value []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Update(prefixChecksum(table, b, key), table, key)
	return crc32.Update(sum, table, value)
}

// prefixChecksum returns the checksum of recordPrefix. It does not use package crc32, whose arguments are allocated on
// the heap, because it runs for every record that is read.
func prefixChecksum(table *crc32.Table, b Bucket, key []byte) uint32 {
	sum := ^uint32(0)
	for _, x := range recordPrefix(b, key) {
		sum = table[byte(sum)^x] ^ sum>>8
	}
	return ^sum
}

// recordPrefix has the lengths that make the concatenation of bucket, key and value unambiguous.
func recordPrefix(b Bucket, key []byte) []byte {
	prefix := append(make([]byte, 0, 64), byte(len(b)))
	prefix = append(prefix, b...)
	return binary.BigEndian.AppendUint32(prefix, uint32(len(key)))
}

// HashBytes is the length of an encoded state hash.
const HashBytes = 16

// Hash is a hash of the whole state that is updated in constant time with each change: the sum, in two lanes of 64
// bits, of one hash per record. The order of changes does not matter. It finds accidents but not attacks, since such a
// sum can be forged.
type Hash [2]uint64

// add adds a record.
func (h *Hash) add(b Bucket, key, value []byte) {
	high, low := RecordHash(b, key, value)
	h[0] += high
	h[1] += low
}

// remove removes a record.
func (h *Hash) remove(b Bucket, key, value []byte) {
	high, low := RecordHash(b, key, value)
	h[0] -= high
	h[1] -= low
}

// merge adds and removes the records of another hash.
func (h *Hash) merge(difference Hash) {
	h[0] += difference[0]
	h[1] += difference[1]
}

// Bytes returns the encoded hash.
func (h Hash) Bytes() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, h[0]), h[1])
}

func decodeHash(encoded []byte) Hash {
	return Hash{binary.BigEndian.Uint64(encoded), binary.BigEndian.Uint64(encoded[8:])}
}

// RecordHash returns what one record adds to the two lanes of a Hash.
func RecordHash(b Bucket, key, value []byte) (high, low uint64) {
	hash := sha256.New()
	hash.Write(recordPrefix(b, key))
	hash.Write(key)
	hash.Write(value)
	var sum [sha256.Size]byte
	hash.Sum(sum[:0])
	return binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])
}

// Position is the last log entry that a state covers, with the hashes for comparing it to other nodes.
type Position struct {
	LogIndex, Term uint64
	Hash           Hash
	// The newest checkpoint and the state's hash there.
	CheckpointIndex uint64
	CheckpointHash  Hash
}

const positionBytes = 8 + 8 + HashBytes + 8 + HashBytes

func (p Position) encode() []byte {
	out := make([]byte, 0, positionBytes)
	out = binary.BigEndian.AppendUint64(out, p.LogIndex)
	out = binary.BigEndian.AppendUint64(out, p.Term)
	out = append(out, p.Hash.Bytes()...)
	out = binary.BigEndian.AppendUint64(out, p.CheckpointIndex)
	return append(out, p.CheckpointHash.Bytes()...)
}

func (p Position) sealed() []byte { return Seal(LocalBucket, []byte(keyPosition), p.encode()) }

// checkHash compares the state hash with that of all records, which alone shows missing ones. Error: ErrCorrupt.
func (p Position) checkHash(ofRecords Hash) error {
	if ofRecords != p.Hash {
		return fmt.Errorf("%w: records have the hash %x, but the state's is %x", ErrCorrupt, ofRecords.Bytes(), p.Hash.Bytes())
	}
	return nil
}

func decodePosition(encoded []byte) (Position, error) {
	if len(encoded) != positionBytes {
		return Position{}, fmt.Errorf("%w: position has %d bytes", ErrCorrupt, len(encoded))
	}
	return Position{
		LogIndex:        binary.BigEndian.Uint64(encoded),
		Term:            binary.BigEndian.Uint64(encoded[8:]),
		Hash:            decodeHash(encoded[16:]),
		CheckpointIndex: binary.BigEndian.Uint64(encoded[32:]),
		CheckpointHash:  decodeHash(encoded[40:]),
	}, nil
}
