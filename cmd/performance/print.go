package main

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// printResult tells of one row, and how long it took.
func printResult(w io.Writer, r *result, took time.Duration) error {
	fmt.Fprintf(w, "%s: %s (took %s)\n", r.Row, r.row.what, took.Round(time.Second))
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if r.row.trial == nil {
		printComparison(table, r)
	}
	for _, f := range r.findings() {
		fmt.Fprintf(table, "  %s\t%s\t%s\t%s\n", f.What, f.Measured, f.Wanted, f.verdict())
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("print result: %w", err)
	}
	_, err := fmt.Fprintln(w)
	return err
}

func printComparison(table io.Writer, r *result) {
	for _, one := range r.Report.Registries {
		spent := r.costOf(&one)
		fmt.Fprintf(table, "  %s\t%s\tCPU %s %s, busiest %s\t%.0f %% throttled, %.1f cores busy\n", one.Name, r.speedText(&one),
			two(spent.All), unitOf(r.costMetric()).name, two(spent.Busiest), 100*spent.Throttled, busyCores(one.Turns))
	}
	checks := r.checks()
	fmt.Fprintf(table, "  ratio to %s\t%s\t%s\t%s\n", r.reference().Name, r.ratioText(), aimsText(checks), verdict(checks))
}

// busyCores is how many cores a server and this program have used on average, which shows whether processors were the limit.
func busyCores(turns []bench.Turn) float64 {
	var cpu, wall float64
	for _, turn := range turns {
		cpu, wall = cpu+turn.Servers.CPUSeconds+turn.Client.CPUSeconds, wall+turn.Seconds
	}
	return cpu / wall
}
