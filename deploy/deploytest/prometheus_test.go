//go:build linux

package deploytest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// Rules wait for up to an hour. So promtool gets what real nodes report, as if it lasted for so many steps:
// gauges stay, ages grow, and counters go on as they did between two scrapes.
const step, steps = 4 * time.Minute, 17

var metricName = regexp.MustCompile(`\b(atoll|process)_\w+`)

// prometheus scrapes a cluster.
type prometheus struct {
	t       *testing.T
	cluster *nodetest.Cluster
	targets map[string]string // addresses by instance
	// clients, if not nil, does what happens between two scrapes.
	clients func()
}

func watch(t *testing.T, c *nodetest.Cluster) *prometheus {
	p := &prometheus{t: t, cluster: c, targets: map[string]string{}}
	for _, m := range c.Members {
		p.targets[m.Config.Name] = m.Config.Operations.Listen
	}
	return p
}

// scrape returns the values of some metrics, and of up, by series.
func (p *prometheus) scrape(metrics []string) map[string]float64 {
	values := map[string]float64{}
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	for instance, address := range p.targets {
		text := "up 0\n"
		page, err := requesttest.Read(client.Get("http://" + address + "/metrics"))
		if err == nil && page.StatusCode == http.StatusOK {
			text = "up 1\n" + page.Text
		}
		for line := range strings.Lines(text) {
			series, number, _ := strings.CutLast(line, " ")
			name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
			if name != "up" && !slices.Contains(metrics, name) {
				continue
			}
			value, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
			check(p.t, err)
			values[fmt.Sprintf(`%s{job="atoll",instance=%q,%s}`, name, instance, labels)] = value
		}
	}
	return values
}

// lasting returns promtool's input, and which of its series are not 0.
func (p *prometheus) lasting(metrics []string) (input []map[string]string, active []string) {
	before := p.scrape(metrics)
	after := before
	if p.clients != nil {
		p.clients()
		after = p.scrape(metrics)
	}
	for series, value := range after {
		growth := 0.0
		switch {
		case value == 0:
		case strings.Contains(series, "_total{"), strings.Contains(series, "_bucket{"):
			growth = value - before[series]
		case strings.Contains(series, "_age_seconds{"):
			growth = step.Seconds()
		case strings.Contains(series, "_timestamp_seconds{"):
			value -= float64(time.Now().Unix() + 1) // promtool's clock begins at 0
		}
		if value != 0 {
			active = append(active, series)
		}
		input = append(input, map[string]string{"series": series, "values": fmt.Sprintf("%f%+fx%d", value, growth, steps)})
	}
	slices.Sort(active)
	return input, active
}

// await waits until each query has exactly the given series at the last step, all with the value 1.
func (p *prometheus) await(what string, metrics []string, queries map[string][]string) {
	p.t.Helper()
	rules, err := filepath.Abs(rulesFile)
	check(p.t, err)
	var tests []any
	for query, all := range queries {
		var samples []any
		for _, series := range all {
			samples = append(samples, map[string]any{"labels": series, "value": 1})
		}
		tests = append(tests, map[string]any{"expr": query, "eval_time": (steps * step).String(), "exp_samples": samples})
	}
	file := filepath.Join(p.t.TempDir(), "test.yaml")
	defer func(began time.Time) { p.t.Logf("%s: after %s", what, time.Since(began).Round(time.Second)) }(time.Now())
	var judged []string
	var again time.Time
	var verdict error
	p.cluster.Eventually(patience, what, func() error {
		input, active := p.lasting(metrics)
		if slices.Equal(active, judged) && time.Now().Before(again) {
			return verdict // promtool costs more than all the rest
		}
		judged, again = active, time.Now().Add(20*time.Second)
		test, err := json.Marshal(map[string]any{
			"rule_files": []string{rules}, "evaluation_interval": step.String(),
			"tests": []any{map[string]any{"interval": step.String(), "input_series": input, "promql_expr_test": tests}},
		})
		check(p.t, err)
		_, verdict = output(exec.Command("promtool", "test", "rules", write(p.t, file, string(test))))
		return verdict
	})
}

// expect waits until these alerts fire, and no other.
func (p *prometheus) expect(cause string, alerts ...string) {
	p.t.Helper()
	var series []string
	for _, alert := range alerts {
		series = append(series, fmt.Sprintf("{alertname=%q}", alert))
	}
	metrics := metricName.FindAllString(filetest.Read(p.t, rulesFile), -1)
	p.await(cause, metrics, map[string][]string{`group by (alertname) (ALERTS{alertstate="firing"})`: series})
}

// expectAnswers waits until each query has a result.
func (p *prometheus) expectAnswers(what string, queries []string) {
	p.t.Helper()
	want := map[string][]string{}
	for _, query := range queries {
		want["group("+query+")"] = []string{"{}"}
	}
	p.await(what, metricName.FindAllString(strings.Join(queries, " "), -1), want)
}
