package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/atollregistry/atoll/jepsen/mutant"
	"github.com/atollregistry/atoll/jepsen/workload"
)

// mutants tests programs with known bugs, each under the nemesis that should reveal it. Each must cause an anomaly of its own list.
func mutants(ctx context.Context, o *options) (code int, err error) {
	chosen := mutant.All()
	if o.mutant != "" {
		if chosen, err = findMutants(o.mutant); err != nil {
			return exitUnknown, err
		}
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	var missed []error
	for _, m := range chosen {
		caught, err := runMutant(ctx, o, m)
		if err != nil {
			missed = append(missed, fmt.Errorf("mutant %s: %w", m.Name, err))
			firstLine, _, _ := strings.Cut(err.Error(), "\n")
			caught = "NOT CAUGHT: " + firstLine
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", m.Name, m.Nemesis, caught)
		if ctx.Err() != nil {
			break
		}
	}
	if err := errors.Join(append(missed, table.Flush())...); err != nil {
		return exitInvalid, err
	}
	return exitValid, nil
}

// findMutants returns the mutants of a list separated by commas.
func findMutants(names string) ([]mutant.Mutant, error) {
	var found []mutant.Mutant
	for name := range strings.SplitSeq(names, ",") {
		m, ok := mutant.Named(name)
		if !ok {
			return nil, fmt.Errorf("unknown mutant %q: see 'go run ./jepsen list'", name)
		}
		found = append(found, m)
	}
	return found, nil
}

// runMutant tests a mutant with several seeds, and returns what caught it. It fails if nothing did.
func runMutant(ctx context.Context, o *options, m mutant.Mutant) (string, error) {
	own := *o
	own.mutant, own.nemesis, own.workloads = m.Name, m.Nemesis, strings.Join(m.Workloads, ",")
	own.topology = cmp.Or(m.Topology, o.topology)
	program, previous, err := buildFor(ctx, &own)
	if err != nil {
		return "", err
	}
	var others []workload.Anomaly
	for try := range o.seeds {
		own.seed = o.seed + uint64(try)
		v, err := one(ctx, &own, program, previous)
		if err != nil {
			return "", fmt.Errorf("the run with seed %d has no verdict: %w", own.seed, err)
		}
		if caught := kinds(causedBy(m, v.Anomalies)); caught != "" {
			return caught, nil
		}
		others = append(others, v.Anomalies...)
	}
	return "", notCaught(m, others)
}

// causedBy returns the anomalies that a mutant should cause.
func causedBy(m mutant.Mutant, anomalies []workload.Anomaly) []workload.Anomaly {
	return slices.DeleteFunc(slices.Clone(anomalies), func(a workload.Anomaly) bool {
		return !slices.ContainsFunc(m.Causes, func(s mutant.Symptom) bool {
			return a.Kind == s.Kind && strings.Contains(a.Workload+": "+a.What, s.Words)
		})
	})
}

// notCaught says what a mutant should have caused, and what its runs found instead.
func notCaught(m mutant.Mutant, others []workload.Anomaly) error {
	var wanted []string
	for _, s := range m.Causes {
		wanted = append(wanted, strings.TrimSuffix(s.Kind+": "+s.Words, ": "))
	}
	if found := kinds(others); found != "" {
		return fmt.Errorf("it should cause one of %q, but its runs failed only for other reasons: %s; see their run.log", wanted, found)
	}
	return fmt.Errorf("it should cause one of %q, but its runs found nothing: raise --time or --seeds", wanted)
}

// kinds lists the kinds of anomalies with their numbers, without tooLittle, which is no fault of the program.
func kinds(anomalies []workload.Anomaly) string {
	counts := make(map[string]int)
	for _, a := range anomalies {
		if a.Kind != tooLittle {
			counts[a.Workload+": "+a.Kind]++
		}
	}
	var words []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		words = append(words, fmt.Sprintf("%s (%d)", kind, counts[kind]))
	}
	return strings.Join(words, ", ")
}
