// Package packed stores the keys and values of the state in fewer bytes. Digests become binary, and long values are compressed.
// Databases have these forms, so whatever this package has once packed must unpack for good.
package packed

import (
	"bytes"
	"encoding/hex"
	"errors"
)

// ErrMalformed means that bytes were not made by this package.
var ErrMalformed = errors.New("packed bytes are malformed")

// In the packed form, each digestPrefix is followed by a digest in binary, and by one of the three marks.
const (
	digestPrefix = "sha256:"
	digestBytes  = 32
	digestDigits = 2 * digestBytes
)

// Text that is no whole digest, such as the beginning of one that somebody searches for, must still sort among the digests. So it
// is stored as it is, behind the digest that is next to it in order.
const (
	markBefore = iota // The text sorts just before the digest.
	markExact         // The text was the digest, and the rest is packed in the same way.
	markAfter         // The text sorts just after all that begins with the digest.
)

// Key packs any bytes, and keeps their order: if a sorts before b, Key(a) sorts before Key(b). It does not keep prefixes. The result
// may be text itself.
func Key(text []byte) []byte {
	before, rest, found := bytes.Cut(text, []byte(digestPrefix))
	if !found {
		return text
	}
	out := make([]byte, 0, len(text))
	for found {
		digits, mark := nearestDigest(rest)
		out = append(out, before...)
		out = append(out, digestPrefix...)
		out, _ = hex.AppendDecode(out, digits) // They are all valid.
		out = append(out, mark)
		if mark != markExact {
			return append(out, rest...)
		}
		before, rest, found = bytes.Cut(rest[digestDigits:], []byte(digestPrefix))
	}
	return append(out, before...)
}

// isDigit has the digits of digests, which are in lower case.
var isDigit = func() (table [256]bool) {
	for _, digit := range "0123456789abcdef" {
		table[digit] = true
	}
	return table
}()

// nearestDigest returns the digits with which text begins, or else those of its neighbour in order.
func nearestDigest(text []byte) (digits []byte, mark byte) {
	valid := 0
	for valid < min(len(text), digestDigits) && isDigit[text[valid]] {
		valid++
	}
	switch {
	case valid == digestDigits:
		return text[:valid], markExact
	case valid == len(text) || text[valid] < '0':
		return completed(text[:valid], '0', '0'), markBefore
	case text[valid] < 'a':
		return completed(text[:valid], 'a', '0'), markBefore
	default:
		return completed(text[:valid], 'f', 'f'), markAfter
	}
}

// completed returns the digits of a digest: those given, then next, and filler for the rest.
func completed(begin []byte, next, filler byte) []byte {
	digits := bytes.Repeat([]byte{filler}, digestDigits)
	copy(digits, begin)
	digits[len(begin)] = next
	return digits
}

// Key unpacks a key. The result may be stored itself.
func (u *Unpacker) Key(stored []byte) ([]byte, error) {
	before, rest, found := bytes.Cut(stored, []byte(digestPrefix))
	if !found {
		return stored, nil
	}
	out := u.allocate(len(stored) + len(rest))
	for found {
		if len(rest) <= digestBytes {
			return nil, ErrMalformed
		}
		digest, mark, after := rest[:digestBytes], rest[digestBytes], rest[digestBytes+1:]
		out = append(out, before...)
		out = append(out, digestPrefix...)
		if mark != markExact {
			out = append(out, after...)
			if !bytes.Equal(Key(out), stored) { // No checksum covers the neighbour, and a wrong one would hide the key.
				return nil, ErrMalformed
			}
			return out, nil
		}
		out = hex.AppendEncode(out, digest)
		before, rest, found = bytes.Cut(after, []byte(digestPrefix))
	}
	return append(out, before...), nil
}

// maxBlockBytes bounds what an Unpacker allocates in advance.
const maxBlockBytes = 32 << 10

// Unpacker unpacks the records of a scan into growing blocks, instead of allocating for each. It never reuses memory.
type Unpacker struct {
	free []byte
	used int
}

// allocate returns an empty slice with that capacity.
func (u *Unpacker) allocate(size int) []byte {
	if len(u.free) < size {
		u.free = make([]byte, max(size, min(u.used, maxBlockBytes)))
	}
	out := u.free[:0:size]
	u.free = u.free[size:]
	u.used += size
	return out
}
