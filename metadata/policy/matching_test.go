package policy

import (
	"fmt"
	"slices"
	"testing"
)

const directoryRules = `
rules:
  - {repositories: [a], subjects: ["user:ldap:ANN", "user:sso:ANN"], rights: [pull]}
  - {repositories: [b], subjects: ["group:ldap:Kernel Team", "group:ldap:BÜRO"], rights: [push]}
  - {repositories: [c, d], subjects: ["group:ldap:Team-*"], rights: [delete]}
  - {repositories: [e], subjects: ["group:LDAP:staff"], rights: [pull]}
`

func compileText(t testing.TB, text string) *Compiled {
	t.Helper()
	return Compile(mustParse(t, text))
}

func TestDirectoriesIgnoreCase(t *testing.T) {
	rules := compileText(t, directoryRules)
	for _, c := range []struct {
		name, group string
		ignoresCase bool
		want        []int
	}{
		{"ldap:Ann", "ldap:kernel team", true, []int{1, 2}},
		{"ldap:bob", "ldap:büro", true, []int{2}},
		{"ldap:bob", "ldap:TEAM-A", true, []int{3}},
		{"ldap:bob", "ldap:staff", true, nil}, // The rule is for another prefix.
		{"sso:Ann", "sso:staff", false, nil},
		{"sso:ANN", "sso:staff", false, []int{1}},
	} {
		var got []int
		for _, match := range rules.Matches(Subject{Kind: User, Name: c.name, Groups: []string{c.group}, IgnoresCase: c.ignoresCase}) {
			got = append(got, match.Rule)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s in %s: rules %v, want %v", c.name, c.group, got, c.want)
		}
	}
	if FoldCase("ldap:adm\u0130ns") == "ldap:admins" {
		t.Error("a dotted capital I is taken for an i")
	}
}

func inManyGroups() Subject {
	who := Subject{Kind: User, Name: "ldap:bob", IgnoresCase: true}
	for i := range 2000 {
		who.Groups = append(who.Groups, fmt.Sprintf("ldap:Team-Europe-Finance-Controlling-Project-%04d", i))
	}
	who.Groups = append(who.Groups, "ldap:other", "ldap:Büro")
	return who
}

func TestNeededGroups(t *testing.T) {
	rules, who := compileText(t, directoryRules), inManyGroups()
	if got := rules.NeededGroups(who); !slices.Equal(got, []string{who.Groups[0], "ldap:Büro"}) {
		t.Errorf("%d groups are needed: %.200s", len(got), fmt.Sprint(got))
	}
	if grants := rules.Explain(who, "c"); len(grants) != 1 || !rules.Rights(who, "b").Has(Push) {
		t.Errorf("%d grants by one pattern, and in b: %s", len(grants), rules.Rights(who, "b"))
	}
}
