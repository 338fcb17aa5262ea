//go:build linux

package deploytest

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const rulesFile, dashboardFile = "../prometheus/alerts.yaml", "../grafana/atoll.json"

type rule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

func rules(t *testing.T) (all []rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	check(t, yaml.Unmarshal([]byte(read(t, rulesFile)), &file))
	for _, group := range file.Groups {
		all = append(all, group.Rules...)
	}
	return all
}

// dashboardQueries returns what Grafana asks for the job atoll.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	check(t, json.Unmarshal([]byte(read(t, dashboardFile)), &dashboard))
	variables := strings.NewReplacer("$namespace", ".*", "$job", "atoll", "$__rate_interval", "5m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	if len(queries) == 0 {
		t.Fatal("the dashboard asks nothing")
	}
	return queries
}

func needPromtool(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		skip(t, "promtool is not installed")
	}
}

func TestRules(t *testing.T) {
	t.Parallel()
	needPromtool(t)
	run(t, "promtool", "test", "rules", "../prometheus/alerts_test.yaml", "../prometheus/alerts_slow_test.yaml")
	deploy, err := filepath.Abs("..")
	check(t, err)
	settings := strings.ReplaceAll(read(t, "../prometheus/scrape.yaml"), "/usr/share/atoll", deploy)
	run(t, "promtool", "check", "config", write(t, filepath.Join(t.TempDir(), "prometheus.yml"), settings))
}

func TestEachAlertIsTestedAndExplained(t *testing.T) {
	for _, r := range rules(t) {
		_, page, _ := strings.Cut(r.Annotations["runbook_url"], "/docs/")
		for file, want := range map[string]string{
			"../prometheus/alerts_test.yaml": fmt.Sprintf(`alertname=%q,alertstate="firing"`, r.Alert),
			"alerts_test.go":                 fmt.Sprintf("%q", r.Alert),
			"../../docs/monitoring.md":       fmt.Sprintf("| [%s](%s) | %s |", r.Alert, strings.TrimPrefix(page, "monitoring.md"), r.Labels["severity"]),
		} {
			if !strings.Contains(read(t, file), want) {
				t.Errorf("%s lacks %s", file, want)
			}
		}
	}
}
