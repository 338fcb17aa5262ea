package apply

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

var syncing = configfile.ApplyRequest{Sync: true}

// bare is the file of a source that has withdrawn all that it can.
const bare = `source: old
policy: {rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}]}
`

// wantIn fails unless a text has all parts, and none of those that begin with "!".
func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if plain, not := strings.CutPrefix(part, "!"); strings.Contains(text, plain) == not {
			t.Errorf("want %q in\n%s", part, text)
		}
	}
}

func TestSyncRemovesEveryKind(t *testing.T) {
	f := newFixture(t)
	f.applied(syncing, bare)
	empty := f.dumped()
	f.applied(syncing, "source: old"+everything)
	f.wantChanges(syncing, "source: old"+everything)
	full := f.dumped()

	warnings := strings.Join(f.applied(keeping, bare).Warnings, "\n")
	wantIn(t, warnings, "--sync", "setting retention.history", "project pay", "user lea", "robot pay+ci", "signer release", "webhook pay+cd", "upstream hub", "mirror west")
	f.wantRefusal(syncing, "incomplete: true\n"+bare, "f:1: incomplete: the source has not shown everything")
	f.wantRefusal(syncing, everything, "--sync is for a file with the key source")
	f.applied(syncing, "source: another\nusers: {lea: {}}")
	if f.dumped() != full {
		t.Errorf("something is gone too early:\n%s", f.dumped())
	}

	f.applied(syncing, bare)
	wantIn(t, f.dumped(), "lea", "!pay")
	f.applied(syncing, strings.Replace(bare, "old", "another", 1))
	if f.dumped() != empty {
		t.Errorf("something is left:\n%s", f.dumped())
	}
}

func TestSyncLeavesWhatWasMadeHere(t *testing.T) {
	f := newFixture(t)
	f.values["env:OWN"], f.values["env:NEXT"] = "o"+testSecret, "n"+testSecret
	f.applied(syncing, bare+`
projects:
  pay: {quota: 2GiB, members: {user:lea: owner, user:kim: reader}, rules: {immutable: [{tags: [theirs]}]}}
  gone: {visibility: public, members: {user:kim: owner}}
users: {Lea: {groups: [admins]}, kim: {}}
robots: {pay+ci: {secret: {env: SECRET}}}`)
	f.applied(keeping, `
policy: {rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}, {repositories: [x], subjects: ["user:max"], rights: [pull]}]}
projects: {pay: {description: Billing, members: {user:max: reader}, rules: {immutable: [{tags: [theirs]}, {tags: [ours]}]}}}
users: {lea: {groups: [admins, oncall]}, max: {}}
robots: {pay+ci: {secret: {env: OWN}}, gone+own: {}}`)
	next := bare + `
projects: {pay: {members: {user:lea: owner}, rules: {}}}
users: {Lea: {}, kim: {}}
robots: {pay+ci: {secret: {env: NEXT}}}`
	wantIn(t, strings.Join(f.applied(keeping, next).Warnings, "\n"), "user lea: group admins", "member user:kim", "project pay: quota", "pay+ci: secret", "!max")
	wantIn(t, strings.Join(f.applied(syncing, next).Local, "\n"), "user max", "member user:max", "group oncall", "ours", "pay+ci: secret", "policy: ", "!kim")
	wantIn(t, f.dumped(), "Billing", "user:max: reader", "ours", "[oncall]", "gone+own", `"user:max"`, "!theirs", "!2GiB", "!user:kim", "!public", "!developers")
	robot, err := f.Store.LocalAccount("pay+ci")
	f.must(err)
	for secret, want := range map[string]bool{testSecret: false, "o" + testSecret: true, "n" + testSecret: true} {
		if metadata.IsSecretOf(robot, secret) != want {
			t.Errorf("the secret %.2s works: %t", secret, !want)
		}
	}
	f.wantChanges(syncing, next)
	f.wantChanges(syncing, strings.Replace(next, "{env: NEXT}", configfile.Hidden, 1))
}

func TestOtherFilesOfARunAreNotTheSources(t *testing.T) {
	f := newFixture(t)
	_, _, err := f.apply(t.Context(), configfile.ApplyRequest{Files: []configfile.ConfigSource{{Name: "a", Text: bare}, {Name: "b", Text: "users: {max: {}}"}}})
	f.must(err)
	f.wantChanges(syncing, bare)
}

func TestExceptionsOfFiles(t *testing.T) {
	f := newFixture(t)
	wantExceptions := func(want ...string) {
		t.Helper()
		var got []string
		for _, ruling := range f.Store.LocalRulings().All() {
			got = append(got, ruling.GetVulnerability())
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("exceptions for %v, want %v", got, want)
		}
	}
	const first = bare + "projects: {pay: {exceptions: {CVE-1: {reason: r}, CVE-2: {reason: r, expires: 2999-01-01}, CVE-3: {reason: r, expires: 2001-01-01}}}}"
	f.applied(syncing, first)
	f.wantChanges(syncing, first)
	wantExceptions("CVE-1", "CVE-2")
	byHand := &proto.Ruling{Id: "own", Project: "pay", Repositories: "pay/**", Vulnerability: "CVE-9", Reason: "r", UntilUnixMs: time.Now().Add(time.Hour).UnixMilli()}
	f.must(f.Store.PutRuling(t.Context(), byHand))
	f.applied(keeping, bare+"projects: {pay: {exceptions: {CVE-1: {reason: r}}}}")
	wantExceptions("CVE-1", "CVE-9")
	f.applied(syncing, bare+"projects: {pay: {}}")
	wantExceptions("CVE-9")
	f.wantRefusal(keeping, `projects: {pay: {exceptions: {"": {reason: r}}}}`, "f:1: project pay: an exception has no id")
	f.wantRefusal(keeping, `projects: {pay: {exceptions: {CVE-1: {}}}}`, "f:1: project pay: give a reason")
}

func TestInterruptedFirstFileStillReplacesTheDefaults(t *testing.T) {
	f := newFixture(t)
	f.applied(keeping, "policy: {rules: [{repositories: ['**'], subjects: ['group:developers'], rights: [pull, push]}]}")
	old, err := f.read(t.Context())
	f.must(err)
	p := &plan{Engine: f.Engine, in: configfile.Read(configfile.ConfigSource{Text: bare}), old: old, next: old.clone()}
	f.must(p.make(t.Context()))
	f.must(p.steps[stageRemember][0].do(t.Context()))
	f.applied(keeping, bare)
	wantIn(t, f.dumped(), "!developers")
}

func TestEntriesThatAreMadeAgainStay(t *testing.T) {
	f := newFixture(t)
	const rules = "projects: {pay: {rules: {immutable: [{tags: [again]}]}, exceptions: {CVE-1: {reason: r}}}}"
	const without = bare + "projects: {pay: {rules: {}, exceptions: {}}}"
	f.applied(keeping, bare+rules)
	f.applied(keeping, without)
	f.applied(keeping, rules)
	f.wantChanges(syncing, without)
}

func TestSourceWithANewName(t *testing.T) {
	f := newFixture(t)
	f.applied(syncing, bare+"projects: {pay: {}}\nrobots: {pay+leaked: {}}")
	renamed := strings.Replace(bare, "old", "new", 1) + "projects: {pay: {}}"
	wantIn(t, strings.Join(f.applied(syncing, renamed).Warnings, "\n"), "pay by old", "former-source")
	f.applied(syncing, "former-source: old\n"+renamed)
	wantIn(t, f.dumped(), "!leaked")
	if warnings := f.applied(syncing, renamed).Warnings; len(warnings) > 0 {
		t.Error(warnings)
	}
}
