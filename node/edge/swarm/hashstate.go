package swarm

import (
	"bytes"
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"hash"

	"github.com/klauspost/compress/s2"
)

// An encoded state has stateMagic, the eight words, a block of zeros, and the number of hashed bytes. Numbers are big-endian.
const (
	stateMagic = "sha\x03"
	stateBytes = len(stateMagic) + sha256.Size + sha256.BlockSize + 8
)

// hashState is the state of SHA-256 after whole blocks.
type hashState struct {
	words  [8]uint32
	hashed int
}

var initialState = hashState{words: [8]uint32{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}}

func (s hashState) encode() []byte {
	encoded := make([]byte, stateBytes)
	copy(encoded, stateMagic)
	for i, word := range s.words {
		binary.BigEndian.PutUint32(encoded[len(stateMagic)+4*i:], word)
	}
	binary.BigEndian.PutUint64(encoded[stateBytes-8:], uint64(s.hashed))
	return encoded
}

// decodeState accepts only what encode returns for a state after so many bytes.
func decodeState(encoded []byte, hashed int) (hashState, bool) {
	s := hashState{hashed: hashed}
	if len(encoded) != stateBytes {
		return s, false
	}
	for i := range s.words {
		s.words[i] = binary.BigEndian.Uint32(encoded[len(stateMagic)+4*i:])
	}
	return s, bytes.Equal(encoded, s.encode())
}

// pack returns what a stream has for the state. That is nothing for the initial one.
func (s hashState) pack() []byte {
	if s.hashed == 0 {
		return nil
	}
	return compress(s.encode())
}

func compress(encoded []byte) []byte {
	return s2.Encode(nil, encoded) //nolint:staticcheck // S2 is part of the protocol between edges.
}

// unpackState reads what a sender claims to be the state after so many bytes, and reports whether it is well-formed.
func unpackState(packed []byte, hashed int) (hashState, bool) {
	if hashed == 0 {
		return initialState, len(packed) == 0
	}
	if size, err := s2.DecodedLen(packed); err != nil || size != stateBytes {
		return hashState{}, false
	}
	encoded, err := s2.Decode(nil, packed)
	if err != nil {
		return hashState{}, false
	}
	return decodeState(encoded, hashed)
}

// sum returns the checksum of the hashed bytes and some more.
func (s hashState) sum(more []byte) checksum {
	running := sha256.New()
	_ = running.(encoding.BinaryUnmarshaler).UnmarshalBinary(s.encode()) // Go 1.26 writes this layout, so every later Go reads it.
	running.Write(more)
	return checksum(running.Sum(nil))
}

// stateOf returns the state of a hash after so many bytes, and reports whether this Go saves it in the known layout.
func stateOf(running hash.Hash, hashed int) (hashState, bool) {
	saved, _ := running.(encoding.BinaryMarshaler).MarshalBinary() // A failure leaves nothing that decodes.
	return decodeState(saved, hashed)
}

// canSendParts is false in a program whose Go saves hashes in another layout. It then sends whole frames, which every edge takes.
var _, canSendParts = stateOf(sha256.New(), 0)
