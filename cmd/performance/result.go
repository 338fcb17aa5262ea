package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/atollregistry/atoll/cmd/bench"
)

// result is what came of a row.
type result struct {
	row     row
	Row     string        `json:"row"`
	Machine machine       `json:"machine"`
	Report  *bench.Report `json:"report,omitempty"`
	// Turns and Seconds are --turns and --duration.
	Turns   int     `json:"turns"`
	Seconds float64 `json:"duration_seconds"`
	// Costs has those of each turn, by server.
	Costs map[string][]cost `json:"costs,omitempty"`
	// Findings are what a trial has in place of a report.
	Findings []finding `json:"findings,omitempty"`
	// NodeBytes is the most anonymous memory that a node had at any time in the row.
	NodeBytes int64 `json:"largest_own_rss_bytes,omitempty"`
}

// ours is atoll's report, and others are those of what it is compared with.
func (r *result) ours() *bench.RegistryReport {
	return &r.Report.Registries[len(r.Report.Registries)-1]
}
func (r *result) others() []bench.RegistryReport {
	return r.Report.Registries[:len(r.Report.Registries)-1]
}

// reference is the fastest of the others, by its median.
func (r *result) reference() *bench.RegistryReport {
	byMedian := func(a, b bench.RegistryReport) int {
		return cmp.Compare(a.Summary[r.row.by].Median, b.Summary[r.row.by].Median)
	}
	return new(slices.MaxFunc(r.others(), byMedian))
}

// ratio compares atoll with the reference.
func (r *result) ratio() *bench.Ratio { return r.ours().RatioTo(r.reference(), r.row.by) }

// ofBuilds reports whether two builds of atoll were compared.
func (r *result) ofBuilds() bool { return r.Report != nil && r.reference().Name == string(baseline) }

// comparisons leaves out trials.
func comparisons(results []*result) []*result {
	return slices.DeleteFunc(slices.Clone(results), func(r *result) bool { return r.row.trial != nil })
}

// complete fails for a result in which something is missing that is told of.
func (r *result) complete() error {
	if r.row.trial != nil {
		if len(r.Findings) == 0 {
			return errors.New("it has no findings")
		}
		return nil
	}
	if r.Report == nil || len(r.Report.Registries) < 2 {
		return errors.New("it is no report of two servers or more")
	}
	for _, registry := range r.Report.Registries {
		for _, turn := range registry.Turns {
			if turn.ServersError != "" {
				return fmt.Errorf("%s: %s", registry.Name, turn.ServersError)
			}
			if turn.Operations == 0 {
				return fmt.Errorf("%s did no operation in a turn%s", registry.Name, firstFault(turn))
			}
		}
	}
	if r.ratio() == nil {
		return fmt.Errorf("%s has no ratio of %s", r.Row, r.row.by)
	}
	return nil
}

// firstFault is why operations failed, as the end of a sentence.
func firstFault(turn bench.Turn) string {
	if len(turn.Errors) == 0 {
		return ""
	}
	return ", first error: " + turn.Errors[0].First
}

// resultPath is where the result of a row is kept in a folder.
func resultPath(folder, name string) string { return filepath.Join(folder, name+".json") }

// save writes the result into a folder. An earlier one of the row is gone then.
func (r *result) save(folder string) error {
	encoded, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("save report: %w", err)
	}
	if err := os.WriteFile(resultPath(folder, r.Row), append(encoded, '\n'), 0o644); err != nil {
		return fmt.Errorf("save report: %w", err)
	}
	return nil
}

// loadResult reads the result of a row from a folder.
func loadResult(folder string, r row) (*result, error) {
	loaded := &result{row: r}
	encoded, err := os.ReadFile(resultPath(folder, r.name))
	if err == nil {
		err = json.Unmarshal(encoded, loaded)
	}
	if err == nil {
		err = loaded.complete()
	}
	if err != nil {
		return nil, fmt.Errorf("report of the row %s: %w", r.name, err)
	}
	return loaded, nil
}

// loadResults reads the results for the page from a folder. It fails if that of a main row is missing, or if one
// was taken on another machine, or with other programs or rounds, than the rest.
func loadResults(folder string) (results []*result, err error) {
	for i, r := range rows() {
		loaded, err := loadResult(folder, r)
		switch missing := errors.Is(err, os.ErrNotExist); {
		case missing && i >= len(mainRows()):
			continue
		case missing:
			return nil, fmt.Errorf("%s has no report of the row %s: measure it with --only %s --out %s", folder, r.name, r.name, folder)
		case err != nil:
			return nil, err
		case loaded.ofBuilds():
			return nil, fmt.Errorf("the report of %s in %s compares two builds: measure it without --baseline", r.name, folder)
		case len(results) > 0 && (loaded.Machine != results[0].Machine || loaded.Turns != results[0].Turns || loaded.Seconds != results[0].Seconds):
			return nil, fmt.Errorf("the reports of %s and %s in %s are of different machines, programs or rounds: measure all rows anew", results[0].Row, r.name, folder)
		}
		results = append(results, loaded)
	}
	return results, nil
}
