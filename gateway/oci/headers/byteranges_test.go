package headers

import (
	"testing"
)

func TestOverlap(t *testing.T) {
	for _, test := range []struct {
		spans []Span
		want  bool
	}{
		{[]Span{{0, 1}}, false},
		{[]Span{{0, 5}, {5, 5}}, false},
		{[]Span{{5, 5}, {0, 5}}, false},
		{[]Span{{0, 6}, {5, 5}}, true},
		{[]Span{{5, 5}, {0, 6}}, true},
		{[]Span{{3, 1}, {3, 1}}, true},
		{[]Span{{0, 10}, {20, 1}, {3, 2}}, true},
		{[]Span{{0, 1<<63 - 1}, {1<<63 - 2, 1}}, true},
	} {
		if got := Overlap(test.spans); got != test.want {
			t.Errorf("%v: got %v", test.spans, got)
		}
	}
}
