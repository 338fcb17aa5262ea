package simtest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// shrinkResult returns a run with as few steps as still break the same invariant, as far as there is time to find one. The folder of
// the first run stays, since fewer steps may have come upon another fault.
func (r *runner) shrinkResult(ctx context.Context, first result) result {
	if r.shrinkMinutes == 0 || first.Invariant == simulationWorks {
		return first
	}
	limit := time.Duration(r.shrinkMinutes * float64(time.Minute))
	fmt.Fprintf(r.out, "Leaving out steps of seed %d, for up to %s.\n", first.Seed, limit)
	deadline := time.Now().Add(limit)
	steps := first.report.Steps
	if len(steps) == 0 { // The process has died without a report.
		_, plan := drawPlan(first.Seed)
		for _, p := range plan {
			steps = append(steps, p.number)
		}
	}
	found := first
	hasTime := func() bool { return time.Now().Before(deadline) && ctx.Err() == nil }
	left := shrink(steps, hasTime, func(fewer []int) bool {
		tried := r.simulate(ctx, order{Seed: first.Seed, Steps: fewer})
		fails := tried.Violation != "" && tried.Invariant == first.Invariant
		fmt.Fprintf(r.out, "  With %d steps it fails: %t\n", len(fewer), fails)
		if fails {
			found, tried = tried, found
		}
		if tried.Folder != first.Folder {
			_ = os.RemoveAll(tried.Folder) // It is among the temporary files.
		}
		return fails
	})
	fmt.Fprintf(r.out, "%d of %d steps are left.\n", len(left), len(steps))
	if !hasTime() {
		fmt.Fprintln(r.out, "A longer --shrink may leave fewer.")
	}
	return found
}

// shrink leaves out ever smaller runs of steps while the rest still fails, and returns that rest.
func shrink(steps []int, hasTime func() bool, fails func([]int) bool) []int {
	for before := len(steps) + 1; len(steps) < before; {
		before = len(steps)
		for size := (len(steps) + 1) / 2; size > 0; size /= 2 {
			for at := 0; at < len(steps) && hasTime(); {
				fewer := slices.Delete(slices.Clone(steps), at, min(at+size, len(steps)))
				if fails(fewer) {
					steps = fewer
				} else {
					at += size
				}
			}
		}
	}
	return steps
}

// explain prints a violation with its steps, and how to repeat it.
func (r *runner) explain(found result) {
	trace, _ := os.ReadFile(filepath.Join(found.Folder, traceFile)) // A process that could not start has none.
	fmt.Fprintf(r.out, "\n%s\nSeed %d breaks invariant %d of node/nodetest/simtest/DESIGN.md, that %s:\n%s\n\n",
		trace, found.Seed, found.Invariant, invariantTexts[found.Invariant], found.Violation)
	command := fmt.Sprint(".ci/simulate --seed ", found.Seed)
	if found.order.Steps != nil {
		command += " --steps " + cmp.Or(joined(found.order.Steps), "0")
	}
	fmt.Fprintf(r.out, "The nodes' log is in %s. Goroutines run in another order each time, so this may take several tries:\n  %s\n", found.Folder, command)
}
