package main

import (
	"fmt"
	"slices"
	"strings"
)

// check is one aim, and what came of it.
type check struct {
	// aim says it to people: "at least 1.0x the MB/s".
	aim string
	// short is what is not met if it isn't: "MB/s 0.91x".
	short string
	// share is how much of the aim was reached: 1 is just enough, more is better.
	share float64
}

func (c check) met() bool { return c.share >= 1 }

// atLeast and atMost compare a value with a bound.
func atLeast(value, bound float64) float64 { return value / bound }
func atMost(value, bound float64) float64 {
	if value == 0 {
		return 1
	}
	return bound / value
}

// checks are those of a row's aims, and those that hold for every row if they are not met.
func (r *result) checks() (all []check) {
	if least := r.row.leastRatio; least > 0 && !r.ofBuilds() { // It is a ratio to the peers.
		ratio, unit := r.ratio().OfMedians, unitOf(r.row.by).name
		all = append(all, check{fmt.Sprintf("at least %sx the %s", plain(least), unit), fmt.Sprintf("%s %.2fx", unit, ratio), atLeast(ratio, least)})
	}
	if done, failed := r.Report.Counts(); failed > 0 {
		all = append(all, check{"no operation fails", fmt.Sprintf("%d of %d operations failed", failed, done+failed), 0})
	}
	if memory := r.memoryCheck(); !memory.met() {
		all = append(all, memory)
	}
	return all
}

// plain writes a bound as it was given, with one digit after the point at least.
func plain(value float64) string {
	text := fmt.Sprintf("%.2f", value)
	return strings.TrimSuffix(text, "0")
}

// aimsText is what was wanted, in a few words.
func aimsText(checks []check) string {
	var texts []string
	for _, c := range checks {
		texts = append(texts, c.aim)
	}
	return strings.Join(texts, "; ")
}

// verdict says whether all was met, and what was not.
func verdict(checks []check) string {
	var missed []string
	for _, c := range checks {
		if !c.met() {
			missed = append(missed, c.short)
		}
	}
	switch {
	case len(missed) > 0:
		return "not met: " + strings.Join(missed, "; ")
	case len(checks) > 0:
		return "met"
	}
	return ""
}

// memoryCheck is that of the largest node's anonymous memory, which is wanted of every row.
func (r *result) memoryCheck() check {
	return check{fmt.Sprintf("at most %d MiB", maxNodeBytes/mib), "memory " + r.memoryText(), atMost(float64(r.NodeBytes), maxNodeBytes)}
}

// findings are those of a trial, and the memory of its nodes if it has any.
func (r *result) findings() []finding {
	if r.row.nodes == 0 {
		return r.Findings
	}
	c := r.memoryCheck()
	return append(slices.Clone(r.Findings), finding{What: "largest node", Measured: r.memoryText(), Wanted: c.aim, Met: c.met()})
}
