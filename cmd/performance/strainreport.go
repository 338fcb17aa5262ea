package main

import (
	"fmt"
	"io"
	"sync"

	"github.com/atollregistry/atoll/cmd/bench"
)

// strainReport collects what the cases of a row find.
type strainReport struct {
	progress io.Writer
	// mu guards findings and progress.
	mu       sync.Mutex
	findings []finding
	// figures are kept for comparisons with later cases.
	figures map[figureKey]float64
}

type figureKey struct {
	server         server
	caseName, what string
}

// add prints a finding at once.
func (r *strainReport) add(f finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.findings = append(r.findings, f)
	line := f.What + ": " + f.Measured
	if f.Wanted != "" {
		line += fmt.Sprintf(" [%s: %s]", f.Wanted, f.verdict())
	}
	fmt.Fprintln(r.progress, line)
	for _, fault := range f.Errors {
		fmt.Fprintf(r.progress, "    %d x %s, first: %s\n", fault.Count, fault.Kind, fault.First)
	}
}

// tell reports a finding of the case. Nothing is wanted of the servers that atoll is compared with.
func (s *strain) tell(f finding) {
	f.What = fmt.Sprintf("%s, %s, %s", s.server, s.name, f.What)
	if s.server != atoll {
		f.Wanted = ""
		f.Binding = false
	}
	s.strainReport.add(f)
}

// compare keeps a figure, and returns that of the reference case if that was measured.
func (s *strain) compare(what string, value float64) (reference float64, known bool) {
	s.figures[figureKey{s.server, s.name, what}] = value
	reference = s.figures[figureKey{s.server, s.reference, what}]
	return reference, reference > 0
}

func (s *strain) tellOutcome(what string, outcome bench.Outcome) {
	s.tell(finding{What: what, Measured: outcomeText(outcome), Wanted: "none fails", Met: outcome.Failed == 0, Binding: true, Errors: outcome.Errors})
}

func outcomeText(outcome bench.Outcome) string {
	text := fmt.Sprintf("%d of %d failed", outcome.Failed, outcome.Failed+outcome.Done)
	if outcome.Done > 0 {
		text += fmt.Sprintf("; median %.3f s, longest %.2f s", outcome.Latency.P50, outcome.Latency.Max)
	}
	if outcome.Broken > 0 {
		text += fmt.Sprintf("; %d broke with the killed node and were repeated", outcome.Broken)
	}
	return text
}

// exitFault tells why a program has ended.
func exitFault(err error) []bench.Fault {
	return []bench.Fault{{Kind: "exit", Count: 1, First: err.Error()}}
}

// tellElections reports those since the last count, of which there must be none.
func (s *strain) tellElections() error {
	if s.ours == nil {
		return nil
	}
	won, err := s.ours.newElections()
	if err != nil {
		return err
	}
	s.tell(finding{What: "elections", Measured: fmt.Sprint(won), Wanted: "none", Met: won == 0, Binding: true})
	return nil
}

// judgeRatio judges a ratio, unless least is 0.
func judgeRatio(what string, ratio, least float64) finding {
	f := finding{What: what, Measured: fmt.Sprintf("%.3f", ratio), Met: ratio >= least}
	if least > 0 {
		f.Wanted = fmt.Sprintf("at least %g", least)
	}
	return f
}
