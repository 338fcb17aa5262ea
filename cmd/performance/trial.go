package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// trial measures a running cluster against limits of its own, without peers. A row without nodes has no cluster.
type trial func(ctx context.Context, l *lab, c *cluster) ([]finding, error)

// finding is one figure of a trial.
type finding struct {
	What     string `json:"what"`
	Measured string `json:"measured"`
	// Wanted is empty for a figure that is only told.
	Wanted string `json:"wanted,omitempty"`
	Met    bool   `json:"met"`
	// Binding marks a count of failures. If it is not met, the command fails.
	Binding bool `json:"binding,omitempty"`
	// Errors has the first failure of each kind.
	Errors []bench.Fault `json:"errors,omitempty"`
	// Turns has the figure of each turn, if there are turns.
	Turns []float64 `json:"turns,omitempty"`
}

func (f finding) isFailure() bool { return f.Binding && !f.Met }

func (f finding) verdict() string {
	switch {
	case f.Wanted == "":
		return ""
	case f.Met:
		return "met"
	}
	return "not met"
}

// bounds are for the median of all turns, and for each one. Those that are 0 don't count.
type bounds struct{ median, each float64 }

// judge compares the figures of all turns with the bounds.
func (b bounds) judge(what, unit string, turns []float64) finding {
	sorted := slices.Sorted(slices.Values(turns))
	last := len(sorted) - 1
	median := medianOf(turns)
	var wanted []string
	if b.median > 0 {
		wanted = append(wanted, fmt.Sprintf("median at most %g %s", b.median, unit))
	}
	if b.each > 0 {
		wanted = append(wanted, fmt.Sprintf("never above %g %s", b.each, unit))
	}
	return finding{
		What: what, Measured: fmt.Sprintf("%s %s (%s to %s)", two(median), unit, two(sorted[0]), two(sorted[last])), Turns: turns,
		Wanted: strings.Join(wanted, "; "), Met: (b.median == 0 || median <= b.median) && (b.each == 0 || sorted[last] <= b.each),
	}
}

// medianOf returns 0 for no values.
func medianOf(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// sleep fails if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
