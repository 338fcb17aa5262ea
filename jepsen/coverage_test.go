package main

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/nemesis"
	"github.com/atollregistry/atoll/jepsen/workload"
)

// felt returns a fault of n1 between two seconds that had an effect.
func felt(kind string, begin, end int) history.Fault {
	fault := faultOf(kind, "n1", begin, end)
	fault.Effect = "seen"
	return fault
}

func TestRunsMustTestWhatWasAsked(t *testing.T) {
	const noEffect, unjudged, unpaired, notUpgraded = "had an effect", "availability was judged", "overlapped", "no node went"
	type faults = []history.Fault
	blocked := felt("block-port", 100, 135)
	idle := blocked
	idle.Effect = history.NoEffect
	founded := history.Phase{Of: "n1", Is: "old"}
	upgraded := []history.Phase{founded, {Of: "n1", Is: "new"}}
	for _, test := range []struct {
		name, nemeses string
		two           bool
		faults        faults
		phases        []history.Phase
		lack          string
	}{
		{name: "no nemesis", nemeses: "none"},
		{name: "no fault", nemeses: "kill", lack: noEffect},
		{name: "an unfinished fault", nemeses: "kill", faults: faults{faultOf("kill", "n1", 1, 0)}, lack: noEffect},
		{name: "only a part of a fault", nemeses: "slow-election", faults: faults{felt("kill", 1, 2)}, lack: noEffect},
		{name: "only an upgrade", nemeses: "mixed-versions,kill", faults: faults{felt("mixed-versions", 1, 2)}, phases: upgraded, lack: noEffect},
		{name: "judged", nemeses: "mix", faults: faults{blocked}, phases: upgraded},
		{name: "nothing to judge", nemeses: "mix", faults: faults{felt("kill", 100, 135)}, lack: unjudged},
		{name: "no effect to judge", nemeses: "mix", faults: faults{felt("kill", 1, 2), idle}, lack: unjudged},
		{name: "too short to judge", nemeses: "mix", faults: faults{felt("full-link", 114, 129)}, lack: unjudged},
		{name: "too few requests to judge", nemeses: "mix", faults: faults{felt("block-port", 105, 140)}, lack: unjudged},
		{name: "compounded", nemeses: "mix", faults: faults{blocked, felt("kill", 101, 102)}, lack: unjudged},
		{name: "an absence among impairments", nemeses: "mix", faults: faults{felt("away", 100, 135)}, lack: unjudged},
		{name: "an absence", nemeses: "away", faults: faults{felt("away", 100, 135)}},
		{name: "a pair", nemeses: "kill,loss", two: true, faults: faults{felt("kill", 1, 5), felt("loss", 2, 3)}},
		{name: "no pair", nemeses: "kill,loss", two: true, faults: faults{felt("kill", 1, 5), felt("loss", 6, 7)}, lack: unpaired},
		{name: "a part is no pair", nemeses: "kill,loss,compact", two: true, faults: faults{felt("compact", 1, 5), felt("kill", 2, 3)}, lack: unpaired},
		{name: "no pair is possible", nemeses: "kill", two: true, faults: faults{felt("kill", 1, 5)}},
		{name: "no upgrade", nemeses: "mixed-versions", phases: []history.Phase{founded, {Of: "n2", Is: "new"}}, lack: notUpgraded},
	} {
		r := testRun(t)
		r.program = "/programs/new"
		r.options.two = test.two
		var err error
		if r.nemeses, err = nemesis.Find(test.nemeses); err != nil {
			t.Fatal(err)
		}
		seen := evidence{ops: sentAt(answered("probes", "put", 201, 1), 116, 120, 125), faults: test.faults, phases: test.phases, nodes: 5}
		seen.ops = append(seen.ops, sentAt(answered("register", "put", 201, 1), 121, 125, 130)...)
		if test.phases != nil {
			seen.previous = "old"
		}
		r.judgeCoverage(seen)
		found := r.verdict.Anomalies
		lacks := len(found) == 1 && found[0].Kind == tooLittle && strings.Contains(found[0].What, test.lack)
		if test.lack == "" && len(found) > 0 || test.lack != "" && !lacks {
			t.Errorf("%s: anomalies %v, want %q", test.name, found, test.lack)
		}
	}
}

func TestWorkloadsMustBeServed(t *testing.T) {
	for _, w := range workload.All() {
		r := testRun(t)
		r.workloads = []workload.Workload{w}
		r.verdict.Measured = span{End: promisedTime}
		r.judgeAmount(nil)
		if len(r.verdict.Anomalies) != 2 {
			t.Errorf("%s without operations and writes: anomalies %v", w.Name(), r.verdict.Anomalies)
		}
	}
}
