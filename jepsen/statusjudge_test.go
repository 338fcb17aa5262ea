package main

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
)

// statements returns those of 200 s. They say that all is well, unless change says otherwise for their second.
func statements(change func(second int, s *statement)) (said []statement) {
	for second := 0; second < 200; second += 2 {
		s := statement{at: time.Duration(second) * time.Second, Health: "ok"}
		s.Works.Tags = true
		s.Works.Pushes = true
		change(second, &s)
		said = append(said, s)
	}
	return said
}

func TestStatusThatHidesAFailure(t *testing.T) {
	var ops []history.Op
	for second := range 200 {
		op := history.Op{Workload: "probes", Node: "n1", Kind: "put", Call: time.Duration(second) * time.Second, Outcome: history.OK}
		if second >= 10 && second < 50 || second > 100 && second%20 != 0 {
			op.Outcome = history.Unknown
		}
		ops = append(ops, op)
	}
	outages := longOutages(ops)
	if len(outages) != 1 || outages[0].span != (span{10 * time.Second, 49 * time.Second}) {
		t.Fatalf("the outages are %v", outages)
	}
	for name, test := range map[string]struct {
		change func(second int, s *statement)
		hides  bool
	}{
		"silence":                {func(int, *statement) {}, true},
		"another node's problem": {func(_ int, s *statement) { s.Problems = []string{"node n12 is full"} }, true},
		"the node is named":      {func(_ int, s *statement) { s.Problems = []string{"node n1: no answer"} }, false},
		"admitted after 20 s":    {func(second int, s *statement) { s.Works.Tags = second < 30 }, false},
		"admitted after 34 s":    {func(second int, s *statement) { s.Works.Tags = second < 44 }, true},
	} {
		if _, hides := outages[0].hiddenBy(statements(test.change)); hides != test.hides {
			t.Errorf("%s: hidden is %t", name, hides)
		}
	}
}

func TestStatusThatInventsAProblem(t *testing.T) {
	faults := []history.Fault{{Begin: 0, End: 80 * time.Second}}
	for _, test := range []struct{ repairedAt, okAt, want int }{{0, 130, 0}, {0, 150, 1}, {120, 170, 0}, {120, 190, 1}} {
		said := statements(func(second int, s *statement) {
			if second < test.okAt {
				s.Health = "degraded"
			}
			s.Blobs.Degraded = max(0, test.repairedAt-second)
		})
		if found := lingeringProblems(said, faults); len(found) != test.want {
			t.Errorf("%+v: found %q", test, found)
		}
	}
}
