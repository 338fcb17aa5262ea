package harbor

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func TestDeletesMore(t *testing.T) {
	const translated = `rules: []
immutable: [{repositories: [p/app], tags: ["v*"]}]
retention:
- repositories: ["p/**"]
  keep: {newest: 5, newest-of: [{tags: ["pr-*"], newest: 3}], pushed-within: 7d, pulled-within: 30d, tags: [latest], by-image: true}
  untagged-after: 2d
  newest-untagged: 4
`
	parse := func(text string) *proto.Policy {
		parsed, err := policy.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	for _, c := range []struct {
		old, next string
		// more is the answer after the change, and undone the one for the opposite change.
		more, undone bool
	}{
		{"", "", false, false},
		{"p/**", "p/a*", false, false},
		{"p/**", "q/**", false, true},
		{"newest: 5", "newest: 6", false, true},
		{"newest: 3", "newest: 4", false, true},
		{`"pr-*"`, `"pr-*", "dev-*"`, true, true},
		{"7d", "8d", false, true},
		{"30d", "31d", false, true},
		{"2d", "3d", false, true},
		{"untagged: 4", "untagged: 5", false, true},
		{"  untagged-after: 2d\n  newest-untagged: 4\n", "", false, true},
		{"[latest]", "[latest, main]", false, true},
		{"[latest]", `["*"]`, false, true},
		{"[latest]", "[latest], labels: [keep]", false, true},
		{", by-image: true", "", true, true},
		{"[p/app]", "[p/other]", true, false},
		{"retention:", "retention:\n- {repositories: [p/app], keep: {newest: 1}}", false, true},
		{"retention:", "retention:\n- {repositories: [p/app], expire-by-label: true}", false, true},
	} {
		before := parse(translated)
		after := parse(strings.Replace(translated, c.old, c.next, 1))
		if more, undone := deletesMore("p/app", before, after), deletesMore("p/app", after, before); more != c.more || undone != c.undone {
			t.Errorf("%q for %q deletes more: %t, and the opposite: %t", c.next, c.old, more, undone)
		}
	}
	for _, rule := range []string{"untagged-after: 9d", "expire-by-label: true"} {
		if !deletesMore("p/app", nil, parse("rules: []\nretention: [{repositories: [p/app], "+rule+"}]")) {
			t.Errorf("%s deletes no more than no rule", rule)
		}
	}
}
