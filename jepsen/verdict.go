package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/nemesis"
	"github.com/atollregistry/atoll/jepsen/workload"
)

const (
	// notRecovered: the cluster did not recover after the faults were healed.
	notRecovered = "not recovered"
	// statesDiffer: two nodes have different states at the same log index.
	statesDiffer = "states differ"
	// endedByItself: a process ended without a fault that allows it.
	endedByItself = "ended by itself"
	// exitSlack is how long after a fault the end of a node may still be due to it.
	exitSlack = 20 * time.Second
	// maxExits bounds the anomalies for ends of one node.
	maxExits = 3
	// tooLittle: too little happened for the run to show anything.
	tooLittle = "too little was done"
	// minimumWrites is the rate of acknowledged writes per second that each workload needs.
	minimumWrites = 0.1
	// verdictFile is the verdict's name in the run's folder.
	verdictFile = "verdict.json"
	// maxShown bounds the anomalies that are printed; the file has all.
	maxShown = 20
)

// span is a part of the run.
type span struct {
	Begin time.Duration `json:"begin_ns"`
	End   time.Duration `json:"end_ns"`
}

// Counts are the operations of a workload by outcome.
type Counts struct {
	OK      int `json:"ok"`
	Fail    int `json:"fail"`
	Unknown int `json:"unknown"`
}

// Verdict is the result of a run.
type Verdict struct {
	Workloads string        `json:"workloads"`
	Nemesis   string        `json:"nemesis"`
	Floating  bool          `json:"floating,omitempty"`
	Filled    bool          `json:"filled,omitempty"`
	Two       bool          `json:"two"`
	Mutant    string        `json:"mutant,omitempty"`
	Seed      uint64        `json:"seed"`
	Nodes     int           `json:"nodes"`
	Topology  string        `json:"topology,omitempty"`
	Time      time.Duration `json:"time_ns"`
	Began     time.Time     `json:"began"`
	// Program is the SHA-256 of the program under test.
	Program string `json:"program"`
	// Previous is the program that formed the cluster, as the history calls it, if the run upgraded it.
	Previous string `json:"previous,omitempty"`
	// Measured is the time in which clients worked, Settled how long the closing checks took after it.
	Measured span          `json:"measured"`
	Settled  time.Duration `json:"settled_ns"`

	Operations map[string]Counts `json:"operations"`
	// Faults counts the faults of each kind, and Effects those with a visible effect.
	Faults    map[string]int     `json:"faults"`
	Effects   map[string]int     `json:"effects"`
	Anomalies []workload.Anomaly `json:"anomalies"`
	// Exits are unexpected ends of processes.
	Exits []cluster.Exit `json:"exits"`
	// Figures and Recoveries are those of clients behind a balancer.
	Figures    []history.Figures  `json:"figures"`
	Recoveries []history.Recovery `json:"recoveries"`
}

// Valid reports whether there are no anomalies.
func (v *Verdict) Valid() bool { return len(v.Anomalies) == 0 }

// Broken reports whether there are anomalies of the cluster, not only of the run.
func (v *Verdict) Broken() bool {
	return slices.ContainsFunc(v.Anomalies, func(a workload.Anomaly) bool { return a.Kind != tooLittle })
}

// anomaly adds an anomaly that no workload found.
func (v *Verdict) anomaly(kind, format string, args ...any) {
	v.Anomalies = append(v.Anomalies, workload.Anomaly{Workload: "run", Kind: kind, What: fmt.Sprintf(format, args...)})
}

// judge completes the verdict. whole is false for an interrupted run.
func (r *run) judge(c *cluster.Cluster, whole bool) {
	v := r.verdict
	seen := r.evidence()
	ops, faults := seen.ops, seen.faults
	v.Operations, v.Faults, v.Effects = make(map[string]Counts), make(map[string]int), make(map[string]int)
	for _, fault := range faults {
		v.Faults[fault.Kind]++
		if hadEffect(fault) {
			v.Effects[fault.Kind]++
		}
	}
	writes := v.count(ops)
	v.Figures = history.Measure(ops, faults, v.Measured.Begin, v.Measured.End)
	v.Recoveries = history.Recoveries(ops, faults, workload.IsWrite)
	ids := make(map[string]string)
	for _, n := range append(c.Members(), c.Spares()...) {
		ids[n.Name] = n.ID()
		v.Exits = append(v.Exits, n.Exits()...)
	}
	r.judgeExits(faults)
	r.judgeLogs(faults, ids)
	r.judgeAvailability(seen)
	r.judgeSpace(ops)
	if slices.ContainsFunc(v.Anomalies, func(a workload.Anomaly) bool { return a.Kind == notRecovered }) {
		return // the rest would follow from it
	}
	if whole {
		r.judgeAmount(writes)
		r.judgeCoverage(seen)
	}
	r.judgeFailures(ops, faults)
	for _, recovery := range v.Recoveries {
		if recovery.Asked && !recovery.Recovered {
			v.anomaly(notRecovered, "no write was acknowledged after %s of %s at %s", recovery.Fault.Kind, recovery.Fault.Target, recovery.Fault.Begin.Round(time.Millisecond))
		}
	}
}

// count counts the operations within the measured time, and returns the acknowledged writes of each workload.
func (v *Verdict) count(ops []history.Op) (writes map[string]int) {
	writes = make(map[string]int)
	for _, op := range ops {
		if op.Call >= v.Measured.End {
			continue
		}
		counts := v.Operations[op.Workload]
		switch op.Outcome {
		case history.OK:
			counts.OK++
			if workload.IsWrite(op) {
				writes[op.Workload]++
			}
		case history.Fail:
			counts.Fail++
		default:
			counts.Unknown++
		}
		v.Operations[op.Workload] = counts
	}
	return writes
}

// judgeAmount finds workloads that did too little.
func (r *run) judgeAmount(writes map[string]int) {
	v := r.verdict
	seconds := (v.Measured.End - v.Measured.Begin).Seconds()
	for _, w := range r.workloads {
		if rate := float64(v.Operations[w.Name()].OK) / seconds; rate < w.MinimumOps() {
			v.anomaly(tooLittle, "%s had %.2f acknowledged operations per second, less than %.2f: the run shows nothing", w.Name(), rate, w.MinimumOps())
		}
		if rate := float64(writes[w.Name()]) / seconds; rate < minimumWrites {
			v.anomaly(tooLittle, "%s had %.2f acknowledged writes per second, less than %.2f: the run shows nothing", w.Name(), rate, minimumWrites)
		}
	}
}

// judgeExits finds nodes that ended although no fault explains it.
func (r *run) judgeExits(faults []history.Fault) {
	may, told := make(map[string]bool), make(map[string]int)
	for _, n := range nemesis.All() {
		may[n.Name] = n.Exits
	}
	for _, exit := range r.verdict.Exits {
		at := r.history.Since(exit.Time)
		excused := slices.ContainsFunc(faults, func(fault history.Fault) bool {
			around := fault.Begin <= at && (fault.End == 0 || at <= fault.End+exitSlack)
			return around && may[fault.Kind] && fault.Names(exit.Node)
		})
		// Release 0.7.0 waits for its calls to silent nodes when it stops, which can outlast the short timeout here.
		if excused || exit.Program == r.previous && exit.IsSlowStop() {
			continue
		}
		if told[exit.Node]++; told[exit.Node] <= maxExits {
			r.verdict.anomaly(endedByItself, "%s ended at %s (%s), which no fault explains: %s", exit.Node, at.Round(time.Millisecond), exit.How, lastLines(exit.Tail))
		}
	}
}

// deaths are the faults that only clients of the node itself may notice. Others wait at most.
var deaths = []string{"kill", "kill-leader", "rolling", "mixed-versions", "clone", "lose-zone"}

// judgeFailures finds failed requests of balanced clients at times without a fault, or with only another node's process down.
// Any floating address may have been on the node that is down.
func (r *run) judgeFailures(ops []history.Op, faults []history.Fault) {
	for _, op := range ops {
		if !op.Balanced || op.Outcome == history.OK || op.Status != 0 && op.Status < http.StatusInternalServerError {
			continue
		}
		excused := slices.ContainsFunc(faults, func(fault history.Fault) bool {
			around := fault.Begin <= op.Return && (fault.End == 0 || op.Call <= fault.End+history.Settling)
			return around && (!slices.Contains(deaths, fault.Kind) || fault.Names(op.Node) || r.verdict.Floating)
		})
		if !excused {
			r.verdict.anomaly(workload.Refused, "%s %s of %s failed on %s at %s without a fault: status %d, %s",
				op.Workload, op.Kind, op.Key, op.Node, op.Return.Round(time.Millisecond), op.Status, op.Error)
		}
	}
}

func lastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-2):], " | ")
}

// report prints the verdict, and writes it to the run's folder with a timeline.
func (r *run) report() error {
	v := r.verdict
	encoded, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	notes := make([]string, len(v.Anomalies))
	for i, a := range v.Anomalies {
		notes[i] = fmt.Sprintf("%s: %s: %s", a.Workload, a.Kind, a.What)
		if i < maxShown {
			r.say("ANOMALY %s", notes[i])
		}
	}
	var page bytes.Buffer
	title := fmt.Sprintf("%s under %s, seed %d", v.Workloads, v.Nemesis, v.Seed)
	err = errors.Join(
		history.WriteTimeline(&page, title, r.history.Ops(), r.history.Faults(), r.history.Phases(), notes),
		os.WriteFile(filepath.Join(r.dir, "timeline.html"), page.Bytes(), 0o644),
		os.WriteFile(filepath.Join(r.dir, verdictFile), encoded, 0o644),
	)
	for name, counts := range v.Operations {
		r.say("%-10s %6d ok %5d fail %5d unknown", name, counts.OK, counts.Fail, counts.Unknown)
	}
	r.say("faults: %v, with effect: %v", v.Faults, v.Effects)
	word := "VALID"
	if !v.Valid() {
		word = fmt.Sprintf("INVALID: %d anomalies", len(v.Anomalies))
	}
	r.say("%s: %s", word, r.dir)
	return err
}
