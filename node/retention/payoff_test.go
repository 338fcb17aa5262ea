package retention

import (
	"testing"
	"time"
)

func TestHistoryGoesOnlyWhileThatFreesSpace(t *testing.T) {
	const mib = 1 << 20
	var p payoff
	now := time.Now()
	for _, step := range []struct {
		when        string
		after       time.Duration
		unaccounted map[string]int64
		allows      bool
	}{
		{"at first", 0, map[string]int64{"a": 0, "b": 0}, true},
		{"while too little has gone to tell", 0, map[string]int64{"a": 10 * mib, "b": 0}, true},
		{"once a snapshot holds it", 0, map[string]int64{"a": 10 * mib, "b": 10 * mib}, false},
		{"just before the next try", firstPatience - 1, map[string]int64{"a": 10 * mib, "b": 10 * mib}, false},
		{"at the next try", 1, map[string]int64{"a": 10 * mib, "b": 10 * mib}, true},
		{"during it", 0, map[string]int64{"a": 20 * mib, "b": 10 * mib}, true},
		{"when that was in vain too", 0, map[string]int64{"a": 20 * mib, "b": 20 * mib}, false},
		{"after the first patience", firstPatience, map[string]int64{"a": 20 * mib, "b": 20 * mib}, false},
		{"once the snapshot is gone", 0, map[string]int64{"a": 0, "b": 0}, true},
		{"with a new node", 0, map[string]int64{"a": 0, "b": 0, "c": 900 * mib}, true},
		{"whose files are no growth", 0, map[string]int64{"a": 0, "b": 0, "c": 900 * mib}, true},
	} {
		now = now.Add(step.after)
		if got := p.allows(now, step.unaccounted); got != step.allows {
			t.Fatalf("%s, eviction is allowed: %t", step.when, got)
		}
		if step.allows {
			p.evicted += 10 * mib
		}
	}
}
