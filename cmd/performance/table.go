package main

import (
	"fmt"
	"slices"
	"strings"
)

// resultsSection is what the page says of results: machine, table and plot.
func resultsSection(results []*result) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n%s\n\n", escape(results[0].Machine.String()), turnsText(results))
	fmt.Fprintf(&b, "| what | wanted | atoll | peers | ratio to the faster peer (turns) | CPU: atoll, that peer | largest node, of %d MiB | verdict |\n", maxNodeBytes/mib)
	b.WriteString("|-|-|-|-|-|-|-|-|\n")
	for _, r := range comparisons(results) {
		writeLine(&b, resultCells(r)...)
	}
	fmt.Fprintf(&b, "\n![How much of each aim was reached](%s)\n", strings.TrimPrefix(plotName, "docs/"))
	writeFindings(&b, results)
	return b.String()
}

// writeFindings writes the table of trials, if there are any.
func writeFindings(b *strings.Builder, results []*result) {
	head := "\n| what | figure | wanted | median (turns) | verdict |\n|-|-|-|-|-|\n"
	for _, r := range results {
		if r.row.trial == nil {
			continue
		}
		what := fmt.Sprintf("%s (`%s`)", escape(r.row.what), r.Row)
		for _, f := range r.findings() {
			b.WriteString(head)
			writeLine(b, what, f.What, f.Wanted, f.Measured, f.verdict())
			head, what = "", ""
		}
	}
}

// resultCells are those of one line.
func resultCells(r *result) []string {
	checks := r.checks()
	return []string{
		fmt.Sprintf("%s (`%s`)", escape(r.row.what), r.Row),
		aimsText(checks),
		r.speedText(r.ours()),
		r.othersText(),
		r.ratioText(),
		figure(r.ours(), r.costMetric()) + ", " + figure(r.reference(), r.costMetric()),
		r.memoryText(),
		verdict(checks),
	}
}

func writeLine(b *strings.Builder, cells ...string) {
	b.WriteString("| " + strings.Join(cells, " | ") + " |\n")
}

// escape has a text mean itself in a table of Markdown.
func escape(text string) string {
	return strings.NewReplacer("|", `\|`, "<", "&lt;", "&", "&amp;").Replace(text)
}

// turnsText says how long the rows were measured, and which were not.
func turnsText(results []*result) string {
	var settings []string
	names := map[string][]string{}
	for _, r := range rows() {
		setting := "Not measured"
		if i := slices.IndexFunc(results, func(one *result) bool { return one.Row == r.name }); i >= 0 {
			setting = fmt.Sprintf("Measured with `--turns %d --duration %gs`", results[i].Turns, results[i].Seconds)
		}
		if names[setting] == nil {
			settings = append(settings, setting)
		}
		names[setting] = append(names[setting], "`"+r.name+"`")
	}
	text := settings[0] + "."
	for _, setting := range settings[1:] {
		text += fmt.Sprintf(" %s: %s.", setting, strings.Join(names[setting], ", "))
	}
	return text
}
