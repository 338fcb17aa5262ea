package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/jepsen/mutant"
	"github.com/atollregistry/atoll/jepsen/workload"
)

// harnessSource returns the code that describes the anomalies which no workload finds.
func harnessSource(t *testing.T) string {
	t.Helper()
	var source strings.Builder
	for _, pattern := range []string{"*.go", "cluster/*.go", "nemesis/*.go"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") }) {
			content := filetest.ReadBytes(t, file)
			source.Write(content)
		}
	}
	return source.String()
}

func TestMutantsCauseAnomaliesThatExist(t *testing.T) {
	known := []string{
		workload.NotLinearizable, workload.Lost, workload.Stale, workload.WrongBytes, workload.Dangling, workload.Torn, workload.Refused,
		workload.Forbidden, notRecovered, statesDiffer, endedByItself, shardGone, falseAlarm, unavailable,
	}
	source := harnessSource(t)
	for _, m := range mutant.All() {
		for _, symptom := range m.Causes {
			if !slices.Contains(known, symptom.Kind) {
				t.Errorf("%s: no check finds %q", m.Name, symptom.Kind)
			}
			if !strings.Contains(source, symptom.Words) {
				t.Errorf("%s: no check says %q", m.Name, symptom.Words)
			}
		}
	}
}

func TestOnlyItsOwnAnomaliesCatchAMutant(t *testing.T) {
	m := mutant.Mutant{Causes: []mutant.Symptom{{Kind: workload.Lost}, {Kind: notRecovered, Words: "all is well"}}}
	for anomaly, caught := range map[workload.Anomaly]bool{
		{Workload: "images", Kind: workload.Lost}:                              true,
		{Workload: "closing checks: all is well", Kind: notRecovered}:          true,
		{Workload: "nemesis", Kind: notRecovered, What: "not so: all is well"}: true,
		{Workload: "nemesis", Kind: notRecovered, What: "n1 is not ready"}:     false,
		{Workload: "closing checks: all is well", Kind: statesDiffer}:          false,
		{Workload: "run", Kind: tooLittle}:                                     false,
	} {
		if got := causedBy(m, []workload.Anomaly{anomaly}); len(got) > 0 != caught {
			t.Errorf("%+v: caught by %v", anomaly, got)
		}
	}
	said := notCaught(m, []workload.Anomaly{{Workload: "run", Kind: endedByItself}}).Error()
	if !strings.Contains(said, `["lost" "not recovered: all is well"]`) || !strings.Contains(said, "other reasons: run: ended by itself (1)") {
		t.Errorf("a run that failed for another reason: %s", said)
	}
}
