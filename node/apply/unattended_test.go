package apply

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/issuerkeys"
	"github.com/atollregistry/atoll/proto"
)

const robotWithSecret, userWithPassword = "robots: {kim: {secret: {env: SECRET}}}", "users: {kim: {password: {env: SECRET}}}"

var watching = configfile.ApplyRequest{Unattended: true, Prune: true}

func (f *fixture) wantLogin(when, secret string, want bool) {
	f.t.Helper()
	account, err := f.Store.Account(f.t.Context(), "kim")
	if !errors.Is(err, metadata.ErrAccountUnknown) {
		f.must(err)
	}
	if _, right := metadata.CheckLogin(cmp.Or(account, &proto.Account{}), secret, time.Now()); (right && !account.GetDisabled()) != want {
		f.t.Fatalf("%s, the login works: %v, want %v", when, !want, want)
	}
}

func TestUnattendedRunsKeepWhatIsRevoked(t *testing.T) {
	ownPassword, err := metadata.HashPassword("chosen by kim herself")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		text string
		// revoke is nil to remove the account.
		revoke func(*proto.Account)
	}{
		"revoked":       {robotWithSecret, func(a *proto.Account) { a.Secrets = nil }},
		"rotated":       {robotWithSecret, func(a *proto.Account) { a.Secrets[0].ExpiresUnixMs = 1 }},
		"disabled":      {robotWithSecret, func(a *proto.Account) { a.Disabled = true }},
		"new password":  {userWithPassword, func(a *proto.Account) { a.PasswordHash = ownPassword }},
		"removed robot": {robotWithSecret, nil},
		"removed user":  {userWithPassword, nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.applied(watching, c.text)
			f.wantLogin("at first", testSecret, true)
			f.wantChanges(watching, c.text)
			if c.revoke == nil {
				f.must(f.Store.DeleteAccount(t.Context(), "kim"))
			} else {
				_, err := f.Store.ChangeAccount(t.Context(), "kim", func(a *proto.Account) error { c.revoke(a); return nil })
				f.must(err)
			}
			for _, text := range []string{c.text, c.text, strings.Replace(c.text, "kim: {", "kim: {description: edited, ", 1)} {
				if warnings := f.applied(watching, text).Warnings; !strings.Contains(strings.Join(warnings, "\n"), "stay so") {
					t.Errorf("the warnings are %q", warnings)
				}
				f.wantLogin("after an unattended run", testSecret, false)
			}
			f.applied(pruning, c.text)
			f.wantLogin("after an operator's run", testSecret, false)
		})
	}
}

func TestUnattendedRunsFollowTheFiles(t *testing.T) {
	for _, text := range []string{robotWithSecret, userWithPassword} {
		f := newFixture(t)
		f.applied(watching, text)
		f.applied(watching, strings.Replace(text, "kim: {", "kim: {disabled: true, ", 1))
		f.wantLogin("when the files disable it", testSecret, false)
		f.applied(watching, text)
		f.wantLogin("when the files enable it", testSecret, true)
		f.applied(watching, "users: {max: {}}\nrobots: {}")
		f.applied(watching, text)
		f.wantLogin("when it was pruned and is back", testSecret, true)
		f.values["env:SECRET"] += "x"
		f.applied(watching, text)
		f.wantLogin("with the new secret", testSecret+"x", true)
		f.wantLogin("with the old secret", testSecret, false)
	}
}

func TestARollbackBringsBackNoRevokedSecret(t *testing.T) {
	f := newFixture(t)
	rollBack := func() {
		for _, secret := range []string{testSecret + "x", testSecret} {
			f.values["env:SECRET"] = secret
			f.applied(watching, robotWithSecret)
		}
	}
	f.applied(watching, robotWithSecret)
	rollBack()
	f.wantLogin("when files have replaced it", testSecret, false)
	f.wantLogin("with the secret that has replaced it", testSecret+"x", true)
	_, err := f.Store.ChangeAccount(t.Context(), "kim", func(a *proto.Account) error { a.Secrets = nil; return nil })
	f.must(err)
	rollBack()
	f.wantLogin("when a person has revoked it", testSecret+"x", false)
}

func TestUnattendedRunsBringBackNoIssuer(t *testing.T) {
	const file = "issuers: {prod: {kind: kubernetes, audience: registry, keys: {env: KEYS}}}"
	f, prod := newFixture(t), issuertest.NewCluster(t)
	f.Issuers = &issuerkeys.Keeper{Store: f.Store}
	expect := func(when, text string, exists bool) {
		f.values["env:KEYS"] = prod.Keys()
		f.applied(watching, text)
		if issuer := f.Store.LocalIssuer("prod"); (issuer != nil) != exists {
			t.Fatalf("%s, the issuer is %v", when, issuer)
		}
	}
	expect("at first", file, true)
	expect("when it is pruned", strings.Replace(file, "prod", "lab", 1), false)
	expect("when the files have it again", file, true)
	f.must(f.Store.DeleteIssuer(t.Context(), f.Store.LocalIssuer("prod")))
	expect("when somebody has removed it", file, false)
	prod.Rotate()
	expect("with new keys", file, true)
}

func TestAnEditBringsBackNoReplacedKey(t *testing.T) {
	const file = "issuers: {prod: {kind: kubernetes, audience: registry, keys: {env: KEYS}}}"
	f := newFixture(t)
	f.Issuers = &issuerkeys.Keeper{Store: f.Store}
	prod := issuertest.NewCluster(t)
	f.values["env:KEYS"] = prod.Keys()
	f.applied(watching, file)
	prod.Rotate()
	f.values["env:NEW"] = prod.Keys()
	f.applied(pruning, strings.Replace(file, "KEYS", "NEW", 1))
	want := f.Store.LocalIssuer("prod").GetKeys()[0].GetId()
	f.applied(watching, strings.Replace(file, "KEYS", "NEW", 1)) // The edit below is also a rollback.
	warnings := f.applied(watching, strings.Replace(file, "registry", "edited", 1)).Warnings
	if got := f.Store.LocalIssuer("prod"); got.GetKeys()[0].GetId() != want || got.GetAudience() != "edited" || !strings.Contains(fmt.Sprint(warnings), "stay so") {
		t.Errorf("the issuer is %v, and its key should be %s; the warnings are %q", got, want, warnings)
	}
}

func TestFilesMoveOnlyTheirOwnExpiry(t *testing.T) {
	f := newFixture(t)
	expect := func(written, want int) {
		t.Helper()
		f.applied(watching, fmt.Sprintf("robots: {kim: {expires: %d-06-01, secret: {env: SECRET}}}", written))
		account, err := f.Store.Account(t.Context(), "kim")
		f.must(err)
		if got := time.UnixMilli(account.GetSecrets()[0].GetExpiresUnixMs()).Year(); got != want {
			t.Errorf("with %d in the files, the secret ends in %d instead of %d", written, got, want)
		}
	}
	expect(2090, 2090)
	expect(2091, 2091)
	_, err := f.Store.ChangeAccount(t.Context(), "kim", func(a *proto.Account) error {
		a.Secrets[0].ExpiresUnixMs = time.Date(2080, 6, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
		return nil
	})
	f.must(err)
	expect(2092, 2080)
	expect(2070, 2070)
}

func TestUnattendedRunsUndoNothing(t *testing.T) {
	const file = `
settings: {retention.history: 40d}
policy: {rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}]}
projects: {shop: {visibility: internal, members: {"user:kim": owner}}}
users: {Kim: {groups: [admins], password: {env: SECRET}}}
robots: {ci: {rules: [{repositories: ["**"], rights: [push]}]}}
signers: {release: {key: {env: KEY}}}
edge-groups: {ship: {open: ["**"]}}
`
	byHand := strings.NewReplacer("40d", "50d", `"group:admins"`, `"user:max"`, "internal", "private", `"user:kim"`, `"user:max"`, "groups: [admins]", "groups: []",
		"{ci:", "{spare:", "KEY", "NEW", `open: ["**"]`, "open: []").Replace(file)
	f := newFixture(t)
	f.values["env:KEY"], f.values["env:NEW"] = signtest.NewKey().PEM, signtest.NewKey().PEM
	f.applied(watching, file)
	changed := len(f.applied(pruning, byHand).Changes)

	// Neither comments nor the place of a key are content.
	f.values["env:MOVED"] = f.values["env:KEY"]
	result := f.applied(watching, strings.NewReplacer("KEY", "MOVED", "rights: [admin]}]}", "rights: [admin]}]} # for us").Replace(file))
	named := "edge-group ship, policy, project shop, robot ci, robot spare, setting retention.history, signer release, user kim;"
	if changed < 8 || len(result.Changes) > 0 || !strings.Contains(fmt.Sprint(result.Warnings), named) {
		t.Errorf("after %d changes by hand, a restart makes %v, and warns %q", changed, result.Changes, result.Warnings)
	}

	key := f.Store.LocalSigner("release").GetKey()
	f.applied(watching, strings.Replace(file, "release: {", "release: {repositories: [shop/**], ", 1))
	if signer := f.Store.LocalSigner("release"); signer.GetKey() != key || len(signer.GetRepositories()) != 1 {
		t.Errorf("after an edit of its repositories, the signer is %v", signer)
	}
}

// The hashes are stored: if they change, the first run of a release applies all files anew.
func TestContentIsHashedAsEver(t *testing.T) {
	robot := configfile.Robot{Groups: []string{"a"}, Secret: configfile.Secret{Text: "x", Env: "Y"}, Rules: []configfile.Permission{{Rights: []string{"pull"}}}}
	got := strings.NewReplacer(`"`, "", `\`, "").Replace(fmt.Sprint(valuesOf(pathOf(kindRobot, "ci"), reflect.ValueOf(robot))))
	if want := "[[[groups] a] [[[rules rights] pull]] [secret] x]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestAnEditUndoesNothingElseInItsObject(t *testing.T) {
	const file = `
policy: {rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}, {repositories: [first], subjects: [anonymous], rights: [pull]}]}
projects:
  shop:
    description: first
    visibility: public
    members: {"user:kim": owner, "user:first": reader}
    rules: {immutable: [{tags: [first]}, {tags: [admins]}]}
users: {kim: {groups: [Admins, first]}}
robots: {ci: {rules: [{repositories: [first], rights: [pull]}, {repositories: [admins], rights: [push]}]}}
edge-groups: {ship: {open: [admins], warmers: ["user:first"]}}
`
	byHand := strings.NewReplacer("admins", "others", "Admins", "others", "public", "private", "owner", "developer").Replace
	edited := strings.NewReplacer("first", "second").Replace
	f := newFixture(t)
	f.applied(watching, file)
	f.applied(pruning, byHand(file))
	f.applied(watching, file)
	warnings := fmt.Sprint(f.applied(watching, edited(file)).Warnings)
	if !strings.Contains(warnings, "stay so: edge-group ship, policy, project shop, robot ci, user kim;") {
		t.Errorf("the warnings are %s", warnings)
	}
	f.wantChanges(pruning, edited(byHand(file)))
}

func TestFilesWinWhereBothHaveChangedAnEntry(t *testing.T) {
	file := func(members, rules string) string {
		return "projects: {shop: {members: {" + members + "}}}\nrobots: {ci: {rules: [" + rules + "]}}"
	}
	f := newFixture(t)
	f.applied(watching, file(`"user:kim": developer, "user:max": developer`, "{repositories: [a], rights: [push]}, {repositories: [b], rights: [push]}"))
	f.applied(pruning, file(`"user:kim": owner, "user:max": owner`, "{repositories: [a], rights: [admin]}, {repositories: [b], rights: [admin]}"))
	narrowed := file(`"user:max": reader`, "{repositories: [b], rights: [pull]}")
	f.applied(watching, narrowed)
	f.wantChanges(pruning, narrowed)
}
