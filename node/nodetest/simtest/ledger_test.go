package simtest

import (
	"slices"
	"testing"
)

func TestLedgerAllowsWhatClientsMayHaveSeen(t *testing.T) {
	k := key{ofTag, "red/app", "latest"}
	write := func(l *ledger, value string, told outcome) { l.settle(told, l.begin(k, value)) }
	for name, c := range map[string]struct {
		// history returns the moment up to which the site has all writes.
		history func(*ledger) moment
		want    []string
	}{
		"the last acknowledged write": {want: []string{"b"}, history: func(l *ledger) moment {
			write(l, "a", acknowledged)
			write(l, "b", acknowledged)
			return l.now()
		}},
		"no refused write": {want: []string{absent}, history: func(l *ledger) moment {
			write(l, "a", refused)
			return l.now()
		}},
		"a write without an answer, at any later time": {want: []string{"a", "b"}, history: func(l *ledger) moment {
			write(l, "a", unknown)
			write(l, "b", acknowledged)
			return l.now()
		}},
		"either of two that overlap": {want: []string{"a", "b"}, history: func(l *ledger) moment {
			first := l.begin(k, "a")
			write(l, "b", acknowledged)
			l.settle(acknowledged, first)
			return l.now()
		}},
		"what a standby has not got yet, or what that replaces": {want: []string{"b", "c"}, history: func(l *ledger) moment {
			write(l, "a", acknowledged)
			write(l, "b", acknowledged)
			defer write(l, "c", acknowledged)
			return l.now()
		}},
		"what a disaster may have undone": {want: []string{"a", "b"}, history: func(l *ledger) moment {
			write(l, "a", acknowledged)
			backup := l.now()
			write(l, "b", acknowledged)
			l.doubt(backup)
			return l.now()
		}},
		"only the write after a disaster": {want: []string{"b"}, history: func(l *ledger) moment {
			write(l, "a", acknowledged)
			l.doubt(0)
			write(l, "b", acknowledged)
			return l.now()
		}},
	} {
		l := &ledger{}
		if got := l.values(k, c.history(l)); !slices.Equal(got, c.want) {
			t.Errorf("%s: a read may see %q, want %q", name, got, c.want)
		}
	}
}
