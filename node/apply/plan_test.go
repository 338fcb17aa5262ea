package apply

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

func TestEverySectionHasAKind(t *testing.T) {
	in := configfile.Read(configfile.ConfigSource{Text: newFixture(t).dumped()})
	for section, content := range reflect.ValueOf(in.File).Fields() {
		if !slices.Contains([]string{"Note", "Source", "FormerSource", "Incomplete"}, section.Name) && content.IsZero() {
			t.Errorf("a dump lacks %s: add it to kinds", section.Name)
		}
	}
}

func TestApplyingADumpChangesNothing(t *testing.T) {
	f := newFixture(t)
	empty := f.dumped()
	if changes := f.applied(keeping, everything).Changes; len(changes) != 10 {
		t.Fatalf("the changes are %v", changes)
	}
	dump := f.dumped()
	if strings.Contains(dump, testSecret) || strings.Contains(dump, "/path") {
		t.Errorf("the dump has a secret:\n%s", dump)
	}
	for _, text := range []string{dump, everything} {
		f.wantChanges(keeping, text)
		f.wantChanges(pruning, text)
	}
	f.applied(pruning, empty)
	if got := f.dumped(); got != empty {
		t.Errorf("pruning has left\n%s", got)
	}
}

func TestAnotherClusterWaitsForSecrets(t *testing.T) {
	first := newFixture(t)
	first.applied(keeping, everything)
	f := newFixture(t)
	f.applied(keeping, first.dumped())
	if f.dumped() != first.dumped() {
		t.Errorf("the dump has become\n%s", f.dumped())
	}
	if !f.Store.LocalMirrors()[0].GetPaused() || !f.Store.LocalWebhooks()[0].GetPaused() {
		t.Error("the mirror or the webhook runs without its secret")
	}
	f.wantChanges(keeping, "mirrors: {west: {to: 'https://b.test'}}", "change mirror west; to https://b.test (was https://west.test)")
	f.applied(keeping, everything)
	if f.Store.LocalMirrors()[0].GetPaused() || f.Store.LocalWebhooks()[0].GetPaused() {
		t.Error("the mirror or the webhook is still paused")
	}
}

func TestARunMakesOnlyThePlanThatWasShown(t *testing.T) {
	f := newFixture(t)
	before := f.log.Count()
	shown := configfile.ApplyRequest{Plan: f.applied(configfile.ApplyRequest{DryRun: true}, "users: {ann: }").Plan}
	if f.log.Count() != before {
		t.Error("a dry run has written to the log")
	}
	f.wantRefusal(shown, "users: {bob: }", "the difference is no longer")
	f.wantChanges(shown, "users: {ann: }", "add user ann")
}

func TestOnlyPruningTakesWhatIsLeftOut(t *testing.T) {
	for text, want := range map[string][]string{
		"mirrors: {west: {user: ann, repositories: [a]}}": {"change mirror west; ca none (was set); tags * (was v1); every 10m (was 1d)"},
		"upstreams: {hub: }": {
			"change upstream hub; user none (was ann); password none (was set); ca none (was set); public-only none (was true); ttl 10s (was 0s); default none (was true)",
		},
		"webhooks: {pay+cd: }": {
			"change webhook pay+cd; actions push, delete (was tag); headers none (was Token); secret none (was set); ca none (was set)",
		},
		"projects: {}":                 {"remove project pay", "remove robot pay+ci", "remove webhook pay+cd"},
		"signers: {}\nedge-groups: {}": {"remove signer release", "remove edge-group gpu"},
	} {
		f := newFixture(t)
		f.applied(keeping, everything)
		text += "\nusers: {lea: {groups: [admins]}}" // Files that name nothing are refused.
		f.wantChanges(keeping, text)
		f.wantChanges(pruning, text, want...)
	}
}

func TestRefusals(t *testing.T) {
	f := newFixture(t)
	f.applied(keeping, everything)
	for _, test := range [][2]string{
		{"mirrors: {}", "the files name no setting"},
		{"mirrors: {west: {node-password-file: ''}}", "f:1: mirror west: node-password-file is empty"},
		{"users: {ann: {description: a * b}}\nmirrors: {east: }", "f:2: mirror east: "},
		{"mirrors: {east: }", "f:1: mirror east: a mirror copies from another registry or to one"},
		{"mirrors: {west: {from: 'https://west.test'}}", "f:1: mirror west: a mirror keeps its direction"},
		{"mirrors: {west: {to: 'https://b.test'}}", "f:1: mirror west: its password is not used"},
		{"mirrors: {west: {user: bob, password: (hidden)}}", "f:1: mirror west: its password is not used"},
		{"mirrors:\n west:\n  every: often", `f:3: mirror west: every: "often" is not a time`},
		{"mirrors: {east: {from: 'https://b.test', repositories: [a], prefix: hub}}", "f:1: mirror east: the prefix hub/ belongs"},
		{"upstreams: {hub: {url: 'https://b.test', password: (hidden)}}", "f:1: upstream hub: its password is not used"},
		{"upstreams: {hub: {password: (hidden), node-password-file: a}}", "f:1: upstream hub: give a password or a password file"},
		{"upstreams: {hub: {password: " + testSecret + "}}", "f:1: upstream hub: password must not stand in the file"},
		{"upstreams: {b: {url: 'https://b.test', default: true}}", "f:1: upstream b: upstream hub is the default"},
		{"webhooks: {pay+cd: {url: 'https://b.test'}}", "f:1: webhook pay+cd: its headers are secret"},
		{"webhooks: {pay+cd: {url: 'https://b.test', headers: {a: b, token: (hidden)}}}", "f:1: webhook pay+cd: its headers are secret"},
		{"webhooks: {pay+cd: {url: 'https://b.test/(hidden)'}}", "f:1: webhook pay+cd: the URL that the cluster keeps"},
		{"webhooks: {pay+cd: {headers: {a: (hidden)}}}", "f:1: webhook pay+cd: the cluster has no such secret"},
		{"webhooks: {web+cd: {url: 'https://b.test'}}", "f:1: webhook web+cd: there is no project web"},
		{"robots: {ci: {secret: {env: SECRET}, expires: 01/02/2099}}", `f:1: robot ci: expires is not a time: write one like`},
		{"users: {ann: {disabled: maybe}}", "f:1: user ann: disabled must be true or false"},
		{"```yaml\nusers: {ann: }\n```", "f:1: this line is a code fence"},
		{"projects:\n web:\n  quota: 1GiB\n   ```", "f:4: this line is a code fence"},
		{"users:\n\u00a0\u00a0ann:", "f:2: this line has an invisible character"},
	} {
		f.wantRefusal(keeping, test[0], test[1])
	}
}

func TestCallersCannotLockThemselvesOut(t *testing.T) {
	f := newFixture(t)
	f.applied(keeping, everything)
	lea := login.Identity{Presented: true, Subject: policy.Subject{Kind: policy.User, Name: "lea", Groups: []string{"admins"}}}
	ctx := api.WithCaller(t.Context(), lea, api.Client{})
	for _, text := range []string{"policy: {rules: []}", "users: {ann: }", "users: {lea: }", "users: {lea: {groups: [admins], disabled: true}}"} {
		_, _, err := f.apply(ctx, configfile.ApplyRequest{Prune: true, Files: []configfile.ConfigSource{{Text: text}}})
		if err == nil || !strings.Contains(err.Error(), "lock you out") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestPruningMakesRoom(t *testing.T) {
	f := newFixture(t)
	f.applied(keeping, everything)
	text := "mirrors:\n"
	for i := range metadata.MaxMirrors {
		text += fmt.Sprintf(" m%04d: {from: 'https://b.test', repositories: [a]}\n", i)
	}
	f.wantRefusal(keeping, text, fmt.Sprintf("f:%d: mirror m%04d: this makes more than", metadata.MaxMirrors+1, metadata.MaxMirrors-1))
	f.applied(pruning, text)
}

func TestOtherSpellingsMeanTheSame(t *testing.T) {
	const form = "projects: {web: {visibility: %s, members: {robot:ci: %s}}}\n" +
		"robots: {ci: {disabled: %s, secret: {env: SECRET}, expires: %s, description: a * b}}"
	f := newFixture(t)
	f.applied(keeping, fmt.Sprintf(form, "PRIVATE", "Owner", `"TRUE"`, "2099-01-31T00:00:00Z"))
	f.wantChanges(pruning, fmt.Sprintf(form, "private", "owner", "true", "2099-01-31"))
	s, err := f.read(t.Context())
	f.must(err)
	expires := time.UnixMilli(s.accounts["ci"].GetSecrets()[0].GetExpiresUnixMs())
	if !expires.Equal(time.Date(2099, 1, 31, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("the secret expires at %s", expires)
	}
}

// wantAgreement checks that the API's settings and a file make the same change to the only record of a kind.
func (f *fixture) wantAgreement[R pb.Message](stored func() []R, merge func(R) error, text string) {
	f.t.Helper()
	byAPI := pb.CloneOf(stored()[0])
	f.must(merge(byAPI))
	if len(f.applied(keeping, text).Changes) != 1 {
		f.t.Errorf("%s has changed nothing", text)
	}
	byFile := stored()[0]
	revision := byFile.ProtoReflect().Descriptor().Fields().ByName("revision")
	byAPI.ProtoReflect().Set(revision, byFile.ProtoReflect().Get(revision))
	if !pb.Equal(byAPI, byFile) {
		f.t.Errorf("%s\nmakes   %v\nthe API %v", text, byFile, byAPI)
	}
}

func TestTheAPIAndApplyAgree(t *testing.T) {
	f := newFixture(t)
	f.applied(keeping, everything)
	f.wantAgreement(f.Store.LocalMirrors, mirrors.MirrorSettings{NoCA: true}.Merge, "mirrors: {west: {ca: ''}}")
	f.wantAgreement(f.Store.LocalMirrors, mirrors.MirrorSettings{Prefix: new("b"), Platforms: []string{"linux/x86_64"}}.Merge,
		"mirrors: {west: {prefix: b, platforms: [linux/x86_64]}}")
	f.wantAgreement(f.Store.LocalMirrors, mirrors.MirrorSettings{User: new("")}.Merge, "mirrors: {west: {user: ''}}")
	f.wantAgreement(f.Store.LocalUpstreams, upstreams.UpstreamSettings{NoCA: true}.Merge, "upstreams: {hub: {ca: ''}}")
	f.wantAgreement(f.Store.LocalUpstreams, upstreams.UpstreamSettings{URL: "https://b.test/", Password: testSecret, TTL: "2d"}.Merge,
		"upstreams: {hub: {url: 'https://b.test/', password: {env: SECRET}, ttl: 2d}}")
	f.wantAgreement(f.Store.LocalUpstreams, upstreams.UpstreamSettings{NoLogin: true}.Merge, "upstreams: {hub: {user: ''}}")
	f.wantAgreement(f.Store.LocalWebhooks, webhooks.WebhookSettings{NoCA: true}.Merge, "webhooks: {pay+cd: {ca: ''}}")
	f.wantAgreement(f.Store.LocalWebhooks, webhooks.WebhookSettings{Headers: map[string]string{"A": "b"}}.Merge,
		"webhooks: {pay+cd: {headers: {a: b}}}")
}
