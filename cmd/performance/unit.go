package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/cmd/bench"
)

// unit is how people read a metric.
type unit struct {
	name string
	// scale is what the metric is multiplied with.
	scale float64
}

// unitOf knows the metrics that rows go by.
func unitOf(metric bench.Metric) unit {
	switch metric {
	case bench.BytesPerSecond:
		return unit{"MB/s", 1e-6}
	case bench.OperationsPerSecond:
		return unit{"operations/s", 1}
	case bench.P99Seconds:
		return unit{"s", 1}
	case bench.CPUPerGB:
		return unit{"s/GB", 1}
	case bench.CPUPerOperation:
		return unit{"ms/operation", 1e3}
	}
	return unit{string(metric), 1}
}

// figure writes a metric's median, or a dash where there is none.
func figure(registry *bench.RegistryReport, metric bench.Metric) string {
	summary, ok := registry.Summary[metric]
	if !ok {
		return "-"
	}
	u := unitOf(metric)
	return two(summary.Median*u.scale) + " " + u.name
}

// two writes a number with two significant digits. Rounds differ by more than a third digit would show.
func two(value float64) string {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.1e", value), 64) // It is a number.
	if rounded == 0 {
		return "0"
	}
	return fmt.Sprintf("%.*f", max(0, 1-int(math.Floor(math.Log10(rounded)))), rounded)
}

// speedText is what a server has reached. Requests of a replay differ in size, so it also has their 99th percentile.
func (r *result) speedText(server *bench.RegistryReport) string {
	if r.row.load.Workload == "replay" {
		return figure(server, r.row.by) + ", p99 " + figure(server, bench.P99Seconds)
	}
	return figure(server, r.row.by)
}

// costMetric is what servers' CPU time is told by, as their speed is: operations or bytes.
func (r *result) costMetric() bench.Metric {
	if r.row.by == bench.OperationsPerSecond {
		return bench.CPUPerOperation
	}
	return bench.CPUPerGB
}

// ratioText is the ratio of medians, with those of turns.
func (r *result) ratioText() string {
	ratio := r.ratio()
	return fmt.Sprintf("%.1f (%.1f to %.1f)", ratio.OfMedians, ratio.Min, ratio.Max)
}

// othersText is what each of the others has reached.
func (r *result) othersText() string {
	var texts []string
	for _, other := range r.others() {
		texts = append(texts, other.Name+": "+r.speedText(&other))
	}
	return strings.Join(texts, "; ")
}

// memoryText is the anonymous memory of the largest node.
func (r *result) memoryText() string { return fmt.Sprintf("%d MiB", r.NodeBytes/mib) }
