package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestAgeOfTheRemainingCopies(t *testing.T) {
	now := time.Now()
	read := func(node string, ago time.Duration) cluster.Scrub {
		return cluster.Scrub{Node: node, Last: &cluster.ScrubPass{Started: now.Add(-ago)}}
	}
	for says, scrubs := range map[string][]cluster.Scrub{
		"within the last 1m":  {read("n1", time.Second)},
		"within the last 10d": {read("n1", time.Hour), read("n2", 9*24*time.Hour+time.Hour)},
		"copies on n2 and n3": {read("n1", time.Hour), {Node: "n2"}, {Node: "n3", Error: "the node does not answer"}},
	} {
		if got := describeReads(scrubs, now); !strings.Contains(got, says) {
			t.Errorf("%q lacks %q", got, says)
		}
	}
}
