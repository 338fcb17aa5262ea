package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/atollregistry/atoll/jepsen/mutant"
	"github.com/atollregistry/atoll/jepsen/workload"
)

// maxRecordBytes bounds a line of a file of records.
const maxRecordBytes = 1 << 20

// Record is the summary of a verdict, one line of JSON.
type Record struct {
	Began     time.Time     `json:"began"`
	Program   string        `json:"program"`
	Previous  string        `json:"previous,omitempty"`
	Mutant    string        `json:"mutant,omitempty"`
	Workloads string        `json:"workloads"`
	Nemesis   string        `json:"nemesis"`
	Floating  bool          `json:"floating,omitempty"`
	Filled    bool          `json:"filled,omitempty"`
	Two       bool          `json:"two,omitempty"`
	Seed      uint64        `json:"seed"`
	Nodes     int           `json:"nodes"`
	Topology  string        `json:"topology,omitempty"`
	Time      time.Duration `json:"time_ns"`

	Operations map[string]Counts `json:"operations"`
	// Faults counts all faults, Effects those with a visible effect.
	Faults  int `json:"faults"`
	Effects int `json:"effects"`
	// Anomalies counts all, Lost those that are lost writes. Caught lists their kinds with their numbers; for a mutant,
	// only those that it should cause.
	Anomalies int    `json:"anomalies"`
	Lost      int    `json:"lost"`
	Caught    string `json:"caught,omitempty"`
	// Gap is the longest time without an answer for one kind of operation, GapOf that kind. Writes is the longest time from a
	// fault to the next acknowledged write.
	Gap    time.Duration `json:"gap_ns"`
	GapOf  string        `json:"gap_of,omitempty"`
	Writes time.Duration `json:"writes_ns"`
	// Settled is how long the closing checks took.
	Settled time.Duration `json:"settled_ns"`
}

// record summarizes a verdict.
func (v *Verdict) record() Record {
	r := Record{
		Began: v.Began.UTC().Truncate(time.Second), Program: v.Program, Previous: v.Previous, Mutant: v.Mutant, Workloads: v.Workloads, Nemesis: v.Nemesis, Two: v.Two,
		Seed: v.Seed, Nodes: v.Nodes, Topology: v.Topology, Floating: v.Floating, Filled: v.Filled, Time: v.Time, Operations: v.Operations,
		Anomalies: len(v.Anomalies), Caught: kinds(v.Anomalies), Settled: v.Settled,
	}
	if m, ok := mutant.Named(v.Mutant); ok {
		r.Caught = kinds(causedBy(m, v.Anomalies))
	}
	for kind, count := range v.Faults {
		r.Faults += count
		r.Effects += v.Effects[kind]
	}
	for _, a := range v.Anomalies {
		if a.Kind == workload.Lost {
			r.Lost++
		}
	}
	for _, f := range v.Figures {
		if f.Gap.Length() > r.Gap {
			r.Gap, r.GapOf = f.Gap.Length(), f.Workload+" "+f.Kind
		}
	}
	for _, recovery := range v.Recoveries {
		if recovery.Asked {
			r.Writes = max(r.Writes, recovery.Took)
		}
	}
	return r
}

// printRecords prints a record for each verdict, in the order of the runs.
func printRecords(w io.Writer, files []string) error {
	var records []Record
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		v := &Verdict{}
		if err := json.Unmarshal(content, v); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		records = append(records, v.record())
	}
	slices.SortStableFunc(records, func(a, b Record) int { return a.Began.Compare(b.Began) })
	encoder := json.NewEncoder(w)
	for _, r := range records {
		if err := encoder.Encode(r); err != nil {
			return err
		}
	}
	return nil
}

// readRecords reads files of records.
func readRecords(files []string) (records []Record, err error) {
	for _, name := range files {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(file)
		lines.Buffer(nil, maxRecordBytes)
		for number := 1; lines.Scan(); number++ {
			var r Record
			if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
				return nil, errors.Join(fmt.Errorf("%s:%d: %w", name, number, err), file.Close())
			}
			records = append(records, r)
		}
		if err := errors.Join(lines.Err(), file.Close()); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return records, nil
}
