package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBounds(t *testing.T) {
	for _, test := range []struct {
		bounds bounds
		turns  []float64
		want   string
	}{
		{bounds{0.7, 1.5}, []float64{1.5, 0.1, 0.7}, "0.70 s (0.10 to 1.50) met"},
		{bounds{0.7, 1.5}, []float64{1.6, 0.1, 0.1}, "0.10 s (0.10 to 1.60) not met"},
		{bounds{0.7, 1.5}, []float64{1, 0.6}, "0.80 s (0.60 to 1.00) not met"},
		{bounds{median: 1}, []float64{9, 1, 1}, "1.00 s (1.00 to 9.00) met"},
		{bounds{}, []float64{9}, "9.00 s (9.00 to 9.00) "},
	} {
		if f := test.bounds.judge("", "s", test.turns); f.Measured+" "+f.verdict() != test.want {
			t.Errorf("%v of %v: %+v, want %s", test.bounds, test.turns, f, test.want)
		}
	}
}

func TestTrialsHaveATableOfTheirOwn(t *testing.T) {
	results := []*result{testResult(t, "push-3", 1.5), testResult(t, "idle", 2)}
	got := resultsSection(results)
	for _, want := range []string{"(`idle`) | the leader | median at most 1 % | 2.00 % (2.00 to 2.00) | not met |", "| largest node | at most 150 MiB | 150 MiB | met |"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
	if bars := barsOf(results); len(bars) != 1 {
		t.Errorf("bars are %v", bars)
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
		if err := os.WriteFile(c.nodes[0].log, []byte(log), 0o600); err != nil {
			t.Fatal(err)
		}
		if won, err := c.newElections(); err != nil || won != step.want {
			t.Errorf("after %q: %d, %v, want %d", log, won, err, step.want)
		}
	}
}
