package headers

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// ByteRanges formats several spans of a blob as multipart/byteranges (RFC 9110 section 14.6): one part per span, in the
// order requested, unmerged, as containers/image expects.
type ByteRanges struct {
	boundary string
	// partType is the type of each part, size the size of the whole blob.
	partType string
	size     uint64
}

// maxBoundaryBytes is the longest boundary (RFC 2046 section 5.1.1).
const maxBoundaryBytes = 70

// NewByteRanges returns the format for a blob. The boundary is taken from its digest: no known content contains its own
// digest, and all nodes send the same bytes.
func NewByteRanges(digest, partType string, size uint64) ByteRanges {
	_, encoded, _ := reference.SplitDigest(digest)
	return ByteRanges{boundary: encoded[:min(len(encoded), maxBoundaryBytes)], partType: partType, size: size}
}

// ContentType is the type of the whole response.
func (b ByteRanges) ContentType() string { return "multipart/byteranges; boundary=" + b.boundary }

// Head returns what precedes the bytes of a span. Even the first begins with an empty line, which is an empty preamble.
func (b ByteRanges) Head(s Span) string {
	return "\r\n--" + b.boundary + "\r\nContent-Type: " + b.partType + "\r\nContent-Range: " + s.ContentRange(b.size) + "\r\n\r\n"
}

// Tail returns what follows the last span.
func (b ByteRanges) Tail() string { return "\r\n--" + b.boundary + "--\r\n" }

// Length returns the length of the response. It stores nothing per part, since a header may ask for MaxRanges.
func (b ByteRanges) Length(spans []Span) uint64 {
	total := uint64(len(b.Tail()))
	for _, s := range spans {
		total += uint64(len(b.Head(s))) + s.Length
	}
	return total
}

// Overlap reports whether two spans share a byte, as spans that exceed the blob's size in total must. Such a request
// would get more than the whole blob; a server may ignore it (RFC 9110 section 14.2).
func Overlap(spans []Span) bool {
	sorted := slices.Clone(spans)
	slices.SortFunc(sorted, func(a, b Span) int { return cmp.Compare(a.Offset, b.Offset) })
	for i := 1; i < len(sorted); i++ {
		if sorted[i-1].Offset+sorted[i-1].Length > sorted[i].Offset {
			return true
		}
	}
	return false
}

// ContentRange formats the Content-Range of a part, or of a 206 with a single span.
func (s Span) ContentRange(size uint64) string {
	return fmt.Sprintf("bytes %d-%d/%d", s.Offset, s.Offset+s.Length-1, size)
}
