package swarm

import (
	"bytes"
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"hash"
	"math"
	"math/big"
	"math/bits"
	"slices"
	"sync"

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
	return s2.Encode(nil, s.encode())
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

// resume returns a hash that goes on from the state.
func (s hashState) resume() hash.Hash {
	running := sha256.New()
	_ = running.(encoding.BinaryUnmarshaler).UnmarshalBinary(s.encode()) // Go 1.26 writes this layout, so every later Go reads it.
	return running
}

// sum returns the checksum of the hashed bytes and some more.
func (s hashState) sum(more []byte) checksum {
	running := s.resume()
	running.Write(more)
	return checksum(running.Sum(nil))
}

// after returns the state after further blocks. It uses Go's fast code, unless that saves its state in an unknown layout.
func (s hashState) after(blocks []byte) hashState {
	running := s.resume()
	running.Write(blocks)
	saved, _ := running.(encoding.BinaryMarshaler).MarshalBinary() // A failure leaves nothing that decodes.
	if next, isKnown := decodeState(saved, s.hashed+len(blocks)); isKnown {
		return next
	}
	return s.compress(blocks)
}

// roundConstants has the first 32 bits of the fractions of the cube roots of the first primes.
var roundConstants = sync.OnceValue(func() (constants []uint32) {
	for number := int64(2); len(constants) < 64; number++ {
		if big.NewInt(number).ProbablyPrime(0) {
			_, fraction := math.Modf(math.Cbrt(float64(number)))
			constants = append(constants, uint32(fraction*(1<<32)))
		}
	}
	return constants
})

// compress applies the compression function of SHA-256 to each block. The letters are those of its standard.
func (s hashState) compress(blocks []byte) hashState {
	rotate := func(word uint32, right int) uint32 { return bits.RotateLeft32(word, -right) }
	for block := range slices.Chunk(blocks, sha256.BlockSize) {
		var w [64]uint32
		v := s.words
		for t, k := range roundConstants() {
			if t < 16 {
				w[t] = binary.BigEndian.Uint32(block[4*t:])
			} else {
				sigma0 := rotate(w[t-15], 7) ^ rotate(w[t-15], 18) ^ w[t-15]>>3
				sigma1 := rotate(w[t-2], 17) ^ rotate(w[t-2], 19) ^ w[t-2]>>10
				w[t] = sigma1 + w[t-7] + sigma0 + w[t-16]
			}
			a, b, c, d, e, f, g, h := v[0], v[1], v[2], v[3], v[4], v[5], v[6], v[7]
			t1 := h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + (e&f ^ g&^e) + k + w[t]
			t2 := (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + (a&b ^ a&c ^ b&c)
			v = [8]uint32{t1 + t2, a, b, c, d + t1, e, f, g}
		}
		for i, word := range v {
			s.words[i] += word
		}
	}
	s.hashed += len(blocks)
	return s
}
