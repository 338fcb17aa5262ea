package peers

import (
	"fmt"
	"testing"
	"time"
)

func TestClockFaults(t *testing.T) {
	for name, test := range map[string]struct {
		minutes []int
		want    string
	}{
		"alike":               {[]int{0, 0, 1}, "[]"},
		"one is ahead":        {[]int{0, 4320, 0}, "[the clock of node n2 is 72h0m0s ahead of the others]"},
		"one is behind":       {[]int{-30, 0, 0}, "[the clock of node n1 is 30m0s behind the others]"},
		"two that differ":     {[]int{10, 0}, "[the clocks of nodes n1, n2 differ by up to 10m0s]"},
		"all differ":          {[]int{10, 0, -10}, "[the clocks of nodes n1, n2, n3 differ by up to 20m0s]"},
		"alone":               {[]int{0}, "[]"},
		"nobody has answered": {nil, "[]"},
	} {
		var names []string
		var clocks []time.Time
		for i, minutes := range test.minutes {
			names = append(names, fmt.Sprint("n", i+1))
			clocks = append(clocks, time.Unix(1e9, 0).Add(time.Duration(minutes)*time.Minute))
		}
		if got := fmt.Sprint(clockFaults(names, clocks)); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
