package simtest

import (
	"slices"
	"strings"
	"testing"
)

func TestShrinkKeepsTheStepsThatMatter(t *testing.T) {
	var steps []int
	for number := range 100 {
		steps = append(steps, number+1)
	}
	fails := func(fewer []int) bool { return slices.Contains(fewer, 17) && slices.Contains(fewer, 80) }
	if got := shrink(steps, func() bool { return true }, fails); !slices.Equal(got, []int{17, 80}) {
		t.Errorf("shrunk to %v, want 17 and 80", got)
	}
}

func TestLongRunNamesWhatWasNeverTaken(t *testing.T) {
	r := &runner{seeds: longRun, total: report{Taken: map[string]int{}, Routes: map[string]int{}}}
	for _, k := range allKinds() {
		r.total.Taken[k.name]++
		for _, id := range k.routes {
			r.total.Routes[id]++
		}
	}
	for _, check := range rareChecks {
		r.total.Taken[check]++
	}
	delete(r.total.Taken, "rot")
	delete(r.total.Routes, "rescueSite")
	if got := r.neverTaken(); !slices.Equal(got, []string{"rescueSite", "rot"}) {
		t.Errorf("never taken: %q, want rescueSite and rot", got)
	}
}

func TestWrongFlagsAreExplained(t *testing.T) {
	for args, want := range map[string]string{
		"--minutes -1": "negative", "--minutes 1 --seeds 2": "one of them", "--steps 3": "give --seed", "--seed 1 --steps 3,x": "not the number of a step",
		"7": "no flag",
	} {
		var said strings.Builder
		if _, err := parseOptions(strings.Fields(args), &said); err == nil || !strings.Contains(said.String(), want) {
			t.Errorf("%s: %v, and it says %q; want %q", args, err, said.String(), want)
		}
	}
}
