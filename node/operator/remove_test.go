package operator

import (
	"strings"
	"testing"
)

func TestRefusalToRemove(t *testing.T) {
	for _, test := range []struct {
		name string
		c    removalCase
		// want and forced are words of the refusal, without and with --force; empty for
		// none.
		want, forced string
	}{
		{"gone", removalCase{shards: 9, voters: 2, answering: 2}, "", ""},
		{"drained", removalCase{alive: true, draining: true, voters: 2, answering: 2}, "", ""},
		{"alive and new", removalCase{alive: true, voters: 2, answering: 2}, "", ""},
		{"alive and full", removalCase{name: "n2", alive: true, shards: 9, voters: 2, answering: 2}, "holds 9 shards: run 'atoll node drain n2 --wait' first", ""},
		{"drain under way", removalCase{name: "n2", alive: true, draining: true, shards: 9, voters: 2, answering: 2}, "still holds 9 shards: 'atoll node drain n2 --wait' waits", ""},
		{"the last one", removalCase{alive: true}, "is the only voter", "is the only voter"},
		{"another is dead, three voters", removalCase{alive: true, voters: 2, answering: 1}, "lose its quorum", "lose its quorum"},
		{"another is dead, four voters", removalCase{voters: 3, answering: 2}, "", ""},
		{"another is dead, five voters", removalCase{voters: 4, answering: 3}, "", ""},
		{"two others are dead, five voters", removalCase{voters: 4, answering: 2}, "lose its quorum", "lose its quorum"},
		{"beside a witness", removalCase{voters: 1, answering: 1, onlyWitnesses: true}, "not a witness", "not a witness"},
		{"with lost writes", removalCase{lostWrites: true, voters: 2, answering: 2}, "run 'atoll node rescue'", ""},
		{"of two", removalCase{voters: 1, answering: 1}, "", ""},
	} {
		for force, want := range map[bool]string{false: test.want, true: test.forced} {
			got := test.c.refusal(force)
			if !strings.Contains(got, want) || (want == "") != (got == "") {
				t.Errorf("%s, force %v: %q, want %q", test.name, force, got, want)
			}
		}
	}
}
