package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestBounds(t *testing.T) {
	for _, test := range []struct {
		bounds bounds
		turns  []float64
		want   string
	}{
		{bounds{0.7, 1.5}, []float64{1.5, 0.1, 0.7}, "0.70 s (0.10 to 1.5) met"},
		{bounds{0.7, 1.5}, []float64{1.6, 0.1, 0.1}, "0.10 s (0.10 to 1.6) not met"},
		{bounds{0.7, 1.5}, []float64{1, 0.6}, "0.80 s (0.60 to 1.0) not met"},
		{bounds{median: 1}, []float64{9, 1, 1}, "1.0 s (1.0 to 9.0) met"},
		{bounds{}, []float64{9}, "9.0 s (9.0 to 9.0) "},
	} {
		if f := test.bounds.judge("", "s", test.turns); f.Measured+" "+f.verdict() != test.want {
			t.Errorf("%v of %v: %+v, want %s", test.bounds, test.turns, f, test.want)
		}
	}
}

func TestTrialsHaveATableOfTheirOwn(t *testing.T) {
	results := []*result{testResult(t, "push-3", 1.5), testResult(t, "idle", 2)}
	got := resultsSection(results)
	for _, want := range []string{"(`idle`) | the leader | 2.0 % (2.0 to 2.0) |\n", "| largest node | 150 MiB |\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
}

// The page has only figures, but the command also prints the aims and whether they were met.
func TestPrintedResultsHaveVerdicts(t *testing.T) {
	for _, test := range []struct{ row, want string }{
		{"push-3", "2.0 (2.0 to 2.0) at least 1.5x the MB/s met"},
		{"idle", "the leader 2.0 % (2.0 to 2.0) median at most 1 % not met"},
		{"idle", "largest node 150 MiB at most 150 MiB met"},
	} {
		var printed strings.Builder
		if err := printResult(&printed, testResult(t, test.row, 2), 0); err != nil {
			t.Fatal(err)
		}
		got := strings.Join(strings.Fields(printed.String()), " ")
		if !strings.Contains(got, test.want) {
			t.Errorf("%q is missing in %q", test.want, got)
		}
	}
}

// An election counts once, even if its line is read while it is written.
func TestNewElections(t *testing.T) {
	c, log := &cluster{nodes: []*node{{log: filepath.Join(t.TempDir(), "log")}}}, ""
	for _, step := range []struct {
		more string
		want int
	}{{"leadership won\nleadership lost\nleader", 1}, {"", 0}, {"ship won\nleadership won\n", 2}} {
		log += step.more
		filetest.Write(t, c.nodes[0].log, log)
		if won, err := c.newElections(); err != nil || won != step.want {
			t.Errorf("after %q: %d, %v, want %d", log, won, err, step.want)
		}
	}
}
