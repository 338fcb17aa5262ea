package policy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

const surveyed = `rules:
- {repositories: ["**"], subjects: [authenticated], rights: [pull]}
- {repositories: ["secret/**", "pay/web", "pay/api"], subjects: ["group:devs"], rights: [push]}
- {repositories: ["**"], subjects: ["user:op"], rights: [operate]}
- {repositories: ["pay/*"], subjects: ["user:adm"], rights: [admin]}
`

func surveyedCluster(t *testing.T) *Compiled {
	t.Helper()
	return compileText(t, surveyed).WithProjects(NewProjects([]*Project{
		CompileProject(&proto.Project{Name: "pay", Members: []*proto.Member{
			{Subject: "group:payers", Role: proto.Role_ROLE_DEVELOPER}, {Subject: "user:lea", Role: proto.Role_ROLE_OWNER},
		}}),
		CompileProject(&proto.Project{Name: "base", Visibility: proto.Visibility_VISIBILITY_PUBLIC}),
	}))
}

func TestSurveyReasons(t *testing.T) {
	c := surveyedCluster(t)
	for scope, want := range map[Scope]string{
		{"pay/api", false}: "2 group:devs pay/api|3 user:op **|4 user:adm pay/*|owner user:lea pay/**|developer group:payers pay/**",
		{"pay", true}:      "2 group:devs pay/web partly|2 group:devs pay/api partly|3 user:op **|4 user:adm pay/* partly|owner user:lea pay/**|developer group:payers pay/**",
		{"base/os", false}: "1 authenticated **|3 user:op **|public anonymous base/**",
		{"secret", true}:   "1 authenticated **|2 group:devs secret/**|3 user:op **",
	} {
		var got []string
		for _, r := range c.Survey(scope).Reasons() {
			line := strings.TrimPrefix(fmt.Sprint(r.Rule), "0") + r.Role + r.Visibility + " " + r.Subject + " " + r.Repositories
			if r.Partly {
				line += " partly"
			}
			got = append(got, line)
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%s: %q, want %s", scope, got, want)
		}
	}
}

func TestSurveyOfOneSubject(t *testing.T) {
	c := surveyedCluster(t)
	robot := Subject{Kind: Robot, Name: "pay+ci", Project: "pay", Own: ownOf(t, "push pay/api", "pull **")}
	foreign := Subject{Kind: Robot, Name: "base+ci", Project: "base", Own: ownOf(t, "pull **")}
	for _, test := range []struct {
		who            Subject
		scope          Scope
		rights, partly Rights
	}{
		{Subject{Kind: User, Name: "ann"}, Scope{"pay", true}, 0, 0},
		{Subject{Kind: User, Name: "op"}, Scope{"pay", true}, Operate, 0},
		{Subject{Kind: User, Name: "lea"}, Scope{"pay", true}, All, 0},
		{Subject{Kind: User, Name: "adm"}, Scope{"pay", true}, 0, All},
		{Subject{Kind: User, Name: "adm"}, Scope{"pay/api", false}, All, 0},
		{robot, Scope{"pay", true}, Pull, Push},
		{robot, Scope{"other", true}, Pull, 0},
		{foreign, Scope{"pay", true}, 0, 0},
	} {
		survey := c.Survey(test.scope)
		if got := survey.Of(test.who); got.Rights != test.rights || got.Partly != test.partly || survey.AdministeredBy(test.who) != test.rights.Has(Admin) {
			t.Errorf("%s in %s: %+v, want %s, and partly %s", test.who, test.scope, got, test.rights, test.partly)
		}
	}
}

func TestPrivateProjectWithholds(t *testing.T) {
	c := surveyedCluster(t)
	for name, want := range map[string]int{"ann": 1, "lea": 0} {
		who := Subject{Kind: User, Name: name}
		if withheld, closed := c.Withheld(who, "pay/api"), c.ClosedTo(who, c.Matches(who)[0]); len(withheld) != want || len(closed) != want {
			t.Errorf("%s: withheld are %+v, and closed are %q", name, withheld, closed)
		}
		if withheld := c.Withheld(who, "base/os"); len(withheld) > 0 {
			t.Errorf("%s: a public project withholds %+v", name, withheld)
		}
	}
}

// drawnCluster returns a random policy with projects, and subjects to ask about.
func drawnCluster(t *testing.T, random *rand.Rand) (*Compiled, []Subject) {
	t.Helper()
	pick := func(words string) string { all := strings.Fields(words); return all[random.IntN(len(all))] }
	const (
		patterns = "** a/** b/** c/** a a/x a/* */x **/y b/x/** c/y * *a/**"
		members  = "user:ann user:ldap:Bob group:g group:ldap:G robot:ci robot:a+ci robot:b+ci"
		rights   = "pull pull push delete admin"
	)
	p := &proto.Policy{}
	for range random.IntN(5) {
		rule := &proto.PolicyRule{Repositories: []string{pick(patterns), pick(patterns)}, Rights: []string{pick(rights)}}
		rule.Subjects = []string{pick(members + " anonymous authenticated authenticated user:* robot:* group:** robot:a+* user:ldap:*")}
		if random.IntN(10) == 0 {
			rule.Repositories, rule.Rights = []string{"**"}, []string{"operate"}
		}
		rule.SparePrivate = random.IntN(4) == 0
		p.Rules = append(p.Rules, rule)
	}
	var projects []*Project
	for _, name := range []string{"a", "b"} {
		projects = append(projects, CompileProject(&proto.Project{
			Name: name, Visibility: proto.Visibility(random.IntN(3)), Members: []*proto.Member{{Subject: pick(members), Role: proto.Role(1 + random.IntN(4))}},
		}))
	}
	own := func() Own { return ownOf(t, pick(rights)+" "+pick(patterns), "pull "+pick(patterns)) }
	return Compile(p).WithProjects(NewProjects(projects)).WithPublicForbidden(random.IntN(4) == 0), []Subject{
		{}, {Kind: User, Name: "ann"}, {Kind: User, Name: "cat", Groups: []string{"g"}},
		{Kind: User, Name: "ldap:bob", Groups: []string{"ldap:g"}, IgnoresCase: true},
		{Kind: Robot, Name: "ci", Groups: []string{"g"}, Own: own()},
		{Kind: Robot, Name: "a+ci", Project: "a", Own: own()}, {Kind: Robot, Name: "b+ci", Project: "b", Own: own()},
	}
}

// A survey of one repository says exactly what requests get. That of a project says nothing that does not hold, and leaves nothing out.
func TestSurveyAgreesWithRights(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	reasons := 0
	for round := range 150 {
		c, subjects := drawnCluster(t, random)
		for _, who := range subjects {
			for _, first := range []string{"a", "b", "c"} {
				whole := c.Survey(Scope{first, true}).Of(who)
				for _, rest := range []string{"", "/x", "/y", "/x/y"} {
					survey := c.Survey(Scope{first + rest, false})
					want, one := c.Rights(who, first+rest), survey.Of(who)
					if one.Rights&All != want || one.Partly != 0 || one.Rights.Has(Operate) != c.Operates(who) {
						t.Fatalf("round %d: %s in %s: %+v, want %s", round, who, first+rest, one, want)
					}
					if !want.Has(whole.Rights&All) || !(whole.Rights | whole.Partly).Has(want) {
						t.Fatalf("round %d: %s has %s in %s, but %+v in the project", round, who, want, first+rest, whole)
					}
					listed := survey.Reasons()
					reasons += len(one.Reasons)
					for _, r := range one.Reasons {
						same := func(l Reason) bool {
							return l.Rule == r.Rule && l.Rights == r.Rights && strings.EqualFold(l.Subject, r.Subject)
						}
						if isOwn := r.Rule == 0 && r.Project == ""; !isOwn && !slices.ContainsFunc(listed, same) {
							t.Fatalf("round %d: %s has %+v in %s, which is not among %+v", round, who, r, first+rest, listed)
						}
					}
				}
			}
		}
	}
	if reasons < 1000 {
		t.Errorf("the drawn clusters give only %d reasons for a permission", reasons)
	}
}
