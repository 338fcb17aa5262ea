package headers

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// Span is a range of a blob's bytes.
type Span struct{ Offset, Length uint64 }

// MaxRanges is how many ranges a request may have: the most that containers/image asks for. On a 400 it halves the
// number.
const MaxRanges = 1024

// ParseRange parses a Range header for content of the given size (RFC 9110 section 14.2). No spans means that the unit
// is not bytes and the header is to be ignored. It fails with ErrRangeInvalid if no requested byte exists, and for a
// malformed header, which the RFC leaves open and net/http treats the same.
func ParseRange(header string, size uint64) ([]Span, error) {
	set, found := strings.CutPrefix(header, "bytes=")
	if !found {
		return nil, nil
	}
	var spans []Span
	count := 0
	for part := range strings.SplitSeq(set, ",") {
		part = strings.Trim(part, " \t")
		if part == "" {
			continue // empty list elements are ignored (RFC 9110 section 5.6.1.2)
		}
		if count++; count > MaxRanges {
			return nil, refusal.New(refusal.ErrTooManyRanges, fmt.Sprintf("more than %d ranges", MaxRanges), nil)
		}
		one, exists, ok := parseOneRange(part, size)
		if !ok {
			return nil, refusal.ErrRangeInvalid
		}
		if exists {
			spans = append(spans, one)
		}
	}
	if len(spans) == 0 {
		return nil, refusal.ErrRangeInvalid
	}
	return spans, nil
}

// parseOneRange parses "first-last", "first-" or "-count", clamped to the size. exists reports whether any of it
// exists, ok whether it is well formed.
func parseOneRange(part string, size uint64) (s Span, exists, ok bool) {
	first, last, found := strings.Cut(part, "-")
	if !found {
		return Span{}, false, false
	}
	if first == "" {
		count, ok := ParseBytes(last)
		if !ok {
			return Span{}, false, false
		}
		count = min(count, size)
		return Span{Offset: size - count, Length: count}, count > 0, true
	}
	from, ok := ParseBytes(first)
	if !ok {
		return Span{}, false, false
	}
	if last == "" {
		if from >= size {
			return Span{}, false, true
		}
		return Span{Offset: from, Length: size - from}, true, true
	}
	to, ok := ParseBytes(last)
	if !ok || to < from {
		return Span{}, false, false
	}
	if from >= size {
		return Span{}, false, true
	}
	return Span{Offset: from, Length: min(to, size-1) - from + 1}, true, true
}

// ParseContentRange parses the Content-Range of a chunk: "first-last", as in the OCI specification, or the HTTP form
// "bytes first-last/size", which some clients send.
func ParseContentRange(header string) (first, last uint64, ok bool) {
	text := strings.TrimPrefix(strings.TrimSpace(header), "bytes ")
	text, _, _ = strings.Cut(text, "/")
	from, to, found := strings.Cut(text, "-")
	if !found {
		return 0, 0, false
	}
	first, okFirst := ParseBytes(from)
	last, okLast := ParseBytes(to)
	if !okFirst || !okLast || last < first {
		return 0, 0, false
	}
	return first, last, true
}

// ParseBytes parses a number of bytes: decimal digits only, below 2^63, so that the sum of two fits.
func ParseBytes(text string) (uint64, bool) {
	if !IsDigits(text) {
		return 0, false // ParseUint accepts "+1" and "1_0" only with base 0, but be strict
	}
	n, err := strconv.ParseUint(text, 10, 63)
	return n, err == nil
}

// IsDigits reports whether text is a decimal number.
func IsDigits(text string) bool {
	return text != "" && strings.Trim(text, "0123456789") == ""
}

// UploadRange formats the Range header with an upload's size. The format cannot express an empty upload: it is "0-0",
// as in every other registry.
func UploadRange(size uint64) string {
	if size == 0 {
		return "0-0"
	}
	return fmt.Sprintf("0-%d", size-1)
}
