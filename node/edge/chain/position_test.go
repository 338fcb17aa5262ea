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
		"too few edges":             {[]uint64{9, 9, 9, 9}, false, 0},
		"two results that are low":  {[]uint64{1, 9, 2, 9, 9}, true, 9},
		"two results that are high": {[]uint64{9, 1, 9, 1, 1}, true, 1},
		"most are still measuring":  {[]uint64{9, 0, 9, 0, 0}, true, 0},
		"many that began earlier":   {append(slices.Repeat([]uint64{9}, 100), slices.Repeat([]uint64{1}, minCrowd)...), true, 1},
	} {
		s := begin(t, "")
		s.say("g", Report{Done: true, ClusterRate: 5}) // One that is done does not count.
		for i, rate := range c.rates {
			s.say(fmt.Sprint("g", i), Report{ClusterRate: rate})
		}
		if got := s.Position(fmt.Sprint("g", len(c.rates)-1)); got.IsCrowd != c.isCrowd || got.ClusterRate != c.want {
			t.Errorf("%s: the position is %+v, want the rate %d", name, got, c.want)
		}
	}
}
