package apply

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata/policy"
)

func TestOnlyNewListsWithARegularExpressionAreRefused(t *testing.T) {
	const rules = `{rules: [], retention: [{repositories: [app], keep: {tags: ["regex:v1,v2"]}}]}`
	f := newFixture(t)
	for _, text := range []string{
		"policy: " + rules,
		`projects: {pay: {rules: {retention: [{keep: {newest-of: [{tags: ["regex:v1,v2"], newest: 1}]}}]}}}`,
		`edge-groups: {gpu: {warm: [{repositories: app, tags: "regex:v1,v2"}]}}`,
	} {
		if _, err := f.try(keeping, text); err == nil || !strings.Contains(err.Error(), "and a comma") {
			t.Errorf("%s: %v", text, err)
		}
	}
	stored, err := policy.Parse([]byte(rules))
	f.must(err)
	f.must(f.Store.PutPolicy(t.Context(), 0, stored))
	f.wantChanges(pruning, f.dumped())
	f.applied(keeping, "policy: "+strings.Replace(rules, "keep: {", "keep: {newest: 5, ", 1))
}
