package operator

import (
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata/policy"
	nodeaccess "github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/settings"
)

const teamPolicy = `# ours
rules:
  - repositories: ["team-a/**"]
    subjects: ["group:team-a"]
    rights: [push]
  - repositories: ["**"]
    subjects: ["user:root"]
    rights: [admin]
`

func (o *office) setPolicy(t *testing.T, next access.NewPolicy) *access.PolicyChange {
	t.Helper()
	change, err := o.call(t, access.SetPolicy, api.WithBody(next))
	if err != nil {
		t.Fatal(err)
	}
	return change
}

// withIssuer are the users of a password file and of an issuer.
func withIssuer() nodeaccess.ExternalIdentities {
	return nodeaccess.ExternalIdentitiesOf(settings.AuthConfig{
		Htpasswd: "users", Issuers: []settings.IssuerConfig{{Prefix: "sso:"}},
	})
}

func TestPolicyIsShownAndSet(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	current, err := o.call(t, access.GetPolicy, api.None{})
	if err != nil || current.Revision != 0 || current.Updated != nil || current.Text != string(policy.Default().GetText()) {
		t.Fatalf("policy of a new cluster is %+v (%v)", current, err)
	}
	if change := o.setPolicy(t, access.NewPolicy{Text: current.Text}); change.Changed || change.Diff != "" || change.Revision != 0 {
		t.Errorf("the same policy changes %+v", change)
	}
	dry := o.setPolicy(t, access.NewPolicy{Text: teamPolicy, DryRun: true})
	if dry.Changed || !strings.Contains(dry.Diff, "+ group:team-a may push in team-a/**\n") || !strings.Contains(dry.Diff, "- authenticated may pull in **\n") {
		t.Errorf("dry run says %+v", dry)
	}
	change := o.setPolicy(t, access.NewPolicy{Text: teamPolicy})
	if !change.Changed || change.Revision != 1 || change.Diff != dry.Diff || o.store.LocalPolicy().Revision() != 1 {
		t.Errorf("change is %+v", change)
	}
	current, err = o.call(t, access.GetPolicy, api.None{})
	if err != nil || current.Text != teamPolicy || current.Revision != 1 || current.Updated == nil {
		t.Errorf("policy is %+v (%v)", current, err)
	}
	if change := o.setPolicy(t, access.NewPolicy{Text: teamPolicy + "# more words\n"}); !change.Changed || change.Diff != "" || change.Revision != 2 {
		t.Errorf("another comment changes %+v", change)
	}
	if strings.Count(o.written.String(), `"event":"policy set"`) != 2 {
		t.Errorf("written down is %s", o.written)
	}
}

func TestMistakesWithThePolicy(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	wrong := uint64(7)
	set := func(next access.NewPolicy) error {
		_, err := o.call(t, access.SetPolicy, api.WithBody(next))
		return err
	}
	check := func(subject string) error {
		_, err := o.call(t, access.CheckPolicy, access.CheckPolicyInput{Subject: subject, Repository: "app"})
		return err
	}
	for _, test := range []struct {
		err  error
		says string
	}{
		{set(access.NewPolicy{Text: "rules:\n- repositories: [a]\n  subjects: [alice]\n  rights: [own]\n"}), `line 3: unknown subject "alice"`},
		{set(access.NewPolicy{}), "policy is empty"},
		{set(access.NewPolicy{Text: teamPolicy, Revision: &wrong}), "at revision 0, not 7"},
		{set(access.NewPolicy{Text: strings.Repeat("#", policy.MaxTextBytes+1)}), "more than 196608: give rights to groups"},
		{check("alice"), "user:NAME"},
		{check("authenticated"), "not a single subject"},
		{check("group:team-*"), "is a pattern"},
	} {
		if test.err == nil || !strings.Contains(test.err.Error(), test.says) {
			t.Errorf("error is %v, want one with %q", test.err, test.says)
		}
	}
	if o.store.LocalPolicy().Revision() != 0 {
		t.Error("a mistake has changed the policy")
	}
}

func TestPolicyChangeWarns(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	open := "rules: [{repositories: ['**'], subjects: [anonymous], rights: [pull]}]"
	if warnings := o.setPolicy(t, access.NewPolicy{Text: open, DryRun: true}).Warnings; len(warnings) != 1 || !strings.Contains(warnings[0], "have not logged in") {
		t.Errorf("warnings are %q", warnings) // nobody has administered before
	}
	o.create(t, access.NewAccount{Name: "chief", Kind: access.KindRobot, Groups: []string{"admins"}})
	want := []string{
		"no account would be left to operate the cluster, except on a node: commands with --data can give the permission back",
		"some rules are for users or groups that don't exist yet: group:team-a, user:root",
		"no rule grants anything to robot:chief",
	}
	if warnings := o.setPolicy(t, access.NewPolicy{Text: teamPolicy, Force: true}).Warnings; !slices.Equal(warnings, want) {
		t.Errorf("warnings are %q, want %q", warnings, want)
	}
	// What was there before is no news.
	more := teamPolicy + "  - {repositories: [a], subjects: ['robot:Chief'], rights: [pull]}\n"
	if warnings := o.setPolicy(t, access.NewPolicy{Text: more}).Warnings; len(warnings) != 0 {
		t.Errorf("warnings are %q", warnings)
	}
	// Nor is it known here whom others vouch for.
	o = openOfficeWith(t, withIssuer())
	others := "rules: [{repositories: [a], subjects: ['group:sso:b', 'user:sso:ann', 'user:Carol', 'group:c'], rights: [pull]}]"
	if warnings := o.setPolicy(t, access.NewPolicy{Text: others}).Warnings; !slices.Equal(warnings, []string{"some rules are for users or groups that don't exist yet: group:c"}) {
		t.Errorf("warnings are %q", warnings)
	}
}

// A name that nobody can have is no question about the policy, but a mistake.
func TestPolicyIsAskedAboutWhatCanBe(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	o.setPolicy(t, access.NewPolicy{Text: teamPolicy + "immutable: [{repositories: ['**'], tags: ['1.*']}]\n"})
	o.create(t, access.NewAccount{Name: "alice", Kind: access.KindUser, Groups: []string{"team-a"}})
	check, err := o.call(t, access.CheckPolicy, access.CheckPolicyInput{
		Subject: "user:alice", Repository: "registry.example.net/team-a/app:1.2",
	})
	if err != nil || check.Repository != "team-a/app" || check.Tag != "1.2" || !check.Kept || check.Rights != "pull, push" {
		t.Errorf("an image: %+v, %v", check, err)
	}
	for _, c := range []struct{ subject, image, group, says string }{
		{"user:alice", "Team/App", "team-a", "not a repository name"},
		{"user:alice", "team-a/app:-", "team-a", "not a tag"},
		{"user:_alice", "app", "team-a", `"user:_alice" can't exist`},
		{"robot:_c1", "app", "team-a", `"robot:_c1" can't exist`},
		{"user:sso:ann", "app", "team-a", "no other issuer configured"},
		{"user:alice", "app", "_team", `"group:_team" can't exist`},
	} {
		check, err := o.call(t, access.CheckPolicy, access.CheckPolicyInput{
			Subject: c.subject, Repository: c.image, Groups: []string{c.group},
		})
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s in %s: %+v, %v", c.subject, c.image, check, err)
		}
	}
	o = openOfficeWith(t, withIssuer())
	for _, subject := range []string{"user:_alice", "user:sso:ann"} {
		_, err := o.call(t, access.CheckPolicy, access.CheckPolicyInput{
			Subject: subject, Repository: "app", Groups: []string{"sso:devs"},
		})
		if err != nil {
			t.Errorf("%s: %v", subject, err)
		}
	}
	_, err = o.call(t, access.CheckPolicy, access.CheckPolicyInput{Subject: "user:gh:ann", Repository: "app"})
	if err == nil || !strings.Contains(err.Error(), "begin with sso:") {
		t.Errorf("an issuer that is not known: %v", err)
	}
}

func TestPolicyIsExplained(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	o.setPolicy(t, access.NewPolicy{Text: teamPolicy})
	o.create(t, access.NewAccount{Name: "alice", Kind: access.KindUser, Groups: []string{"team-a"}})
	o.create(t, access.NewAccount{Name: "root", Kind: access.KindRobot})
	for _, test := range []struct {
		subject, repository string
		groups              []string
		rights, account     string
		rule                int
	}{
		{"user:alice", "team-a/app", nil, "pull, push", "enabled", 1},
		{"user:alice", "team-b/app", nil, "nothing", "enabled", 0},
		{"user:bob", "team-a/app", []string{"team-a"}, "pull, push", "", 1},
		{"user:root", "app", nil, "pull, push, delete, admin", "", 2}, // the account is a robot's
		{"robot:root", "app", nil, "nothing", "enabled", 0},
		{"anonymous", "app", nil, "nothing", "", 0},
	} {
		check, err := o.call(t, access.CheckPolicy, access.CheckPolicyInput{
			Subject: test.subject, Repository: test.repository, Groups: test.groups,
		})
		if err != nil {
			t.Errorf("%s: %v", test.subject, err)
			continue
		}
		rule := 0
		if len(check.Grants) > 0 {
			rule = check.Grants[0].Rule
		}
		if namesake := map[string]string{"user:root": "robot:root"}[test.subject]; check.Namesake != namesake || (namesake != "") != strings.Contains(strings.Join(check.Warnings, ""), "root is a robot: ask about robot:root") {
			t.Errorf("%s: the account of this name is %q, warnings are %q", test.subject, check.Namesake, check.Warnings)
		}
		if check.Rights != test.rights || check.Account != test.account || rule != test.rule {
			t.Errorf("%s in %s: %+v", test.subject, test.repository, check)
		}
	}
}
