package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

var regexCosts = []struct {
	pattern string
	count   int
	refusal string
}{
	{`regex:v\d{1,3}\.\d{1,3}-[a-f0-9]{40}`, 2 * MaxProjectRules, "<nil>"},
	{`regex:[\w.-]{1,128}`, 20, "<nil>"},
	{`regex:[a-z]{990}`, 19, "<nil>"},
	{`regex:[a-z]{990}`, 1000, "instructions together"},
	{"not:regex:(" + strings.Repeat("a?", 110) + "){1000}", 100, "more than 2500"},
	{`regex:((abcd){30}){30,}`, 1, "more than 2500"},
	{`regex:(?i)[B-\x{1e942}]`, 1, "only ASCII"},
}

func listOfPattern(pattern string, count int) string {
	return "[" + strings.Repeat("'"+pattern+"',", count) + "]"
}

func TestRegexCostIsBounded(t *testing.T) {
	for _, test := range regexCosts {
		for _, form := range []string{"immutable: [{tags: %s}]", "retention: [{keep: {tags: %s}}]", "retention: [{keep: {newest-of: [{newest: 1, tags: %s}]}}]"} {
			_, err := ParseProjectRules("a", fmt.Appendf(nil, form, listOfPattern(test.pattern, test.count)))
			if !strings.Contains(fmt.Sprint(err), test.refusal) {
				t.Errorf("%s with %d of %s: %.400v", form, test.count, test.pattern, err)
			}
		}
	}
}

func TestCostlyRegexIsRefusedOnlyWhenWritten(t *testing.T) {
	pattern := "regex:v1|(" + strings.Repeat("a", 50) + "){1000}"
	rules := &proto.Policy{Immutable: []*proto.ImmutableTags{{Repositories: []string{"a/**"}, Tags: []string{pattern}}}}
	if err := Check(rules); err != nil || !Compile(rules).Immutable("a/b", "v1") {
		t.Errorf("the stored pattern does not work: %v", err)
	}
	alloctest.Limit(t, 0)
	_, parseErr := Parse(Format(rules))
	_, editErr := EditProjectRules("a", nil, RulesEdit{Add: rules})
	for _, err := range []error{parseErr, editErr, CheckNewTags(pattern)} {
		if !strings.Contains(fmt.Sprint(err), "instructions") {
			t.Errorf("the pattern is not refused for its cost: %v", err)
		}
	}
}

func TestCoverHasBoundedMemory(t *testing.T) {
	var others []string
	for range MaxOwnRepositories {
		others = append(others, "**/a"+strings.Repeat("/*", 120))
	}
	patterns := compileRepositories(append(others, "**"))
	wanted := compileRepositories([]string{strings.Repeat("**/a/", 40) + "a"})
	alloctest.Limit(t, 10*maxCoverBytes)
	covers(patterns, &wanted[0])
}

func FuzzProjectRules(f *testing.F) {
	for _, test := range regexCosts {
		f.Add("immutable: [{tags: " + listOfPattern(test.pattern, test.count) + "}]")
	}
	f.Add("gates: [" + strings.Repeat("{},", 10_000) + "]")
	f.Fuzz(func(t *testing.T, text string) {
		alloctest.Limit(t, 2000*(len(text)+maxProjectRegexSize))
		if rules, err := ParseProjectRules("a", []byte(text)); err == nil {
			CompileProject(&proto.Project{Name: "a", Rules: rules})
		}
	})
}
