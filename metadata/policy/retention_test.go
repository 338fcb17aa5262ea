package policy

import (
	"fmt"
	"strings"
	"testing"
)

const withLimits = `rules: []
retention:
  - repositories: ["ci/**"]
    keep: {newest: 10, pushed-within: 14d, pulled-within: 90m, tags: ["v*", "latest"]}
    untagged-after: 7d
quotas:
  - {repositories: ["team/**", team/a/app], bytes: 1.5GiB, warn: 90%}
  - {repositories: ["team/**", "**"], bytes: 2TB, tags: 5}
`

func TestQuotasOfARepository(t *testing.T) {
	c := Compile(mustParse(t, withLimits))
	for repository, want := range map[string]string{"team/a/app": "[team/a/app team/** **]", "team": "[team/** **]", "teams/app": "[**]", "team/a/app/x": "[team/** **]"} {
		if got := fmt.Sprint(c.Quotas(repository)); got != want {
			t.Errorf("%s has the quotas %s, want %s", repository, got, want)
		}
	}
	team := Scope{"team", true}
	if got, _ := c.Quota(team); got != (Quota{team, 3 << 29, 5, 85}) {
		t.Errorf("%#v has not the lowest of each limit", got)
	}
}

func TestRetentionAndQuotasAreWrittenAndCompared(t *testing.T) {
	p := mustParse(t, withLimits)
	if diff := Diff(p, mustParse(t, string(Format(p)))); diff != "" {
		t.Errorf("Format changes the policy:\n%s", diff)
	}
	for _, change := range []struct {
		from, to string
		same     bool
	}{{"10", "11", false}, {"14d", "13d", false}, {"90m", "2h", false}, {"v*", "w*", false}, {"7d", "8d", false}, {"2TB", "3TB", true}, {"90%", "91%", true}, {"tags: 5", "tags: 6", true}} {
		next := mustParse(t, strings.Replace(withLimits, change.from, change.to, 1))
		if diff := Diff(p, next); !strings.Contains(diff, change.to) || SameRetention(p, next) != change.same {
			t.Errorf("%+v: the same retention: %t, and the difference\n%s", change, SameRetention(p, next), diff)
		}
	}
}

func TestFaultsOfRetentionAndQuotas(t *testing.T) {
	for text, want := range map[string]string{
		`retention: [{repositories: [a]}]`:                      "retention 1: it says nothing",
		`retention: [{repositories: [a], keep: {}}]`:            "every tag would go",
		`retention: [{repositories: [a], keep: }]`:              "line 2: keep is empty",
		`retention: [{repositories: [a], keep: {newset: 1}}]`:   `unknown key "newset"`,
		`retention: [{repositories: [a], keep: {newest: -1}}]`:  "not a count",
		`retention: [{repositories: [a], untagged-after: 7}]`:   "line 2: untagged-after: \"7\" is not a time",
		`retention: [{repositories: [a], untagged-after: [1]}]`: "must be a single value",
		`retention: [{repositories: [a], untagged-after: 0}]`:   "more than 0",
		`quotas: [{repositories: [a]}]`:                         "limits nothing",
		`quotas: [{repositories: [a], bytes: 0}]`:               "more than 0",
		`quotas: [{repositories: [a], bytes: 2X}]`:              "not a size",
		`quotas: [{repositories: [a], tags: 1, warn: 0.8}]`:     "not a share",
		`quotas: [{repositories: ["a/*"], tags: 1}]`:            "or for a prefix",
	} {
		if _, err := Parse([]byte("rules: []\n" + text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
