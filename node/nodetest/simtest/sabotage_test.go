// Under the race detector, these seeds would take many minutes, so .ci/slow runs them without it.

//go:build !race

package simtest

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

var withSabotage = flag.Bool("sabotage", false, "run the tests of sabotages")

func needSabotage(t *testing.T) {
	if !*withSabotage {
		t.Skip("it runs dozens of seeds: give -sabotage, as .ci/slow does")
	}
	needtest.Root(t)
}

// TestSabotageOfSweepIsFound builds the simulation with a sweep that deletes replaced shards without asking the holders of their
// replacements. No handler can cause that.
func TestSabotageOfSweepIsFound(t *testing.T) {
	needSabotage(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const asks = "range s.askHolder(ctx, node, successors)"
	original, err := filepath.Abs("../../../blobstore/upkeep/spare.go")
	must(err)
	source, err := os.ReadFile(original)
	must(err)
	if strings.Count(string(source), asks) != 1 {
		t.Fatalf("%s no longer has %q once: change this test", original, asks)
	}
	t.Setenv("TMPDIR", t.TempDir())
	broken, overlay, program := scratchFolder("spare.go"), scratchFolder("overlay.json"), scratchFolder("simulation")
	must(os.WriteFile(broken, []byte(strings.Replace(string(source), asks, "range s.askHolder(ctx, node, successors[:0])", 1)), 0o600))
	must(os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace":{%q:%q}}`, original, broken), 0o600))
	if said, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-overlay", overlay, "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("build: %v: %s", err, said)
	}
	said, _ := exec.CommandContext(t.Context(), program, "simulate", "--seed=1", "--jobs=2", "--minutes=5", "--shrink=0").Output() // It exits with 1.
	found := regexp.MustCompile(`(?m)^seed \d+ breaks invariant 1 .*whose layer the last damage has left in shards.*`).Find(said)
	if found == nil {
		t.Fatalf("no seed has missed a layer that replaced shards had: %s", said[max(0, len(said)-2000):])
	}
	t.Logf("%s", found)
}

// TestSabotageIsFound shows that the simulation can fail.
func TestSabotageIsFound(t *testing.T) {
	needSabotage(t)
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
