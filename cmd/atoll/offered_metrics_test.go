package main

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	metricType   = regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`)
	metricSample = regexp.MustCompile(`(?m)^([a-z_]+)(?:\{(.*)\})? \S+$`)
	metricLabel  = regexp.MustCompile(`([a-z_]+)="((?:[^"\\]|\\.)*)"`)
	metricName   = regexp.MustCompile(`"(atoll_(?:address|advisories_ecosystem|audit|clients|edge|gateway_ca|heal|images|issuer|log|redirects|reporters|scrub|secrets|standby)_[a-z_]*[a-z])"`)
)

// metricWords are the labels whose values are a few words that alerts are written with.
var metricWords = []string{"condition", "direction", "kind", "limit", "result", "state"}

// offeredMetrics lists metrics with their types and labels. Two appear only while there
// is something to repair, atoll_repair_running and atoll_repair_waiting: a test of
// package node has them.
func offeredMetrics(t *testing.T, today offers, text string) {
	t.Helper()
	labels := map[string][]string{}
	for _, sample := range metricSample.FindAllStringSubmatch(text, -1) {
		name := strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(sample[1], "_bucket"), "_sum"), "_count")
		for _, label := range metricLabel.FindAllStringSubmatch(sample[2], -1) {
			if label[1] == "le" {
				continue
			}
			if !slices.Contains(labels[name], label[1]) {
				labels[name] = append(labels[name], label[1])
			}
			if slices.Contains(metricWords, label[1]) {
				today.add(t, fmt.Sprintf("metric %s (%s %s)", name, label[1], label[2]), "")
			}
		}
	}
	for _, metric := range metricType.FindAllStringSubmatch(text, -1) {
		is := metric[2]
		if by := labels[metric[1]]; len(by) > 0 {
			is += " by " + strings.Join(by, ", ")
		}
		today.add(t, "metric "+metric[1], is)
	}
}

// offeredMetricNames lists by their names in the source those metrics that the node of this test may lack, such as those of edges,
// standbys and issuers.
func offeredMetricNames(t *testing.T, today offers) {
	t.Helper()
	sources := os.DirFS("../../node")
	err := fs.WalkDir(sources, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(sources, path)
		for _, name := range metricName.FindAllSubmatch(source, -1) {
			today.add(t, "metric-name "+string(name[1]), "")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
