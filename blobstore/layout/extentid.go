package layout

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
)

// An extent's id says where its bytes came from, so that shard files are of use under whatever records a cluster has by then.
//
//	origin    8 bytes  inherited by every extent that replaces it
//	position  4 bytes  raised by a replacement's offset in the extent that it replaces
//	serial    4 bytes
//
// All three are random in an extent that replaces none. So two extents of one origin have the same bytes wherever their positions overlap.
const (
	OriginBytes = 8
	serialAt    = OriginBytes + 4
)

// NewExtentID returns the id of an extent with new bytes.
func NewExtentID() []byte {
	id := make([]byte, ExtentIDBytes)
	_, _ = rand.Read(id) // never fails, by its documentation
	return id
}

// ReplacementID returns the id of an extent that has the bytes of another one, from an offset on.
func ReplacementID(replaced []byte, offset uint64) []byte {
	for {
		id := NewExtentID()
		copy(id, replaced[:OriginBytes])
		binary.BigEndian.PutUint32(id[OriginBytes:], positionOf(replaced)+uint32(offset))
		if !bytes.Equal(id[serialAt:], replaced[serialAt:]) {
			return id
		}
	}
}

func positionOf(id []byte) uint32 { return binary.BigEndian.Uint32(id[OriginBytes:]) }

// SameOrigin reports whether two extents descend from the same one.
func SameOrigin(a, b []byte) bool { return bytes.Equal(a[:OriginBytes], b[:OriginBytes]) }

// OffsetIn returns where the byte at an offset of one extent is in another of the same origin. If that one lacks it, the result is beyond
// its size.
func OffsetIn(other, id []byte, offset uint64) uint64 {
	return uint64(positionOf(id) + uint32(offset) - positionOf(other))
}
