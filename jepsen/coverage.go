package main

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/nemesis"
)

// A run must have tested what its flags ask for. This file adds the faults that chance has left out, and fails a run that still lacks them.

// longAbsences are the absences that always last long enough for their availability to be judged.
var longAbsences = []string{"away", "cut-off"}

func hadEffect(fault history.Fault) bool {
	return fault.Effect != "" && fault.Effect != history.NoEffect
}

// named returns the nemeses that have one of some names.
func named(nemeses []nemesis.Nemesis, names ...string) []nemesis.Nemesis {
	return slices.DeleteFunc(slices.Clone(nemeses), func(n nemesis.Nemesis) bool { return !slices.Contains(names, n.Name) })
}

// withoutUpgrade returns the run's nemeses but the one that changes releases.
func (r *run) withoutUpgrade() []nemesis.Nemesis {
	return slices.DeleteFunc(slices.Clone(r.nemeses), func(n nemesis.Nemesis) bool { return slices.Contains(n.Needs, nemesis.NeedPrevious) })
}

// unjudged returns the nemeses of which one fault has yet to be judged for availability: impairments if the run has any, since they
// are harder to survive, and else long absences. A run without probes is not about availability.
func (r *run) unjudged(e evidence) []nemesis.Nemesis {
	if !slices.ContainsFunc(e.ops, isProbe) {
		return nil
	}
	wanted := named(r.nemeses, impairments...)
	if len(wanted) == 0 {
		wanted = named(r.nemeses, longAbsences...)
	}
	if slices.ContainsFunc(availability(e), func(s service) bool { return s.isConclusive() && len(named(wanted, s.fault.Kind)) > 0 }) {
		return nil
	}
	return wanted
}

// unpaired returns the nemeses that can have a partner, if the run has yet to inject two faults at a time.
func (r *run) unpaired(faults []history.Fault) []nemesis.Nemesis {
	if !r.options.two || slices.ContainsFunc(faults, func(fault history.Fault) bool { return r.hadPartner(fault, faults) }) {
		return nil
	}
	partners := r.withoutUpgrade()
	return slices.DeleteFunc(r.withoutUpgrade(), func(n nemesis.Nemesis) bool { return len(n.Partners(partners)) == 0 })
}

// hadPartner reports whether a fault overlapped another one that is not just a part of it.
func (r *run) hadPartner(fault history.Fault, faults []history.Fault) bool {
	return slices.ContainsFunc(named(r.nemeses, fault.Kind), func(n nemesis.Nemesis) bool {
		partners := n.Partners(r.nemeses)
		return slices.ContainsFunc(faults, func(other history.Fault) bool {
			return other.Begin < fault.End && fault.Begin < other.End && len(named(partners, other.Kind)) > 0
		})
	})
}

// addMissingFaults injects a pair of faults, a long absence, and a fault whose availability is judged, unless the run has had them or can't have them.
func (r *run) addMissingFaults(ctx context.Context, field *nemesis.Field) error {
	if firsts := r.unpaired(r.history.Faults()); len(firsts) > 0 {
		r.say("no two faults have overlapped yet, so two follow")
		if err := nemesis.Once(ctx, field, firsts, r.withoutUpgrade()); err != nil {
			return err
		}
	}
	if absences := r.unrepaired(r.history.Faults()); len(absences) > 0 {
		r.say("no node has been away for long enough to be repaired yet, so that follows")
		if err := nemesis.Once(ctx, field, absences, nil); err != nil {
			return err
		}
	}
	wanted := r.unjudged(r.evidence())
	if len(wanted) == 0 {
		return nil
	}
	r.say("no fault can be judged for availability yet, so one follows")
	if r.verdict.Nodes < roomyNodes {
		wait(ctx, promisedTime) // The last fault may linger.
	}
	return nemesis.Once(ctx, field, wanted, nil)
}

// judgeCoverage finds what the run was to test, and did not.
func (r *run) judgeCoverage(e evidence) {
	v := r.verdict
	// The restarts of an upgrade, and the kills that are a part of other faults, always have an effect.
	asked := r.withoutUpgrade()
	effective := func(fault history.Fault) bool { return hadEffect(fault) && len(named(asked, fault.Kind)) > 0 }
	if len(asked) > 0 && !slices.ContainsFunc(e.faults, effective) {
		v.anomaly(tooLittle, "no fault of --nemesis had an effect, of %v: raise --time", v.Faults)
	}
	if len(r.unjudged(e)) > 0 {
		v.anomaly(tooLittle, "availability was judged during none of the faults %v: see run.log", v.Faults)
	}
	if len(r.unpaired(e.faults)) > 0 {
		v.anomaly(tooLittle, "no two of the faults %v overlapped in spite of --two: raise --time", v.Faults)
	}
	if e.previous != "" && !e.upgradedTo(filepath.Base(r.program)) {
		v.anomaly(tooLittle, "no node went from %s to the program under test: see run.log", e.previous)
	}
}

// upgradedTo reports whether a node ran a program after it had run the previous release.
func (e evidence) upgradedTo(program string) bool {
	outdated := make(map[string]bool)
	for _, phase := range e.phases {
		if phase.Is == program && outdated[phase.Of] {
			return true
		}
		outdated[phase.Of] = phase.Is == e.previous
	}
	return false
}
