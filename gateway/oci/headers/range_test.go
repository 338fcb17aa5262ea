package headers

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

func TestParseRange(t *testing.T) {
	for _, test := range []struct {
		header string
		size   uint64
		want   []Span
		err    error
	}{
		{"bytes=0-0", 10, []Span{{0, 1}}, nil},
		{"bytes=0-9", 10, []Span{{0, 10}}, nil},
		{"bytes=0-10", 10, []Span{{0, 10}}, nil},
		{"bytes=9-", 10, []Span{{9, 1}}, nil},
		{"bytes=-1", 10, []Span{{9, 1}}, nil},
		{"bytes=-10", 10, []Span{{0, 10}}, nil},
		{"bytes=-11", 10, []Span{{0, 10}}, nil},
		{"bytes=0-9223372036854775807", 10, []Span{{0, 10}}, nil},
		{"bytes=2-3,5-6", 10, []Span{{2, 2}, {5, 2}}, nil},
		{"bytes= 2-3 , ,5-6,", 10, []Span{{2, 2}, {5, 2}}, nil},
		{"bytes=2-3,20-30", 10, []Span{{2, 2}}, nil},
		{"bytes=10-", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=10-11,-0", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=500-0", 1000, nil, refusal.ErrRangeInvalid},
		{"bytes=", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=,", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=-", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=a-b", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=1-2,x", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=+1-2", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=1--2", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=0-9223372036854775808", 10, nil, refusal.ErrRangeInvalid},
		{"bytes=0-0", 0, nil, refusal.ErrRangeInvalid},
		{"bytes=-1", 0, nil, refusal.ErrRangeInvalid},
		{"bytes=0-", 0, nil, refusal.ErrRangeInvalid},
		{"", 10, nil, nil},
		{"Bytes=0-1", 10, nil, nil},
		{"chapters=1-2", 10, nil, nil},
		{"bytes=" + strings.Repeat("0-0,", MaxRanges), 10, slices.Repeat([]Span{{0, 1}}, MaxRanges), nil},
		{"bytes=" + strings.Repeat("0-0,", MaxRanges+1), 10, nil, refusal.ErrTooManyRanges},
	} {
		got, err := ParseRange(test.header, test.size)
		if !slices.Equal(got, test.want) || !errors.Is(err, test.err) {
			t.Errorf("%.40s of %d: got %v, %v", test.header, test.size, got, err)
		}
	}
}

func TestParseContentRange(t *testing.T) {
	for header, want := range map[string][2]uint64{
		"0-0": {0, 0}, "5-9": {5, 9}, "bytes 5-9": {5, 9}, "bytes 5-9/10": {5, 9}, "bytes 5-9/*": {5, 9}, " 5-9 ": {5, 9},
		"0-9223372036854775807": {0, 1<<63 - 1},
	} {
		first, last, ok := ParseContentRange(header)
		if !ok || first != want[0] || last != want[1] {
			t.Errorf("%q: got %d-%d, %v", header, first, last, ok)
		}
	}
	for _, header := range []string{"", "-", "5", "5-", "-5", "9-5", "a-b", "+1-2", "1-2-3", "bytes */10", "0-9223372036854775808", "bytes=1-2"} {
		if first, last, ok := ParseContentRange(header); ok {
			t.Errorf("%q: got %d-%d", header, first, last)
		}
	}
}

func TestUploadRange(t *testing.T) {
	for size, want := range map[uint64]string{0: "0-0", 1: "0-0", 2: "0-1", 1 << 40: "0-1099511627775"} {
		if got := UploadRange(size); got != want {
			t.Errorf("%d: got %s", size, got)
		}
	}
}

// FuzzParseRange: spans lie within the content, and none is empty.
func FuzzParseRange(f *testing.F) {
	f.Add("bytes=0-1,5-,-3", uint64(10))
	f.Add("bytes=500-0", uint64(1000))
	f.Add(`bytes=`+strings.Repeat(`0-,`, 10_000)+`1-`, uint64(10))
	f.Fuzz(func(t *testing.T, header string, size uint64) {
		alloctest.Limit(t, 100*len(header))
		size >>= 1 // Sizes are below 2^63.
		spans, err := ParseRange(header, size)
		if err != nil && len(spans) > 0 {
			t.Errorf("%d spans with %v", len(spans), err)
		}
		for _, s := range spans {
			if s.Length == 0 || s.Offset >= size || s.Length > size-s.Offset {
				t.Errorf("%d+%d of %d", s.Offset, s.Length, size)
			}
		}
	})
}

// FuzzParseContentRange: whatever is accepted is a range whose length fits.
func FuzzParseContentRange(f *testing.F) {
	f.Add("0-5")
	f.Add("bytes 5-9/*")
	f.Fuzz(func(t *testing.T, header string) {
		first, last, ok := ParseContentRange(header)
		if ok && (last < first || last-first+1 == 0 || last >= 1<<63) {
			t.Errorf("%d-%d", first, last)
		}
	})
}
