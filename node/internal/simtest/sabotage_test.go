// Under the race detector, these seeds would take many minutes, so .ci/slow runs them without it.

//go:build !race

package simtest

import (
	"flag"
	"io"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/consensus/needtest"
)

var withSabotage = flag.Bool("sabotage", false, "run TestSabotageIsFound")

// TestSabotageIsFound shows that the simulation can fail.
func TestSabotageIsFound(t *testing.T) {
	if !*withSabotage {
		t.Skip("it runs dozens of seeds: give -sabotage, as .ci/slow does")
	}
	needtest.Root(t)
	for _, name := range slices.Sorted(maps.Keys(sabotages)) {
		r := &runner{out: io.Discard}
		var got result
		for seed := uint64(1); seed <= 40 && got.Violation == ""; seed++ {
			got = r.simulate(t.Context(), order{Seed: seed, Sabotage: name})
		}
		t.Logf("%s: seed %d: %s", name, got.Seed, got.Violation)
		if want := sabotages[name].breaks; got.Invariant != want {
			t.Errorf("%s: seed %d breaks invariant %d, want %d: see %s", name, got.Seed, got.Invariant, want, got.Folder)
		} else if err := os.RemoveAll(got.Folder); err != nil {
			t.Error(err)
		}
	}
}
