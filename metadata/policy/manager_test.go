package policy

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// ownOf makes rules of a robot's own from texts such as "push team/app".
func ownOf(t testing.TB, rules ...string) Own {
	t.Helper()
	var made []*proto.PolicyRule
	for _, rule := range rules {
		right, repositories, _ := strings.Cut(rule, " ")
		made = append(made, &proto.PolicyRule{Rights: []string{right}, Repositories: strings.Fields(repositories)})
	}
	if err := CheckOwn(made); err != nil {
		t.Fatal(err)
	}
	return CompileOwn(made)
}

const delegation = `rules:
- {repositories: ["team/**", "tools/*"], subjects: ["group:leads"], rights: [admin]}
- {repositories: ["base/**"], subjects: [authenticated, "robot:*"], rights: [pull]}
- {repositories: ["team/**"], subjects: ["robot:team-*"], rights: [push]}
- {repositories: ["live/**"], subjects: ["robot:deploy-*", "group:deployers"], rights: [push]}
- {repositories: ["**"], subjects: ["robot:root", "user:root"], rights: [operate]}
- {repositories: ["team/**"], subjects: ["robot:scanner-*", "user:sam"], rights: [bypass-gates]}
`

func TestManages(t *testing.T) {
	c := Compile(mustParse(t, delegation))
	lead := Subject{Kind: User, Name: "ann", Groups: []string{"leads"}}
	robot := func(name string, own ...string) Subject {
		return Subject{Kind: Robot, Name: name, Own: ownOf(t, own...)}
	}
	grouped := robot("ci", "push team/app")
	grouped.Groups = []string{"deployers"}
	person := robot("ci", "push team/app")
	person.Kind = User
	for _, test := range []struct {
		name  string
		who   Subject
		robot Subject
		want  bool
	}{
		{"one repository", lead, robot("ci", "push team/app"), true},
		{"all of the team's", lead, robot("ci", "admin team/**", "pull tools/* team"), true},
		{"more than the team's", lead, robot("ci", "pull team/app", "pull live/app"), false},
		{"everything", lead, robot("ci", "pull **"), false},
		{"where the manager only pulls", lead, robot("ci", "pull base/debian"), false},
		{"no rights of its own", lead, robot("ci"), false},
		{"rules for the name, within their rights", lead, robot("team-ci", "pull team/app"), true},
		{"rules for the name, beyond their rights", lead, robot("deploy-app", "push team/app"), false},
		{"a group beyond their rights", lead, grouped, false},
		{"a robot that operates", lead, robot("root", "push team/app"), false},
		{"a name that bypasses gates", lead, robot("scanner-team", "pull team/app"), false},
		{"as the manager does", Subject{Kind: User, Name: "sam", Groups: lead.Groups}, robot("scanner-team", "pull team/app"), true},
		{"a person", lead, person, false},
		{"somebody else", Subject{Kind: User, Name: "bob"}, robot("ci", "pull team/app"), false},
		{"nobody", Subject{}, robot("ci", "pull team/app"), false},
		{"another robot, by its own right", robot("boss", "admin team/**"), robot("ci", "push team/app"), true},
		{"another robot, beyond its own right", robot("boss", "admin team/app"), robot("ci", "push team/**"), false},
	} {
		if got := c.Manager(test.who).Manages(test.robot); got != test.want {
			t.Errorf("%s: %v", test.name, got)
		}
	}
	if beyond := c.Manager(lead).Beyond(ownOf(t, "pull team/app tools/a/b", "push live/*")); beyond != "tools/a/b" {
		t.Errorf("%q is named as beyond", beyond)
	}
}

// What a robot has of its own counts beside the policy, for it alone.
func TestOwn(t *testing.T) {
	c := Compile(mustParse(t, delegation))
	ci := Subject{Kind: Robot, Name: "ci", Own: ownOf(t, "push team/app", "pull tools/**")}
	for repository, want := range map[string]string{"team/app": "pull, push", "tools/a/b": "pull", "base/debian": "pull", "team/api": "nothing"} {
		if got := c.Rights(ci, repository).String(); got != want {
			t.Errorf("it may do in %s: %s, want %s", repository, got, want)
		}
	}
	if grants := c.Explain(ci, "team/app"); len(grants) != 1 || grants[0] != (Grant{Subject: "robot:ci", Repositories: "team/app", Rights: Pull | Push}) {
		t.Errorf("explained as %+v", grants)
	}
	if got := strings.Join(c.Readable(ci, []string{"base/debian", "live/app", "team/api", "team/app", "tools/a"}), " "); got != "base/debian team/app tools/a" {
		t.Errorf("readable are %s", got)
	}
	everything := Subject{Kind: Robot, Name: "ci", Own: ownOf(t, "admin **")}
	if !c.AnyRight(ci) || c.Administers(ci) || !c.Administers(everything) || c.Operates(everything) {
		t.Error("a robot's own rights give more or less than they say")
	}
	if rights := c.Rights(Subject{Kind: User, Name: "ci", Own: ci.Own}, "team/app"); rights != 0 {
		t.Errorf("a user has %v by what robots have", rights)
	}
}

func TestCheckOwn(t *testing.T) {
	rule := func(rights, repositories string, subjects ...string) *proto.PolicyRule {
		return &proto.PolicyRule{Rights: strings.Fields(rights), Repositories: strings.Fields(repositories), Subjects: subjects}
	}
	if err := CheckOwn([]*proto.PolicyRule{rule("pull delete", "team/** app"), rule("admin", strings.Repeat("a ", MaxOwnRepositories-2))}); err != nil {
		t.Error(err)
	}
	for name, wrong := range map[string]*proto.PolicyRule{
		"no repository": rule("pull", ""), "no right": rule("", "a"), "no such right": rule("own", "a"), "no pattern": rule("pull", "A"), "to operate": rule("operate", "**"),
		"a subject": rule("pull", "a", "user:ann"), "too many": rule("pull", strings.Repeat("a ", MaxOwnRepositories+1)), "too many rights": rule(strings.Repeat("pull ", 6), "a"),
	} {
		if CheckOwn([]*proto.PolicyRule{wrong}) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestOwnersGetNoPrivilegesByTheirRobots(t *testing.T) {
	owners := []*proto.Member{{Subject: "user:lea", Role: proto.Role_ROLE_OWNER}, {Subject: "user:sam", Role: proto.Role_ROLE_OWNER}}
	c := Compile(mustParse(t, `rules:
- {repositories: ["**"], subjects: ["robot:pay+scanner*", "user:sam"], rights: [bypass-gates]}
- {repositories: ["**"], subjects: ["robot:pay+root"], rights: [operate]}
- {repositories: ["live/**"], subjects: ["robot:pay+ci"], rights: [push]}
`)).WithProjects(Projects{}.With(CompileProject(&proto.Project{Name: "pay", Members: owners})))
	for _, test := range []struct {
		owner, robot string
		want         bool
	}{{"lea", "pay+ci", true}, {"lea", "pay+scanner-2", false}, {"sam", "pay+scanner-2", true}, {"sam", "pay+root", false}} {
		if got := c.Manager(user(test.owner)).Manages(projectRobot(test.robot)); got != test.want {
			t.Errorf("%s manages %s: %t", test.owner, test.robot, got)
		}
	}
}
