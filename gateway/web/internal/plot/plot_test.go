package plot

import (
	"fmt"
	"math"
	"testing"
	"time"
)

func TestScales(t *testing.T) {
	for _, test := range []struct {
		unit    Unit
		highest uint64
		want    string
	}{
		{Number, 0, "[0 1 2]"}, {Number, 7, "[0 4 8]"}, {Number, 1000, "[0 500 1000]"}, {Number, 1001, "[0 1k 2k]"},
		{Bytes, 45 << 20, "[0 25 MiB 50 MiB]"}, {Bytes, 1 << 30, "[0 1 GiB 2 GiB]"}, {Bytes, math.MaxUint64, "[0 8 EiB 16 EiB]"},
	} {
		if labels, top := test.unit.scale(test.highest); fmt.Sprint(labels) != test.want || top < float64(test.highest) {
			t.Errorf("for %d: %v up to %v, want %s", test.highest, labels, top, test.want)
		}
	}
}

func TestUnknownDaysStayEmpty(t *testing.T) {
	p := New([]uint64{0, 4}, time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC), 4, Number)
	got := fmt.Sprint(p.Unknown, " ", p.Months, " ", p.Columns[0].Date.Day(), " ", p.Area())
	if want := "50.00% [{50.00% Mar 1}] 1 M50 100L62.5 100L87.5 0H100V100H50.00Z"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
