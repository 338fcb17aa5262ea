package layout

import (
	"bytes"
	"testing"
)

func TestRelativesFindEachOthersBytes(t *testing.T) {
	wraps := NewExtentID()
	copy(wraps[OriginBytes:], []byte{0xff, 0xff, 0xff, 0xf0})
	for _, first := range [][]byte{NewExtentID(), wraps} {
		same, later := ReplacementID(first, 0), ReplacementID(ReplacementID(first, 100), 20)
		if bytes.Equal(first, same) || !SameOrigin(first, later) || SameOrigin(first, NewExtentID()) {
			t.Errorf("the ids are %x, %x and %x", first, same, later)
		}
		if in, back := OffsetIn(same, later, 5), OffsetIn(later, first, 125); in != 125 || back != 5 {
			t.Errorf("byte 5 of the later extent is at %d of the first, and comes back as %d", in, back)
		}
		if before := OffsetIn(later, first, 119); before < 1<<31 {
			t.Errorf("a byte before the later extent is at its offset %d", before)
		}
	}
}
