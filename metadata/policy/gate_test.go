package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestGatesAreParsedAndFormatted(t *testing.T) {
	p, err := Parse([]byte(`
rules:
  - {repositories: ["prod/**"], subjects: ["robot:scanner", anonymous], rights: [bypass-gates]}
  - {repositories: ["**"], subjects: ["user:root"], rights: [admin]}
gates:
  - repositories: ["prod/**"]
    signed-by: [release]
    attestations: ["https://spdx.dev/Document"]
    vulnerabilities: {severity: high, fixed: true, ignore-unrated: true}
    mode: enforce
  - {repositories: ["**"], vulnerabilities: {severity: critical}}
`))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Parse(Format(p)); err != nil || Diff(p, again) != "" {
		t.Errorf("formatted, it is %s: %v", Format(p), err)
	}
	rules, err := ParseProjectRules("prod", []byte(`gates: [{repositories: ["**"], signed-by: [team]}]`))
	if err != nil {
		t.Fatal(err)
	}
	if rules, err = EditProjectRules("prod", rules, RulesEdit{Add: &proto.Policy{Immutable: []*proto.ImmutableTags{{Repositories: []string{"prod/**"}, Tags: []string{"v*"}}}}}); err != nil {
		t.Fatal(err)
	}
	c := Compile(p).WithProjects(Projects{}.With(CompileProject(&proto.Project{Name: "prod", Rules: rules})))
	for repository, want := range map[string]string{
		"prod/app": "[gate 1 of the policy gate 2 of the policy gate 1 of project prod]", "dev/app": "[gate 2 of the policy]",
	} {
		if got := fmt.Sprint(c.Gates(repository)); got != want {
			t.Errorf("%s has %s, want %s", repository, got, want)
		}
	}
	scanner := Subject{Kind: Robot, Name: "scanner"}
	if !c.BypassesGates(scanner, "prod/app") || c.Rights(scanner, "prod/app") != Pull {
		t.Error("the right gives no bypass, or more than pull")
	}
	if c.BypassesGates(scanner, "dev/app") || c.BypassesGates(Subject{Kind: User, Name: "root"}, "prod/app") || c.BypassesGates(Subject{}, "prod/app") {
		t.Error("somebody bypasses gates without the right")
	}
	if CheckOwn([]*proto.PolicyRule{{Repositories: []string{"prod/**"}, Rights: []string{RightBypass}}}) == nil {
		t.Error("a robot can have the right without the policy")
	}
}

func TestFaultyGates(t *testing.T) {
	for gate, want := range map[string]string{
		`{signed-by: [a]}`:                                       "has no repositories",
		`{repositories: [a]}`:                                    "it requires nothing",
		`{repositories: [a], signed-by: []}`:                     "signed-by is empty",
		`{repositories: [a], signed-by: ["*"]}`:                  "can't be the name of a signer",
		`{repositories: [a], signed_by: [a]}`:                    "unknown key",
		`{repositories: [a], signed-by: [a], mode: block}`:       "mode must be one of report, enforce",
		`{repositories: [a], attestations: [spdx]}`:              "is no predicate type",
		`{repositories: [a], vulnerabilities: {fixed: true}}`:    "has no severity",
		`{repositories: [a], vulnerabilities: {severity: huge}}`: "severity must be one of low, medium, high, critical",
		`{repositories: [a], vulnerabilities: high}`:             "must be a mapping",
	} {
		if _, err := Parse([]byte("rules: []\ngates: [" + gate + "]")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", gate, err, want)
		}
	}
	if _, err := ParseProjectRules("team", []byte(`gates: [{repositories: ["prod/**"], signed-by: [a]}]`)); !strings.Contains(fmt.Sprint(err), "outside the project") {
		t.Errorf("a gate for another project: %v", err)
	}
}
