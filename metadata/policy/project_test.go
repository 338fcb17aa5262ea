package policy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// newProject returns a valid project. Members are written as SUBJECT=ROLE.
func newProject(t testing.TB, name, visibility, rules string, members ...string) *proto.Project {
	t.Helper()
	p := &proto.Project{Name: name}
	var err error
	if p.Visibility, err = ParseVisibility(visibility); err != nil {
		t.Fatal(err)
	}
	if p.Rules, err = ParseProjectRules(name, []byte(rules)); err != nil {
		t.Fatal(err)
	}
	for _, member := range members {
		subject, name, _ := strings.Cut(member, "=")
		role, _ := ParseRole(name) // CheckProject finds a wrong one.
		p.Members = append(p.Members, &proto.Member{Subject: subject, Role: role})
	}
	slices.SortFunc(p.Members, func(a, b *proto.Member) int { return strings.Compare(a.GetSubject(), b.GetSubject()) })
	if err := CheckProject(p); err != nil {
		t.Fatal(err)
	}
	return p
}

func withProjects(c *Compiled, records ...*proto.Project) *Compiled {
	var all []*Project
	for _, record := range records {
		all = append(all, CompileProject(record))
	}
	return c.WithProjects(NewProjects(all))
}

// company has a private, an internal and a public project.
func company(t *testing.T) *Compiled {
	t.Helper()
	return withProjects(Compile(mustParse(t, `
rules:
  - {repositories: ["**"], subjects: [authenticated, "group:*", "user:**"], rights: [pull]}
  - {repositories: ["*/open"], subjects: [anonymous], rights: [pull]}
  - {repositories: ["**"], subjects: ["group:developers"], rights: [push]}
  - {repositories: ["**"], subjects: ["robot:ci", "robot:pay*", "robot:*"], rights: [delete]}
  - {repositories: ["releases/**"], subjects: ["robot:pay+*"], rights: [push]}
  - {repositories: ["pay/**"], subjects: ["user:adam"], rights: [admin]}
  - {repositories: ["pa*/**"], subjects: [authenticated], rights: [admin]}
`)),
		newProject(t, "pay", "private", "", "user:lea=owner", "user:max=maintainer", "group:ldap:Payers=developer", "user:rita=reader", "robot:base+ci=reader"),
		newProject(t, "base", "internal", "", "user:ben=owner"),
		newProject(t, "oss", "public", ""),
	)
}

func user(name string, groups ...string) Subject {
	return Subject{Kind: User, Name: name, Groups: groups}
}

// projectRobot has own rules that are written as RIGHT=PATTERN.
func projectRobot(name string, rules ...string) Subject {
	var own []*proto.PolicyRule
	for _, rule := range rules {
		right, pattern, _ := strings.Cut(rule, "=")
		own = append(own, &proto.PolicyRule{Rights: []string{right}, Repositories: []string{pattern}})
	}
	return Subject{Kind: Robot, Name: name, Project: ProjectOfRobot(name), Own: CompileOwn(own)}
}

func TestRightsInProjects(t *testing.T) {
	c := company(t)
	builder := projectRobot("oss+ci", "push=oss/**", "pull=**")
	for _, test := range []struct {
		who        Subject
		repository string
		want       Rights
	}{
		{user("lea"), "pay/api", All},
		{user("lea"), "pay", All},
		{user("max"), "pay/api", Pull | Push | Delete},
		{user("rita"), "pay/api", Pull},
		{user("ldap:dan", "ldap:Payers"), "pay/api", Pull | Push},
		{user("ldap:dan", "ldap:payers"), "pay/api", 0},
		{Subject{Kind: User, Name: "ldap:dan", Groups: []string{"ldap:PAYERS"}, IgnoresCase: true}, "pay/api", Pull | Push},
		{user("lea"), "base/go", Pull},
		{Subject{Kind: Robot, Name: "lea"}, "pay/api", 0},
		// Rules for everybody stop at a private project, and named ones don't.
		{user("sam", "sales"), "pay/api", 0},
		{user("sam"), "payroll/api", All},
		{Subject{}, "pay/open", 0},
		{Subject{}, "base/open", Pull},
		{user("sam", "developers"), "pay/api", Pull | Push},
		{Subject{Kind: Robot, Name: "other"}, "pay/api", 0},
		{Subject{Kind: Robot, Name: "ci"}, "pay/api", Pull | Delete},
		// Visibility.
		{Subject{}, "base/go", 0},
		{Subject{}, "oss/tool", Pull},
		{projectRobot("pay+ci"), "base/go", 0},
		{projectRobot("pay+ci"), "oss/tool", Pull},
		// Robots of projects.
		{projectRobot("pay+ci"), "pay/api", 0},
		{projectRobot("pay+ci"), "elsewhere/app", 0},
		{projectRobot("pay+ci"), "releases/api", Pull | Push},
		{projectRobot("base+ci"), "pay/api", Pull},
		{builder, "oss/tool", Pull | Push},
		{builder, "base/go", Pull},
		{builder, "elsewhere/app", Pull},
		{builder, "pay/api", 0},
		{projectRobot("oss+ci", "admin=**"), "base/go", Pull},
	} {
		if got := c.Rights(test.who, test.repository); got != test.want {
			t.Errorf("%s %v may do %s in %s, want %s", test.who, test.who.Groups, got, test.repository, test.want)
		}
	}
	forbidden := c.WithPublicForbidden(true)
	if anonymous, known := forbidden.Rights(Subject{}, "oss/tool"), forbidden.Rights(user("sam"), "oss/tool"); anonymous != 0 || known != Pull {
		t.Errorf("while public projects are forbidden, anonymous may do %s in one, and a user %s", anonymous, known)
	}
}

func TestWhoOwnsAProject(t *testing.T) {
	c := company(t)
	for _, test := range []struct {
		who        Subject
		owns, know bool
	}{
		{user("lea"), true, true},
		{user("adam"), true, true},
		{user("max"), false, true},
		{user("sam", "developers"), false, true},
		{user("sam"), false, false}, // who has admin in pa*/** as everybody has
		{user("ben"), false, false},
		{projectRobot("pay+bot", "admin=pay/**"), true, true},
		{projectRobot("pay+bot", "admin=pay/*"), false, true},
		{projectRobot("oss+bot", "admin=**"), false, false},
	} {
		if owns, know := c.Owns(test.who, "pay"), c.Known(test.who)(c.Project("pay")); owns != test.owns || know != test.know {
			t.Errorf("%s owns %v and knows %v, want %v and %v", test.who, owns, know, test.owns, test.know)
		}
	}
	if beyond := c.Manager(user("sam")).Outside([]string{"payroll/**", "pa*/**"}); beyond != "pa*/**" {
		t.Errorf("an admin by a rule for everybody is outside %q, want the pattern that enters a private project", beyond)
	}
	global := projectRobot("deploy", "pull=base/**")
	if ben := c.Manager(user("ben")); ben.Manages(global) || ben.Manages(projectRobot("pay+ci")) || !ben.Manages(projectRobot("base+ci")) {
		t.Error("an owner manages other robots than those of the project")
	}
}

// Every other way to ask about rights gives the answer of Rights.
func TestProjectAnswersAgree(t *testing.T) {
	c, random := company(t), rand.New(rand.NewPCG(1, 2))
	names := []string{"base", "base-x/go", "base/go", "base/open", "oss/tool", "pay", "pay.x/a", "pay/api", "pay/open", "payroll/api", "releases/api"}
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	allowed := 0
	for range 2000 {
		var who Subject
		switch random.IntN(4) {
		case 0:
			who = projectRobot(pick("pay+ci", "base+ci", "oss+ci", "ci"), pick("pull", "push", "admin")+"="+pick("**", "pay/**", "base/*", "*/api"))
		case 1, 2:
			who = user(pick("lea", "sam", "ben", "rita"), pick("sales", "developers"), pick("ldap:Payers", "other"))
		}
		var readable []string
		for _, name := range names {
			rights, explained, narrowed := c.Rights(who, name), Rights(0), who
			for _, grant := range c.Explain(who, name) {
				explained |= grant.Rights
			}
			narrowed.Groups = c.NeededGroups(who)
			if explained != rights || c.Rights(narrowed, name) != rights || rights != 0 && !c.AnyRight(who) {
				t.Fatalf("%+v may do %s in %s, but %s is explained, and the groups %v are needed", who, rights, name, explained, narrowed.Groups)
			}
			if rights.Has(Pull) {
				readable = append(readable, name)
				allowed++
			} else if c.PullsAll(who, "**") || c.PullsAll(who, ProjectName(name)+"/**") {
				t.Fatalf("%+v is said to pull all around %s, but not that", who, name)
			}
		}
		if got := c.Readable(who, names); !slices.Equal(got, readable) {
			t.Fatalf("%+v reads %v, want %v", who, got, readable)
		}
	}
	if refused := 2000*len(names) - allowed; min(allowed, refused) < 1000 {
		t.Errorf("%d pulls are allowed and %d refused, want many of each", allowed, refused)
	}
}

func TestProjectRulesAddToThePolicy(t *testing.T) {
	pay := newProject(t, "pay", "private", `
immutable: [{tags: ["v*"]}]
retention: [{repositories: ["**"], keep: {newest: 3, pushed-within: 30d}}]`)
	pay.QuotaBytes, pay.QuotaTags = 2<<30, 100
	c := withProjects(Compile(mustParse(t, `
rules: []
immutable: [{repositories: ["**"], tags: [stable]}]
retention: [{repositories: ["**"], keep: {newest: 10}}]
quotas: [{repositories: ["pay/**"], bytes: 1GiB}]`)), pay)
	if !c.Immutable("pay/api", "v1") || !c.Immutable("pay/api", "stable") || c.Immutable("pay/api", "main") || c.Immutable("payroll/api", "v1") {
		t.Error("immutable tags are not those of the policy and, in the project alone, of the project")
	}
	if r := c.Retention("pay/api"); r.Newest != 10 || r.PushedWithin != 30*24*time.Hour || !slices.Equal(r.TagRules, []int{1, 2}) || r.PolicyRules != 1 {
		t.Errorf("retention in the project is %+v", r)
	}
	if r := c.Retention("other/api"); r.PushedWithin != 0 {
		t.Errorf("retention outside the project is %+v", r)
	}
	want := []Quota{{Scope{"pay", true}, 1 << 30, 100, defaultWarnPercent}}
	if got, all := c.Quotas("pay/api"), c.AllQuotas(); !slices.Equal(got, want) || !slices.Equal(all, want) {
		t.Errorf("quotas are %v and %v, want %v", got, all, want)
	}
}

func TestReachingAndReserved(t *testing.T) {
	c := company(t)
	var rules []string
	for _, reach := range c.Reaching("pay") {
		rules = append(rules, fmt.Sprint(reach.Rule, reach.Subjects))
	}
	if want := []string{"3 [group:developers]", "4 [robot:ci robot:pay*]", "6 [user:adam]"}; !slices.Equal(rules, want) {
		t.Errorf("%v reach into the private project, want %v", rules, want)
	}
	c = c.WithProjects(c.Projects().Without("base"))
	for name, want := range map[string]bool{"releases": true, "parcel": true, "base": true, "mine": false, "open": false} {
		if got := c.Reserves(name); got != want {
			t.Errorf("%s is reserved: %v, want %v", name, got, want)
		}
	}
}

func TestWrongProjects(t *testing.T) {
	for text, want := range map[string]string{
		"immutable:\n  - repositories: [api]\n    tags: [v1]": `line 2: pattern "api" is outside the project: write pay/api`,
		"rules: []":                  `line 1: unknown key "rules"`,
		"quotas: []":                 `unknown key "quotas"`,
		"immutable: [{}]":            "has no tags",
		"retention: [{keep: {}}]":    "every tag would go",
		"immutable:\n\t- tags: [v1]": "tab",
		strings.Repeat("#", 40_000):  "more than 32768",
	} {
		if _, err := ParseProjectRules("pay", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("rules %.40q: %v, want %q", text, err, want)
		}
	}
	for subject, want := range map[string]string{
		"lea": "write user:NAME", "authenticated": "change the project's visibility", "group:*": "is a pattern", "user:": "no name", "": "can't be a member",
	} {
		if _, err := ParseMember(subject); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("member %q: %v, want %q", subject, err, want)
		}
	}
	for _, name := range []string{"", "Pay", "pay/api", "pay+ci", "-pay", "pay*", strings.Repeat("p", 201)} {
		if CheckProjectName(name) == nil {
			t.Errorf("a project can be called %q", name)
		}
	}
}

func TestDiffProjects(t *testing.T) {
	old := newProject(t, "pay", "private", "", "user:lea=owner", "user:max=reader", "user:sam=reader")
	next := newProject(t, "pay", "internal", "immutable: [{tags: [v1]}]", "user:lea=owner", "user:max=developer", "group:qa=reader")
	next.QuotaBytes = 200 << 30
	want := []string{
		"visibility internal (was private)", "quota 200GiB (was none)", "+ group:qa as reader", "user:max as developer (was reader)",
		"- user:sam as reader", "+ tags v1 are immutable in pay/**",
	}
	if got := DiffProjects(old, next); !slices.Equal(got, want) {
		t.Errorf("the difference is %q, want %q", got, want)
	}
	if got := DiffProjects(next, next); len(got) > 0 {
		t.Errorf("a project differs from itself: %q", got)
	}
}

// manyProjects returns the default policy with private projects of 50 members, and a check for a member of each.
func manyProjects(b *testing.B, count int) (c *Compiled, who []Subject, repositories []string) {
	b.Helper()
	var records []*proto.Project
	for i := range count {
		var members []string
		for j := range 50 {
			members = append(members, fmt.Sprintf("user:person-%04d-%02d=developer", i, j))
		}
		records = append(records, newProject(b, fmt.Sprintf("team-%04d", i), "private", "", members...))
		who = append(who, user(fmt.Sprintf("person-%04d-%02d", i, i%50), "staff", "engineering"))
		repositories = append(repositories, fmt.Sprintf("team-%04d/service", i))
	}
	return withProjects(Compile(Default()), records...), who, repositories
}

// BenchmarkProjectRights prints what a check of rights costs among 5,000 projects, as a multiple of what it costs with one: if all checks
// are for the same project, and if each is for another one, whose record the processor's caches no longer have.
func BenchmarkProjectRights(b *testing.B) {
	const projects = 5000
	one, _, _ := manyProjects(b, 1)
	many, who, repositories := manyProjects(b, projects)
	var whoInFirst []Subject // as many as who, so that all rounds read the same amount of input
	var inFirst []string
	for i := range projects {
		whoInFirst = append(whoInFirst, user(fmt.Sprintf("person-0000-%02d", i%50), "staff", "engineering"))
		inFirst = append(inFirst, strings.Clone(repositories[0]))
	}
	round := func(c *Compiled, who []Subject, repositories []string) float64 {
		began := time.Now()
		for i := range projects {
			if at := i * 2017 % projects; !c.Rights(who[at], repositories[at]).Has(Push) {
				b.Fatal("a developer may not push")
			}
		}
		return float64(time.Since(began).Nanoseconds()) / projects
	}
	var alone, same, spread []float64
	for b.Loop() {
		base := round(one, whoInFirst, inFirst)
		alone, spread = append(alone, base), append(spread, round(many, who, repositories)/base)
		same = append(same, round(many, whoInFirst, inFirst)/base)
	}
	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	b.ReportMetric(median(alone), "ns/check")
	b.ReportMetric(median(same), "times-in-one-of-many")
	b.ReportMetric(median(spread), "times-in-all-of-many")
}

func TestRuleSparesPrivateProjects(t *testing.T) {
	projects := []*proto.Project{newProject(t, "base", "internal", ""), newProject(t, "pay", "private", "")}
	old := withProjects(Compile(Default()), projects...)
	c := withProjects(Compile(mustParse(t, string(Format(Initial())))), projects...)
	sam := user("sam", "developers")
	scanning := c.WithRules(mustParse(t, `rules: [{repositories: ["**"], subjects: ["user:sam"], rights: [bypass-gates], spare-private: true}]`))
	for claim, holds := range map[string]bool{
		"it gives nothing there":  c.Rights(sam, "pay/api") == 0 && len(c.Explain(sam, "pay/api")) == 0,
		"it counts elsewhere":     c.Rights(sam, "base/go") == Pull && c.Rights(sam, "app").Has(Push),
		"robots read open ones":   c.Rights(Subject{Kind: Robot, Name: "ci", Groups: []string{"developers"}}, "base/go") == Pull,
		"lists hide the project":  len(c.Readable(sam, []string{"pay/api"})) == 0 && !c.Known(sam)(c.Project("pay")),
		"only admins reach it":    len(c.Reaching("pay")) == 1 && c.Rights(user("ann", "admins"), "pay/api") == All,
		"checks explain it":       len(c.ClosedTo(sam, c.Matches(sam)[1])) == 1,
		"it lifts no gate there":  !scanning.BypassesGates(sam, "pay/api") && scanning.BypassesGates(sam, "base/go"),
		"its removal is a gain":   old.Gain(sam, c) != "" && c.Gain(sam, c) == "" && Diff(Default(), Initial()) != "",
		"older clusters are told": old.Rights(sam, "pay/api").Has(Push) && len(old.PrivacyNotes(true)) == 1,
		"others are not":          len(c.PrivacyNotes(true))+len(Compile(Default()).PrivacyNotes(true)) == 0,
	} {
		if !holds {
			t.Errorf("not true: %s", claim)
		}
	}
}
