package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/bench"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// testReport is that of a server with one turn, in which every metric that rows go by has a value in its unit.
func testReport(name server, by bench.Metric, value float64) bench.RegistryReport {
	turn := bench.Turn{Seconds: 1, Operations: int(value), Bytes: int64(value * 1e6), P50: value, Max: value}
	turn.Servers = &bench.Usage{}
	turn.Client = &bench.Usage{}
	median, _ := turn.Value(by)
	return bench.RegistryReport{Name: string(name), Turns: []bench.Turn{turn}, Summary: map[bench.Metric]bench.Summary{
		by: {Median: median},
	}}
}

// testResult is one of a row in which atoll has so many times as much as distribution.
func testResult(t *testing.T, name string, ratio float64) *result {
	t.Helper()
	chosen, err := (&options{}).chooseRows(name)
	if err != nil {
		t.Fatal(err)
	}
	r := chosen[0]
	res := &result{row: r, Row: name, Machine: machine{CPU: "A|B", Cores: 2}, Turns: 1, Seconds: 10, NodeBytes: maxNodeBytes}
	if r.trial != nil {
		res.Findings = []finding{bounds{median: 1}.judge("the leader", "%", []float64{ratio})}
	} else {
		res.Report = &bench.Report{Registries: []bench.RegistryReport{testReport(distribution, r.by, 100), testReport(atoll, r.by, 100*ratio)}}
	}
	return res
}

// withZot adds a second peer to a result.
func withZot(value float64) func(*result) {
	return func(r *result) {
		r.Report.Registries = slices.Insert(r.Report.Registries, 1, testReport(zot, r.row.by, value))
	}
}

func TestVerdict(t *testing.T) {
	for _, test := range []struct {
		row    string
		ratio  float64
		change func(*result)
		want   string
	}{
		{"push-3", 1.5, nil, "met"},
		{"push-3", 1.499, nil, "not met: MB/s 1.50x"},
		{"push-3", 1, withZot(200), "not met: MB/s 0.50x"},
		{"push-3", 0.9, withZot(50), "not met: MB/s 0.90x"},
		{"push-5", 0.1, nil, ""},
		{"push-5", 1, func(r *result) { r.NodeBytes += mib }, "not met: memory 151 MiB"},
		{"head-tag", 1, func(r *result) { r.others()[0].Name = string(baseline) }, ""},
		{"push-1", 2, func(r *result) { r.ours().Turns[0].Failed = 3 }, "not met: 3 of 303 operations failed"},
	} {
		r := testResult(t, test.row, test.ratio)
		if test.change != nil {
			test.change(r)
		}
		if got := verdict(r.checks()); got != test.want {
			t.Errorf("%s: %q, want %q", test.row, got, test.want)
		}
	}
}

// What can't be told is an error, and says why.
func TestComplete(t *testing.T) {
	for _, test := range []struct {
		want  string
		spoil func(*result)
	}{
		{"", func(*result) {}},
		{"no report of two servers", func(r *result) { r.Report = nil }},
		{"distribution: it has ended", func(r *result) { r.reference().Turns[0].ServersError = "it has ended" }},
		{"atoll did no operation in a turn, first error: full", func(r *result) {
			r.ours().Turns[0] = bench.Turn{Errors: []bench.Fault{{First: "full"}}}
		}},
		{"no ratio of bytes_per_second", func(r *result) { r.ours().Turns[0].Bytes = 0 }},
	} {
		r := testResult(t, "push-3", 1)
		test.spoil(r)
		if err := r.complete(); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v, want %q", err, test.want)
		}
	}
}

// Results of several runs are put together, if they are of all main rows and of one machine.
func TestLoadResults(t *testing.T) {
	folder := t.TempDir()
	for _, r := range rows() {
		if err := testResult(t, r.name, 1).save(folder); err != nil {
			t.Fatal(err)
		}
	}
	results, err := loadResults(folder)
	if err != nil || len(results) != len(rows()) || results[3].row.what != rows()[3].what || results[3].NodeBytes != maxNodeBytes {
		t.Fatalf("%d results, %v", len(results), err)
	}
	other := testResult(t, "kill-other", 1)
	other.Machine.Cores = 4
	if err := other.save(folder); err != nil {
		t.Fatal(err)
	}
	if _, err := loadResults(folder); err == nil || !strings.Contains(err.Error(), "replay-1 and kill-other") {
		t.Errorf("of two machines: %v", err)
	}
	if err := os.Remove(resultPath(folder, "kill-other")); err != nil {
		t.Fatal(err)
	}
	if results, err := loadResults(folder); err != nil || len(results) != len(rows())-1 {
		t.Errorf("without a further row: %d results, %v", len(results), err)
	}
	if err := os.Remove(resultPath(folder, "image")); err != nil {
		t.Fatal(err)
	}
	if _, err := loadResults(folder); err == nil || !strings.Contains(err.Error(), "--only image") {
		t.Errorf("without a row: %v", err)
	}
}

func TestReplaceSection(t *testing.T) {
	page := "# Title\n\n" + beginMark + "\nold\n" + endMark + "\n\nend\n"
	got, err := replaceSection(page, "new\n")
	if want := "# Title\n\n" + beginMark + "\n\nnew\n\n" + endMark + "\n\nend\n"; err != nil || got != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
	if again, err := replaceSection(got, "new"); err != nil || again != got {
		t.Errorf("a second time: %q, %v", again, err)
	}
	for _, bad := range []string{"", beginMark, endMark, endMark + beginMark, beginMark + beginMark + endMark} {
		if got, err := replaceSection(bad, "new"); err == nil {
			t.Errorf("%q becomes %q", bad, got)
		}
	}
}

// The page in docs has a place for results.
func TestPageHasMarks(t *testing.T) {
	page := filetest.Read(t, filepath.Join("..", "..", pageName))
	if _, err := replaceSection(page, "new"); err != nil {
		t.Error(err)
	}
}

func TestResultsSection(t *testing.T) {
	results := []*result{testResult(t, "push-1", 1.5), testResult(t, "push-shared", 0.5)}
	results[0].Costs = map[string][]cost{"atoll": {{1, 3, 0.9}, {9, 9, 1}, {0, 0, 0}}, "zot": {{2, 2, 1}}}
	withZot(120)(results[0])
	got := resultsSection(results)
	for _, want := range []string{
		`A\|B, 2 cores`,
		"Measured with `--turns 1 --duration 10s`. Not measured: `replay-1`, ",
		"(`push-1`) | 150 MB/s | distribution: 100 MB/s; zot: 120 MB/s | 1.2 (1.2 to 1.2) | 1.0, 3.0, 2.0 s/GB | 90 %, 100 % | 150 MiB |\n",
		"(`push-shared`) | 50 MB/s | distribution: 100 MB/s | 0.5 (0.5 to 0.5) | 0, 0, 0 s/GB | no cap | 150 MiB |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
}

func TestResultsSectionCountsFailures(t *testing.T) {
	r := testResult(t, "push-3", 2)
	r.ours().Turns[0].Failed = 3
	got := resultsSection([]*result{r})
	if !strings.Contains(got, "| 2.0 (2.0 to 2.0); 3 of 303 operations failed |") {
		t.Errorf("the failed operations are missing in\n%s", got)
	}
}

func TestReplayHasItsPercentile(t *testing.T) {
	r := testResult(t, "replay-3", 12.34)
	r.ours().Summary[bench.P99Seconds] = bench.Summary{Median: 0.0987}
	if got := r.speedText(r.ours()); got != "1200 MB/s, p99 0.099 s" {
		t.Errorf("the speed is %q", got)
	}
}

func TestSeriesValue(t *testing.T) {
	const missSeries = `atoll_cache_reads_total{result="miss"}`
	page := "# HELP atoll_cache_reads_total " + missSeries + " 9\natoll_cache_reads_total{result=\"hit\"} 5\n" + missSeries + " 2\n"
	if value, err := seriesValue(page, missSeries); err != nil || value != 2 {
		t.Errorf("%v, %v", value, err)
	}
	for _, bad := range []string{"", missSeries + " x\n", missSeries + "_more 2\n"} {
		if value, err := seriesValue(bad, missSeries); err == nil {
			t.Errorf("%q is %v", bad, value)
		}
	}
}

func TestOptions(t *testing.T) {
	folder := "--folder=" + t.TempDir()
	o, err := parseOptions([]string{folder, "--only=kill-other,main,image", "--out=x", "--write"})
	if err != nil || len(o.rows) != len(mainRows())+1 || o.rows[0].name != "replay-1" || o.turns != 5 {
		t.Errorf("%+v, %v", o, err)
	}
	for _, test := range []struct{ arg, want string }{
		{"--only=kill-other,hrd", "unknown row hrd"}, {"--turns=0", "--turns: 0"}, {"--duration=-1s", "--duration: -1s"},
		{"--nodes=0", "--nodes: 0"}, {"--write --baseline=old", "leave out --baseline"},
		{"--queue=long", "neither short nor deep"}, {"--congestion=x", "is not cubic"}, {"--only=crowd --nodes=4", "3 or 5 nodes"},
		{"--only=crowd --cases=leader", "matches no case"}, {"--distribution=none", "is for strain rows"},
		{"--write", "--write needs --out"}, {"--folder=/nowhere/at/all", "is not a folder"}, {"now", `unexpected argument "now"`},
	} {
		if _, err := parseOptions(append([]string{folder}, strings.Fields(test.arg)...)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.arg, err, test.want)
		}
	}
}

// Every row is one that the bench package takes, and has a name and a text of its own.
func TestRows(t *testing.T) {
	names := map[string]bool{}
	for _, r := range rows() {
		if names[r.name] || r.what == "" || strings.ContainsAny(r.name, ", /") {
			t.Errorf("row %+v", r)
		}
		names[r.name] = true
		if r.trial != nil {
			continue
		}
		config := r.config(&options{turns: defaultTurns, duration: defaultDuration})
		nothing := func(context.Context) error { return nil }
		config.Registries = []bench.Registry{{Name: "x", URLs: []string{"http://127.0.0.1:1"}, BeforeTurn: nothing}}
		if _, err := bench.Run(t.Context(), config); err == nil || !strings.Contains(err.Error(), "connection refused") {
			t.Errorf("%s: %v", r.name, err)
		}
	}
}
