package needtest

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
)

// observedTest records how a test ends.
type observedTest struct {
	testing.TB
	outcome string
}

func (o *observedTest) Name() string          { return "TestExample" }
func (o *observedTest) Skip(...any)           { o.end("skipped") }
func (o *observedTest) Skipf(string, ...any)  { o.end("skipped") }
func (o *observedTest) Fatalf(string, ...any) { o.end("failed") }

func (o *observedTest) end(outcome string) {
	o.outcome = outcome
	runtime.Goexit()
}

func TestWhichTestsRun(t *testing.T) {
	for _, c := range []struct{ tests, ci, program, outcome, listed string }{
		{program: "go", outcome: "skipped"},
		{ci: "true", program: "no-such-program", outcome: "skipped"},
		{tests: "all", program: "go", outcome: "ran"},
		{tests: "ALL", program: "go", outcome: "failed"},
		{tests: "all", program: "no-such-program", outcome: "skipped", listed: "TestExample: no-such-program is not installed\n"},
		{tests: "all", ci: "true", program: "no-such-program", outcome: "failed"},
	} {
		list := filepath.Join(t.TempDir(), "skipped")
		t.Setenv("TESTS", c.tests)
		t.Setenv("TESTS_SKIPPED", list)
		t.Setenv("CI", c.ci)

		test := &observedTest{TB: t, outcome: "ran"}
		var running sync.WaitGroup
		running.Go(func() { Programs(test, c.program) })
		running.Wait()

		listed, _ := os.ReadFile(list) // An empty list has no file.
		if test.outcome != c.outcome || string(listed) != c.listed {
			t.Errorf("%+v: the test %s, and the list has %q", c, test.outcome, listed)
		}
	}
}

func TestWhichTestsWithNodesRun(t *testing.T) {
	defer func(before func() bool) { isAskedFor, quickWithNodes = before, nil }(isAskedFor)
	for _, c := range []struct {
		tests   string
		quick   []string
		named   bool
		outcome string
	}{
		{outcome: "ran"},
		{quick: []string{"TestExample"}, outcome: "ran"},
		{quick: []string{"TestOther"}, outcome: "skipped"},
		{quick: []string{"TestOther"}, named: true, outcome: "ran"},
		{quick: []string{"TestOther"}, tests: "most", outcome: "ran"},
		{quick: []string{"TestOther"}, tests: "all", outcome: "ran"},
	} {
		t.Setenv("TESTS", c.tests)
		isAskedFor = func() bool { return c.named }
		KeepQuick(c.quick...)

		test := &observedTest{TB: t, outcome: "ran"}
		var running sync.WaitGroup
		running.Go(func() { Nodes(test) })
		running.Wait()
		if test.outcome != c.outcome {
			t.Errorf("%+v: the test %s", c, test.outcome)
		}
	}
}

func TestSeeds(t *testing.T) {
	for value, want := range map[string][]uint64{"": {1, 2}, "20270101": {1, 2, 202701010000, 202701010001}, "today": nil} {
		t.Setenv("TESTS_SEED", value)
		test := &observedTest{TB: t}
		var seeds []uint64
		var running sync.WaitGroup
		running.Go(func() { seeds = Seeds(test, 1, 2) })
		running.Wait()
		if !slices.Equal(seeds, want) || (test.outcome == "failed") != (want == nil) {
			t.Errorf("with %q, the seeds are %v, and the outcome is %q", value, seeds, test.outcome)
		}
	}
}
