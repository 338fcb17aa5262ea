package chain

import (
	"fmt"
	"slices"
	"testing"
)

func TestWhatACrowdExpectsFromTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		rates   []uint64
		isCrowd bool
		want    uint64
	}{
		"too few edges":              {[]uint64{9, 9, 9, 9}, false, 0},
		"two results that are low":   {[]uint64{1, 9, 2, 9, 9}, true, 9},
		"two results that are high":  {[]uint64{9, 1, 9, 1, 1}, true, 1},
		"most are still measuring":   {[]uint64{9, 0, 9, 0, 0}, true, 0},
		"many newcomers without one": {append(slices.Repeat([]uint64{9}, maxSampled), make([]uint64, 100)...), true, 9},
	} {
		s := begin(t, "")
		s.say("a b c d e f", Report{Done: true, ClusterRate: 5}) // Those that are done don't count.
		for i, rate := range c.rates {
			s.say(fmt.Sprint("g", i), Report{ClusterRate: rate})
		}
		if got := s.Position("g0"); got.IsCrowd != c.isCrowd || got.ClusterRate != c.want {
			t.Errorf("%s: the position is %+v, want the rate %d", name, got, c.want)
		}
	}
}
