package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

const (
	// dropsProtection begins each warning of DoubtDropped.
	dropsProtection = "this drops or changes a rule that protects images"
	// maxDropped bounds those warnings.
	maxDropped = 10
)

// DoubtDropped warns of each rule that protects images, and that the next rules lack. owner says whose rules they are.
func DoubtDropped(owner string, old, next *proto.Policy) (warnings []string) {
	// What a retention rule has kept, another one may delete, also one of the policy or of a project.
	protecting := &proto.Policy{Immutable: old.GetImmutable(), Retention: old.GetRetention()}
	protecting.Gates = slices.DeleteFunc(slices.Clone(old.GetGates()), func(gate *proto.Gate) bool { return !gate.GetEnforce() })
	dropped := linesNotIn(describeRules(protecting), describeRules(next))
	for _, line := range dropped[:min(len(dropped), maxDropped)] {
		warnings = append(warnings, dropsProtection+", in "+owner+": "+line)
	}
	if more := len(dropped) - maxDropped; more > 0 {
		warnings = append(warnings, fmt.Sprintf("and %d more such rules", more))
	}
	return warnings
}

// DropsProtection reports whether the warnings of a change have one of DoubtDropped.
func DropsProtection(warnings []string) bool {
	return slices.ContainsFunc(warnings, func(warning string) bool { return strings.HasPrefix(warning, dropsProtection) })
}
