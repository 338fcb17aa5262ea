package main

import (
	"encoding/xml"
	"fmt"
	"strings"
)

// Measures of the plot, in its own units, which are pixels if it is not scaled.
const (
	plotWidth    = 880
	plotLabel    = 130 // where bars begin: row names stand before
	plotBars     = 520 // the length of a bar at plotMaxSpeed
	plotBar      = 18
	plotStep     = 30
	plotTop      = 64
	plotMaxSpeed = 5.0 // a bar ends there, however far its value goes
	plotMargin   = 16
	plotBaseline = 14 // of a text below the top of its bar
)

// plotStyle has colours for light and dark pages. Text is never on a bar.
const plotStyle = `text{font:13px sans-serif;fill:#1f2328}.title{font-weight:bold}.back{fill:#ffffff}.faster{fill:#2a7ab8}.slower{fill:#c4561b}.range{stroke:#1f2328;stroke-width:2}.peer{stroke:#1f2328;stroke-dasharray:4 3}` +
	`@media(prefers-color-scheme:dark){text{fill:#e6edf3}.back{fill:#0d1117}.faster{fill:#58a6dd}.slower{fill:#e8864f}.range,.peer{stroke:#e6edf3}}`

// bar is one row that compares atoll with its peers.
type bar struct {
	name, label string
	// These are atoll's speeds as multiples of the faster peer's.
	median, worst, best float64
}

// barsOf leaves out trials, which have no peers.
func barsOf(results []*result) (bars []bar) {
	for _, r := range comparisons(results) {
		bars = append(bars, newBar(r))
	}
	return bars
}

// newBar inverts a ratio of times, so that a longer bar is always faster.
func newBar(r *result) bar {
	ratio := r.ratio()
	unit := unitOf(r.row.by)
	label := fmt.Sprintf("%.2fx the %s", ratio.OfMedians, unit.name)
	if unit == seconds {
		return bar{name: r.Row, label: label, median: 1 / ratio.OfMedians, worst: 1 / ratio.Max, best: 1 / ratio.Min}
	}
	return bar{name: r.Row, label: label, median: ratio.OfMedians, worst: ratio.Min, best: ratio.Max}
}

// plot returns an SVG image with a bar for each comparison.
func plot(results []*result) string {
	bars := barsOf(results)
	height := plotTop + plotStep*len(bars) + plotMargin
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img">`+"\n<style>%s</style>\n", plotWidth, height, plotStyle)
	fmt.Fprintf(&b, `<rect class="back" width="%d" height="%d"/>`+"\n", plotWidth, height)
	writeText(&b, plotMargin, 24, "title", "Speed relative to the faster peer, which is at the dashed line: longer is faster")
	writeText(&b, plotMargin, 44, "", "The bar is the median, and the line on it goes from the worst round to the best.")
	for i, one := range bars {
		one.write(&b, plotTop+plotStep*i)
	}
	peer := plotX(1)
	fmt.Fprintf(&b, `<line class="peer" x1="%[1]d" y1="%[2]d" x2="%[1]d" y2="%[3]d"/>`+"\n</svg>\n", peer, plotTop-8, height-plotMargin/2)
	return b.String()
}

// write draws the bar with its top at y.
func (o *bar) write(b *strings.Builder, y int) {
	class := "slower"
	if o.median >= 1 {
		class = "faster"
	}
	writeText(b, plotMargin, y+plotBaseline, "", o.name)
	fmt.Fprintf(b, `<rect class="%s" x="%d" y="%d" width="%d" height="%d"/>`+"\n", class, plotLabel, y, plotX(o.median)-plotLabel, plotBar)
	middle := y + plotBar/2
	fmt.Fprintf(b, `<line class="range" x1="%d" y1="%d" x2="%d" y2="%d"/>`+"\n", plotX(o.worst), middle, plotX(o.best), middle)
	writeText(b, max(plotX(o.median), plotX(o.best), plotX(1))+8, y+plotBaseline, "", o.label)
}

// plotX is where a speed is, from left to right.
func plotX(speed float64) int { return plotLabel + int(min(speed, plotMaxSpeed)/plotMaxSpeed*plotBars) }

func writeText(b *strings.Builder, x, y int, class, text string) {
	fmt.Fprintf(b, `<text class="%s" x="%d" y="%d">`, class, x, y)
	_ = xml.EscapeText(b, []byte(text)) // a Builder takes everything
	b.WriteString("</text>\n")
}
