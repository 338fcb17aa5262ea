//go:build linux

package deploytest

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

const rulesFile, dashboardFile = "../prometheus/alerts.yaml", "../grafana/atoll.json"

type rule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

func rules(t *testing.T) (all []rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	check(t, yaml.Unmarshal([]byte(filetest.Read(t, rulesFile)), &file))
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
	check(t, json.Unmarshal([]byte(filetest.Read(t, dashboardFile)), &dashboard))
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
	needtest.Programs(t, "promtool")
}

func TestRules(t *testing.T) {
	t.Parallel()
	needPromtool(t)
	run(t, "promtool", "test", "rules", "../prometheus/alerts_test.yaml", "../prometheus/alerts_slow_test.yaml")
	deploy, err := filepath.Abs("..")
	check(t, err)
	settings := strings.ReplaceAll(filetest.Read(t, "../prometheus/scrape.yaml"), "/usr/share/atoll", deploy)
	run(t, "promtool", "check", "config", write(t, filepath.Join(t.TempDir(), "prometheus.yml"), settings))
}

// firingSample matches the labels of a sample that says that an alert fires.
var firingSample = regexp.MustCompile(`^ALERTS\{alertname="(\w+)",alertstate="firing"`)

// alertsTestedByPromtool returns the alerts that one of promtool's tests expects both to be silent and to fire.
func alertsTestedByPromtool(t *testing.T) map[string]bool {
	t.Helper()
	var file struct {
		Tests []struct {
			Rules []struct {
				Alertname string
				Expected  []any `yaml:"exp_alerts"`
			} `yaml:"alert_rule_test"`
			Queries []struct {
				Expected []struct{ Labels string } `yaml:"exp_samples"`
			} `yaml:"promql_expr_test"`
		}
	}
	check(t, yaml.Unmarshal([]byte(filetest.Read(t, "../prometheus/alerts_test.yaml")), &file))
	tested := map[string]bool{}
	for _, test := range file.Tests {
		silent := map[string]bool{}
		for _, r := range test.Rules {
			if len(r.Expected) == 0 {
				silent[r.Alertname] = true
			}
		}
		for _, query := range test.Queries {
			for _, sample := range query.Expected {
				if match := firingSample.FindStringSubmatch(sample.Labels); match != nil && silent[match[1]] {
					tested[match[1]] = true
				}
			}
		}
	}
	return tested
}

// alertsTestedOnNodes returns the alerts that a test in alerts_test.go waits for, by passing them to prometheus.expect.
func alertsTestedOnNodes(t *testing.T) map[string]bool {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "alerts_test.go", nil, 0)
	check(t, err)
	tested := map[string]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return strings.HasPrefix(n.Name.Name, "Test")
		case *ast.CallExpr:
			if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "expect" {
				for _, alert := range n.Args[1:] { // The first argument describes the cause.
					tested[strings.Trim(types.ExprString(alert), `"`)] = true
				}
			}
		}
		return true
	})
	return tested
}

// alertSection matches the heading of an alert in the manual, and the severity with which its text begins.
var alertSection = regexp.MustCompile(`(?m)^### (Atoll\w+)\n\n\*\*(\w+)\*\*`)

// severitiesInManual returns the severity of each alert that has a section in the manual.
func severitiesInManual(t *testing.T) map[string]string {
	t.Helper()
	severities := map[string]string{}
	for _, match := range alertSection.FindAllStringSubmatch(filetest.Read(t, "../../docs/alerts.md"), -1) {
		severities[match[1]] = strings.ToLower(match[2])
	}
	return severities
}

func TestEachAlertIsTestedAndExplained(t *testing.T) {
	all, byPromtool, onNodes, severities := rules(t), alertsTestedByPromtool(t), alertsTestedOnNodes(t), severitiesInManual(t)
	if len(all) == 0 {
		t.Fatalf("%s has no rules", rulesFile)
	}
	for _, r := range all {
		if !byPromtool[r.Alert] {
			t.Errorf("no test in alerts_test.yaml expects both that %s is silent and that it fires", r.Alert)
		}
		if !onNodes[r.Alert] {
			t.Errorf("no test in alerts_test.go waits for %s to fire on real nodes", r.Alert)
		}
		if url, want := r.Annotations["runbook_url"], "/docs/alerts.md#"+strings.ToLower(r.Alert); !strings.HasSuffix(url, want) {
			t.Errorf("the runbook_url of %s is %q, which should end in %s", r.Alert, url, want)
		}
		if got, found := severities[r.Alert]; !found || got != r.Labels["severity"] {
			t.Errorf("docs/alerts.md lacks a section \"### %s\" that begins with the severity %q in bold", r.Alert, r.Labels["severity"])
		}
		delete(severities, r.Alert)
	}
	for alert := range severities {
		t.Errorf("docs/alerts.md explains %s, which is not in %s", alert, rulesFile)
	}
}
