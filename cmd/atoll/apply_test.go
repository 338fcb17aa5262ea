package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

var applyProjects = flag.Int("apply-projects", 0, "have TestApplyManyProjects apply so many projects to three nodes, within a minute")

// Secrets of the form that Harbor makes.
const (
	oldSecret = "q8ZrT2vLx0KdW5nHs7YbE3mCj9UaP4fG"
	newSecret = "Vn4Xk7RbQ1wTz6JdL9sMh2FcA8yEp5Ug"
)

func withLogins(cfg *settings.Config) { cfg.Auth.Enabled = true }

// folderOf writes files, given as name and text in turn, and returns their folder.
func folderOf(t *testing.T, pairs ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(pairs); i += 2 {
		path := filepath.Join(dir, pairs[i])
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		filetest.Write(t, path, pairs[i+1])
	}
	return dir
}

// apply applies a text, beside which are the files old and new with these secrets. It returns output, warnings and error in one.
func (s *site) apply(text, flags string, says ...string) string {
	s.t.Helper()
	dir := folderOf(s.t, "a.yaml", text, "old", oldSecret+"\r\n", "new", newSecret, "weak", strings.Repeat("Passw0rd", 4))
	var out bytes.Buffer
	err := run(s.t.Context(),
		append([]string{"cluster", "apply", "-f", dir, "--data=" + s.Members[0].Config.Home()},
			strings.Fields(flags)...), &out, &out)
	said := strings.ReplaceAll(fmt.Sprint(out.String(), err), dir+"/", "")
	s.has("apply", said, append(says, "!"+oldSecret, "!"+newSecret)...)
	return said
}

func (s *site) dump() string {
	s.t.Helper()
	text, err := runCommand(s.t, "cluster", "dump", "--data="+s.Members[0].Config.Home())
	if err != nil {
		s.t.Fatal(err)
	}
	return text
}

func (s *site) as(name, secret string) { s.Members[0].User = url.UserPassword(name, secret) }

const everything = `
settings: {retention.history: 336h, usage.metrics: [payments/**], projects.default-quota: 1GiB}
policy:
  # Only admins.
  rules:
    - {repositories: ["**"], subjects: ["group:admins"], rights: [admin]} # all of it
projects:
  payments:
    description: "Billing: #1"
    quota: 200GiB
    members: {user:Lea: owner, group:payments: developer}
    rules:
      # Releases stay.
      immutable: [{tags: ["v*"]}]
      retention: [{keep: {newest: 20}}]
  base: {visibility: public, self-service: true}
users:
  Lea: {groups: [payments, admins], password: {file: new}}
  max: {disabled: true}
robots:
  robot$payments+ci:
    rules: [{repositories: ["payments/**"], rights: [pull, push]}]
    secret: {file: old}
    expires: 2099-01-31
  payments+plain: {project: (none)}
webhooks:
  payments+deploy: {url: "http://127.0.0.1:1/path-secret?query-secret", headers: {authorization: header-secret}, secret: {file: new}, actions: [mount]}
upstreams:
  cache: {url: "http://127.0.0.1:1/", user: ann, password: {file: new}, default: true}
mirrors:
  west: {from: "http://127.0.0.1:1/v2", user: ann, password: {file: new}, repositories: [none], prefix: west, platforms: [linux/x86_64]}
`

func TestDumpAndApply(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit")
	s := startSite(t, 1, withLogins, func(cfg *settings.Config) { cfg.Audit.File = audit })
	empty := s.dump()
	s.apply(empty, "--prune", "nothing to change")
	s.apply(everything, "--dry-run", "add project payments", "+ user:lea as owner", "13 changes to make", "retention or immutable tags change in project payments")
	if s.dump() != empty {
		t.Fatal("a dry run has changed something")
	}
	s.apply(everything, "", "13 changes made", "can't log in yet: max", "!-secret")
	s.apply(everything, "--prune", "nothing to change")
	s.as("robot$payments+ci", oldSecret)
	s.push("payments/app", "v1")
	s.as("robot$payments+ci", newSecret)
	s.http(401, "GET", "/v2/payments/app/tags/list", "")
	s.as("lea", newSecret)
	s.http(200, "GET", "/v2/payments/app/tags/list", "")

	s.atoll("cluster settings set projects.public false")
	dump := s.dump()
	s.has("the dump", dump, "# Only admins.", "# all of it", "# Releases stay.", "200GiB", "14d", "!-secret", "!"+oldSecret, "!"+newSecret)
	s.apply(dump, "--prune", "nothing to change")
	other := &site{Cluster: nodetest.Start(t, 1, withLogins), t: t}
	other.apply(dump, "", "changes made", "the real secrets of webhook payments+deploy, upstream cache, mirror west are missing")
	if again := other.dump(); again != dump {
		t.Fatalf("the dump\n%s\nhas become\n%s", dump, again)
	}
	other.atoll("mirror list", "paused")
	other.apply(strings.Replace(everything, "visibility: public", "visibility: internal", 1), "", "resumed, since it has its secrets", "changes made")
	other.atoll("webhook list", "!paused")

	// What is left out stays, and so do the comments of equal rules.
	const less = `{policy: {rules: [{subjects: ["group:admins"], repositories: ["**"], rights: [admin]}]}, projects: {payments: {members: {user:lea: owner}}}, users: {lea: }}`
	s.apply(less, "", "nothing to change", "group:payments in payments")
	s.apply("robots: {robot$payments+ci: {secret: {file: new}}}", "", "+ secret", "!- secret", "1 change made")
	s.apply("webhooks: {payments+deploy: {url: 'http://127.0.0.1:2'}}\nmirrors: {west: {from: 'http://127.0.0.1:2'}}", "", "a.yaml:1: webhook payments+deploy: its headers", "a.yaml:2: mirror west: its password")
	s.apply("projects: {base: }", "--prune", "project payments: it is not in the files, but has repositories")
	s.apply("projects: {}\nusers: {}", "--prune", "the files name no setting")
	s.atoll("project member add payments user:max --role reader")
	s.apply("projects: {payments: }\nusers: {lea: }\nrobots: {robot$payments+ci: {secret: {file: new}}}\nupstreams: {}\nsettings: {}", "--prune --force",
		"remove project base", "remove user max", "- user:max", "!- group:payments", "quota none", "- secret", "remove upstream cache", "unset (was 14d)", "!mirror", "changes made")
	s.as("robot$payments+ci", oldSecret)
	s.http(401, "GET", "/v2/", "")
	files := folderOf(t, "old", oldSecret+"\n", "weak", "short")
	s.refused("robot add cd --secret-file "+files+"/weak", "too weak")
	s.atoll("robot rotate robot$payments+ci --secret-file "+files+"/old", "has a new secret", "!atoll_")
	s.refused("robot rotate robot$payments+ci --secret-file "+files+"/old", "has this secret already")
	s.http(200, "GET", "/v2/", "")
	logged, _ := os.ReadFile(audit)
	s.has("the audit log", string(logged), `"project add"`, `"robot change"`, `"settings change"`, `"upstream remove"`, "!-secret", "!"+oldSecret, "!"+newSecret)
}

func TestApplyNamesAllMistakes(t *testing.T) {
	s := startSite(t, 1)
	s.atoll("user add ci")
	s.push("cache/app", "v1")
	before := s.dump()
	lines := [][2]string{
		{"settings:", ""},
		{"  retention.histroy: 1d", "no setting"},
		{"  collect.interval: 0s", "too short"},
		{"policy:", ""},
		{"  rules:", ""},
		{"    # a comment", ""},
		{"    - {repositories: [a], subjects: [anonymous], rights: [fly]}", "fly"},
		{"projects:", ""},
		{"  good:", ""},
		{"  Bad:", "name of a project"},
		{"  web:", ""},
		{"    quota: lots", "not a size"},
		{"    visibilty: public", "unknown key"},
		{"    members:", ""},
		{"      user:a: boss", "not one of"},
		{"      anonymous: reader", "can't be a member"},
		{"    rules: {immutable: [{repositories: [other/a], tags: [a]}]}", "outside the project"},
		{"---", ""},
		{"projects: {good: }", "twice, first at a.yaml:9"},
		{"robots:", ""},
		{"  ci:", "a user has this name"},
		{"  wbe+ci:", "no project wbe"},
		{"  a: {secret: {file: weak}}", "too weak"},
		{"  b: {secret: {env: ATOLL_TEST_UNSET}}", "ATOLL_TEST_UNSET is empty or not set"},
		{"  c: {secret: " + oldSecret + "}", "must not stand in the file"},
		{"  web+d: {rules: [{repositories: [other], rights: [push]}]}", "outside web/"},
		{"  e: {description: " + strings.Repeat("a", 2000) + "}", "2000 bytes"},
		{"upstreams:", ""},
		{"  cache: {url: 'http://127.0.0.1:1'}", "repositories of its own"},
		{"  hub: {url: 'http://127.0.0.1:1', user: ann}", "a user and a password"},
		{"mirrors: {west: {repositories: [a]}}", "exactly one"},
		{"webhooks: {hook: {url: nowhere}}", "URL is not valid"},
	}
	text := ""
	for _, line := range lines {
		text += line[0] + "\r\n"
	}
	said := s.apply("\ufeff"+text, "", "nothing was changed")
	for i, line := range lines {
		if found := regexp.MustCompile(fmt.Sprintf(`(?m)^a\.yaml:%d: .*`, i+1)).FindString(said); !strings.Contains(found, line[1]) || line[1] == "" && found != "" {
			t.Errorf("line %d has the mistake %q, want %q", i+1, found, line[1])
		}
	}
	s.apply("projects:\n\tweb:", "", "a.yaml:2: this line has a tab")
	s.refused("cluster apply --prune -f "+t.TempDir(), "has no .yaml")
	s.refused("cluster apply -f "+folderOf(t, "a.yml", "users: {a: }", "teams/b.yaml", "\nusers: {a: }"),
		"b.yaml:2: users: a is given twice")
	if s.dump() != before {
		t.Error("files with mistakes have changed something")
	}
}

// TestApplyWatchesAConfigMap has a folder as Kubernetes mounts and updates it, with a file in UTF-16.
func TestApplyWatchesAConfigMap(t *testing.T) {
	s := startSite(t, 1)
	wide := "\xff\xfe" + strings.Join(strings.Split("projects: {two: }", ""), "\x00") + "\x00"
	dir := folderOf(t, "..1/a.yaml", "projects: {one: }", "..2/a.yaml", wide)
	for link, target := range map[string]string{"..data": "..1", "..next": "..2", "a.yaml": "..data/a.yaml"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out bytes.Buffer
	ended := make(chan error, 1)
	go func() {
		ended <- run(ctx, []string{"cluster", "apply", "--watch", "-f", dir, "--data=" + s.Members[0].Config.Home()},
			&out, &out)
	}()
	s.await("the first file is applied", func() bool { return strings.Contains(s.dump(), "  one:") })
	if err := os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")); err != nil {
		t.Fatal(err)
	}
	s.await("the second is", func() bool { return strings.Contains(s.dump(), "  two:") })
	cancel()
	if err := <-ended; err != nil {
		t.Error(err, out.String())
	}
}

func TestApplyKeepsItsCallerInAndOthersOut(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit")
	s := startSite(t, 1, withLogins, func(cfg *settings.Config) { cfg.Audit.File = audit })
	s.apply(`{robots: {root: {groups: [admins], secret: {file: old}}}, users: {ann: {groups: [a]}}, projects: {closes: {visibility: public}, opens: }}`, "", "4 changes made")
	s.as("root", oldSecret)
	post := func(status int, text, plan string) string {
		t.Helper()
		body, _ := json.Marshal(configfile.ApplyRequest{Files: []configfile.ConfigSource{{Name: "f", Text: text}}, Prune: true, Plan: plan})
		return s.http(status, "POST", "/api/v1/configuration", string(body), "Content-Type", "application/json")
	}
	for _, text := range []string{"policy: {rules: []}", "robots: {other: }", "robots: {root: }", "robots: {root: {groups: [admins], disabled: true}}"} {
		s.has(text, post(400, text, ""), "f:1: ", "lock you out", "!policy groups")
	}
	s.has("an old plan", post(409, "users: {bob: }", "0"), "no longer")
	s.has("a reference", post(400, "users: {bob: {password: {env: HOME}}}", ""), "not sent along")

	before, _ := os.ReadFile(audit)
	post(200, `
policy: {rules: [{repositories: ["**"], subjects: ["group:ops"], rights: [admin]}, {repositories: ["**"], subjects: [anonymous], rights: [pull]}]}
robots: {root: {groups: [ops]}}
users: {ann: {groups: [b]}}
projects: {closes: , opens: {visibility: internal}}`, "")
	after, _ := os.ReadFile(audit)
	var order []string
	for _, found := range regexp.MustCompile(`"object":"(\w+)"`).FindAllSubmatch(after[len(before):], -1) {
		order = append(order, string(found[1]))
	}
	if got := strings.Join(order, " "); !regexp.MustCompile(`^(ann root|root ann) closes policy opens ann root$`).MatchString(got) {
		t.Errorf("the changes came in the order %s", got)
	}

	form := func(status int, fields url.Values) string {
		t.Helper()
		return s.http(status, "POST", "/ui/apply", fields.Encode(), "Content-Type", "application/x-www-form-urlencoded")
	}
	s.has("mistakes", form(400, url.Values{"text": {"\r\nuser: <b>"}}), "Line 2: unknown key", "!<b>")
	fields := url.Values{"text": {"users:\r\n  bob:"}, "do": {"apply"}}
	preview := form(200, fields)
	s.has("the preview", preview, "add user bob", "atoll user invite NAME")
	s.has("the dump", s.http(200, "GET", "/ui/dump", ""), "attachment", "  ann:", "!bob")
	fields.Set("plan", regexp.MustCompile(`name="plan" value="(\w+)"`).FindStringSubmatch(preview)[1])
	s.has("the result", form(200, fields), "Changes made")
	s.has("the dump", s.dump(), "bob")

	s.http(200, "POST", "/api/v1/accounts", `{"name":"made","kind":"robot"}`, "Content-Type", "application/json")
	s.apply("robots: {root: {disabled: true}}", "--force", "have seen the secrets of made:", "1 change made")
}

func TestTwoClustersShareAFile(t *testing.T) {
	first := startSite(t, 1, withLogins)
	second := first.another(withLogins)
	both := sharedFile + mirrorFile(first)
	first.apply(sharedFile, "--prune", "changes made")
	second.apply(both, "--prune", "changes made")
	first.as("payments+ci", oldSecret)
	second.as("payments+ci", oldSecret)
	digest := first.push("payments/app", "latest")
	second.awaitImage("payments/app", "latest", digest)

	first.Members[0].Stop()
	second.atoll("mirror pause main")
	second.apply(both, "--prune", "nothing to change")
	second.atoll("mirror list", "paused")
	for _, acked := range first.Acked() {
		if err := second.Members[0].Read(acked); err != nil {
			t.Error(err)
		}
	}
	second.push("payments/app", "next")
	second.Members[0].User = nil
	second.http(401, "GET", "/v2/payments/app/manifests/latest", "")
}

func TestApplyManyProjects(t *testing.T) {
	count, nodes := 100, 1
	if *applyProjects > 0 {
		count, nodes = *applyProjects, 3
	}
	s := startSite(t, nodes)
	file := func(role string) string {
		var text strings.Builder
		text.WriteString("projects:\n")
		for i := range count {
			fmt.Fprintf(&text, "  team-%d:\n    quota: 200GiB\n    members:\n", i)
			for m := range 50 {
				fmt.Fprintf(&text, "      user:person-%d: %s\n", i*7+m, role)
			}
		}
		return folderOf(t, "teams.yaml", text.String())
	}
	owners, readers, began := file("owner"), file("reader"), time.Now()
	s.atoll("cluster apply -f "+owners, fmt.Sprint(count, " changes made"))
	took := time.Since(began)
	if t.Logf("%d projects took %s", count, took); *applyProjects > 0 && took > time.Minute {
		t.Error("that is more than a minute")
	}

	// A run is cut off once it has begun, or has ended by then. Either way, a later one finishes it.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		ended <- run(ctx, []string{"cluster", "apply", "-f", readers, "--data=" + s.Members[0].Config.Home()},
			&bytes.Buffer{}, &bytes.Buffer{})
	}()
	s.await("the run has begun", func() bool { return strings.Contains(s.atoll("project member list team-0"), "reader") })
	cancel()
	t.Logf("the run that was cut off ended with: %v", <-ended)
	s.await("a run ends", func() bool {
		_,
			err := s.try("cluster apply -f " + readers)
		return err == nil
	}) // Writes may still be under way.
	s.atoll("cluster apply --prune -f "+readers, "nothing to change")
	if got := strings.Count(s.dump(), ": reader"); got != count*50 {
		t.Errorf("there are %d readers", got)
	}
}
