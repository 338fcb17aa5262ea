package main

import (
	"fmt"
	"slices"
	"strings"
)

// resultsSection is what the page says of results: the machine and the tables.
func resultsSection(results []*result) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n%s\n\n", escape(results[0].Machine.String()), turnsText(results))
	b.WriteString("| what | atoll | peers | ratio to the faster peer (rounds) | CPU: busiest node, all nodes, that peer | throttled: nodes, that peer | largest node |\n")
	b.WriteString("|-|-|-|-|-|-|-|\n")
	for _, r := range comparisons(results) {
		writeLine(&b, resultCells(r)...)
	}
	writeFindings(&b, results)
	return b.String()
}

// writeFindings writes the table of trials, if there are any.
func writeFindings(b *strings.Builder, results []*result) {
	head := "\n| what | figure | median (rounds) |\n|-|-|-|\n"
	for _, r := range results {
		if r.row.trial == nil {
			continue
		}
		what := fmt.Sprintf("%s (`%s`)", escape(r.row.what), r.Row)
		for _, f := range r.findings() {
			b.WriteString(head)
			writeLine(b, what, f.What, f.Measured)
			head, what = "", ""
		}
	}
}

// resultCells returns the cells of one line. A ratio says little if operations have failed, so it comes with their count.
func resultCells(r *result) []string {
	ratio := r.ratioText()
	done, failed := r.Report.Counts()
	if failed > 0 {
		ratio += fmt.Sprintf("; %d of %d operations failed", failed, done+failed)
	}
	ours, theirs := r.costOf(r.ours()), r.costOf(r.reference())
	throttled := "no cap"
	if r.row.capPercent > 0 {
		throttled = fmt.Sprintf("%.0f %%, %.0f %%", 100*ours.Throttled, 100*theirs.Throttled)
	}
	return []string{
		fmt.Sprintf("%s (`%s`)", escape(r.row.what), r.Row),
		r.speedText(r.ours()),
		r.othersText(),
		ratio,
		fmt.Sprintf("%s, %s, %s %s", two(ours.Busiest), two(ours.All), two(theirs.All), unitOf(r.costMetric()).name),
		throttled,
		r.memoryText(),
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
	text := fmt.Sprintf("Measured with `--turns %d --duration %gs`.", results[0].Turns, results[0].Seconds)
	var missing []string
	for _, r := range rows() {
		if !slices.ContainsFunc(results, func(one *result) bool { return one.Row == r.name }) {
			missing = append(missing, "`"+r.name+"`")
		}
	}
	if len(missing) > 0 {
		text += " Not measured: " + strings.Join(missing, ", ") + "."
	}
	return text
}
