package harbor

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

var rewrite = flag.Bool("rewrite", false, "write testdata/site.yaml anew")

func connect(t *testing.T, s *harbortest.Server, user, password string) *Client {
	t.Helper()
	c, err := Connect(t.Context(), outbound.Config{URL: s.URL, CA: s.CA, User: user, Password: password})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// expect fails unless the file, or else the error, has all parts, and none of those that begin with "!".
func expect(t *testing.T, s *harbortest.Server, user string, options Options, parts ...string) string {
	t.Helper()
	result, err := connect(t, s, user, harbortest.Password).Translate(t.Context(), options)
	text := fmt.Sprint("error: ", err)
	if err == nil {
		text = result.File
	}
	for _, part := range append(parts, "!s3cret") {
		if plain, not := strings.CutPrefix(part, "!"); strings.Contains(text, plain) == not {
			t.Fatalf("want %q in\n%s", part, text)
		}
	}
	return text
}

func TestWholeSite(t *testing.T) {
	s := harbortest.New(t)
	got := strings.ReplaceAll(expect(t, s, "admin", Options{}, "!INCOMPLETE"), s.URL, "https://harbor.example.net")
	if *rewrite {
		if err := os.WriteFile("testdata/site.yaml", []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile("testdata/site.yaml"); err != nil || got != string(want) {
		t.Errorf("the file differs from testdata/site.yaml (%v); -rewrite writes it:\n%s", err, got)
	}
	expect(t, s, "admin", Options{LoginPrefix: "ad:", NoWebhooks: true}, "group:ad:cn=payments,ou=groups,dc=example,dc=net: developer", "!ldap:", "!\nwebhooks:", "left out for now")
}

func TestWrongPasswordGivesNoPublicView(t *testing.T) {
	c := connect(t, harbortest.New(t), "admin", "wrong")
	_, fileErr := c.Translate(t.Context(), Options{})
	_, imagesErr := c.Images(t.Context(), nil, func(string) {})
	if said := fmt.Sprint(fileErr, imagesErr); strings.Count(said, "refuses the login of admin") != 2 {
		t.Error(said)
	}
}

func TestWhatIsNotShownIsListed(t *testing.T) {
	s := harbortest.New(t)
	expect(t, s, "lea", Options{}, "INCOMPLETE", "lea is no system administrator", "its quotas could not be read", "project library: its members could not be read",
		"user:ldap:lea: owner", `the member "Payments team" is left out: its DN is not known`, "robot$payments+ci:", "proxy cache hub: its upstream is left out")
	expect(t, s, "robot$backup", Options{}, "INCOMPLETE", "project payments: its retention rules could not be read", "!retention:")

	fail := func(status int) {
		s.Hook(func(w http.ResponseWriter, q *http.Request) bool {
			failing := strings.HasSuffix(q.URL.Path, "/2/immutabletagrules")
			if failing {
				harbortest.Refuse(w, status, "as it happens")
			}
			return failing
		})
	}
	fail(http.StatusNotFound)
	expect(t, s, "admin", Options{}, "INCOMPLETE", "project payments: its immutability rules could not be read, since this Harbor does not know the request",
		"so everything stays: it is not known which tags are immutable")
	fail(http.StatusInternalServerError)
	expect(t, s, "admin", Options{}, "error: ", "GET /api/v2.0/projects/2/immutabletagrules: 500 Internal Server Error (as it happens)")
}

func TestPasswordStaysWithHarbor(t *testing.T) {
	s, leaked := harbortest.New(t), atomic.Bool{}
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Authorization")+q.Header.Get("Cookie") != "" {
			leaked.Store(true)
		}
		_, _ = w.Write([]byte("[]"))
	}))
	defer other.Close()
	s.Hook(func(w http.ResponseWriter, q *http.Request) bool {
		switch {
		case strings.HasSuffix(q.URL.Path, "/projects"):
			http.Redirect(w, q, other.URL, http.StatusFound)
		case strings.HasSuffix(q.URL.Path, "/tags/list"):
			w.Header().Set("Www-Authenticate", `Bearer realm="`+other.URL+`",service="harbor-registry"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			return false
		}
		return true
	})
	expect(t, s, "admin", Options{}, "error: ", "it redirects to "+other.URL)
	images, err := connect(t, s, "admin", harbortest.Password).Images(t.Context(), nil, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := images.Tags(t.Context(), "payments/api"); err == nil || leaked.Load() {
		t.Errorf("tags: %v; the other host got a login: %t", err, leaked.Load())
	}
}

func TestListsThatChangeWhileTheyAreRead(t *testing.T) {
	s := harbortest.New(t)
	labels := func(from, to int) {
		var text strings.Builder
		for id := from; id < to; id++ {
			fmt.Fprintf(&text, "- {id: %d, name: l%[1]d}\n", id)
		}
		s.Set("/labels", text.String())
	}
	for name, c := range map[string]struct {
		// shift is by how much the list's beginning moves before each of the first times that its second page is read.
		shift, times, want int
		incomplete         bool
	}{"steady": {0, 0, 250, false}, "grows": {-1, 1, 250, false}, "shrinks once": {1, 1, 249, false}, "shrinks on": {1, 9, 0, true}} {
		var moves atomic.Int64
		labels(10, 260)
		s.Hook(func(_ http.ResponseWriter, q *http.Request) bool {
			if q.URL.Query().Get("page") == "2" && int(moves.Load()) < c.times {
				labels(10+c.shift*int(moves.Add(1)), 260)
			}
			return false
		})
		got, err := connect(t, s, "admin", harbortest.Password).list[named](t.Context(), "/labels?scope=g")
		if c.times > 0 && moves.Load() == 0 {
			t.Errorf("%s: the list has not changed while it was read", name)
		}
		if (err != nil) != c.incomplete || err == nil && (len(got) != c.want || got[len(got)-1].Name != "l259") {
			t.Errorf("%s: %d entries, %v", name, len(got), err)
		}
	}
}

func TestNobodyGetsAnothersName(t *testing.T) {
	s := harbortest.New(t)
	s.Set("/systeminfo", "{auth_mode: db_auth}")
	s.Set("/users", `[{user_id: 3, username: lea}, {user_id: 4, username: omar, sysadmin_flag: true}, {user_id: 5, username: kim}, {user_id: 6, username: KIM},
  {user_id: 7, username: "ldap:ann", sysadmin_flag: true}, {user_id: 8, username: "a*", sysadmin_flag: true}]`)
	expect(t, s, "admin", Options{}, "user:lea: owner", "omar:\n    groups: [admins]", `!"user:kim"`, "user:KIM would stand for two", `user "ldap:ann": left out`, `user "a*": left out`)

	s.Set("/systeminfo", "{auth_mode: oidc_auth}")
	s.Set("/users", "[{user_id: 3, username: lea}, {user_id: 4, username: omar}]")
	s.Set("/users/3", `{user_id: 3, oidc_user_meta: {subiss: "f81d4faehttps://login.example.net/"}}`)
	s.Set("/users/4", `{user_id: 4, oidc_user_meta: {subiss: "77https://former.example.net"}}`)
	s.Set("/configurations", `{oidc_endpoint: {value: "https://login.example.net"}, oidc_admin_group: {value: "*"}}`)
	expect(t, s, "admin", Options{}, "user:sso:f81d4fae: owner", "!user:sso:lea", `user "omar": left out`, "group:sso:Payments team: developer", `administrators' group "*" is left out`)
	s.Set("/configurations", `{oidc_auto_onboard: {value: true}, oidc_user_claim: {value: email}, oidc_admin_group: {value: platform}}`)
	expect(t, s, "admin", Options{}, "user:sso:lea: owner", `username-claim "email"`, "group:sso:platform")
}

func TestRobotsGetNoMore(t *testing.T) {
	s := harbortest.New(t)
	s.Set("/robots", "[]")
	s.Set("/robots 2", `[{name: bot_payments+ci, expires_at: -1, permissions: [
  {kind: project, namespace: payments, access: [{resource: repository, action: pull}, {resource: repository, action: push}, {resource: repository, action: push, effect: deny}]},
  {kind: project, namespace: "*", access: [{resource: repository, action: pull}]}]}]`)
	text := expect(t, s, "admin", Options{}, "does not belong to the project", `its permissions in "*" are left out`)
	_, robots, _ := strings.Cut(text, "\nrobots:")
	if want := "bot_payments+ci: project: (none) rules: - repositories: [payments/**] rights: [pull] secret:"; !strings.HasPrefix(strings.Join(strings.Fields(robots), " "), want) {
		t.Errorf("got %s\nwant %s", robots, want)
	}
}

func TestHarborRulesThatDoNotFit(t *testing.T) {
	s := harbortest.New(t)
	var repositories strings.Builder
	for id := range 1400 {
		fmt.Fprintf(&repositories, "- {id: %d, project_id: 2, name: payments/a-rather-long-name-%[1]d}\n", id+1)
	}
	s.Set("/projects/payments/repositories", repositories.String())
	const selectors = `tag_selectors: [{kind: doublestar, decoration: matches, pattern: %q}], ` +
		`scope_selectors: {repository: [{kind: doublestar, decoration: %s, pattern: %q}]}`
	large, simple := fmt.Sprintf(selectors, "large-*", "repoExcludes", "tools/**"), fmt.Sprintf(selectors, "simple-*", "repoMatches", "**")
	s.Set("/projects/payments/immutabletagrules", "[{id: 1, "+large+"}, {id: 2, "+simple+"}]")
	text := expect(t, s, "admin", Options{}, `matches "large-*") does not fit`, "!names the repositories that it matches today", "!a-rather-long-name")
	if _, projects, _ := strings.Cut(text, "\nprojects:"); !strings.Contains(projects, "simple-*") {
		t.Errorf("the simple rule is missing in %s", projects)
	}
	s.Set("/projects/payments/immutabletagrules", "[]")
	s.Set("/retentions/1", `{algorithm: or, trigger: {settings: {cron: "0 0 0 * * *"}}, rules: [{action: retain, template: always, `+large+"}]}")
	expect(t, s, "admin", Options{}, "its retention rules are left out", "!project payments: the retention rule")
}

func TestReplicationNamespaces(t *testing.T) {
	s := harbortest.New(t)
	for fields, want := range map[string][]string{
		"dest_namespace_replace_count: 1":                      {"\nmirrors:", "!prefix:", "!strip:"},
		"dest_namespace: a":                                    {"prefix: a/", "strip: all"},
		"dest_namespace: a, dest_namespace_replace_count: -1":  {"prefix: a/", "strip: all"},
		"dest_namespace: a/b, dest_namespace_replace_count: 0": {"prefix: a/b/", "!strip:"},
		"dest_namespace: a, dest_namespace_replace_count: 2":   {"prefix: a/", `strip: "2"`},
		"speed: 2048":       {"limit: 2MiB"},
		"speed: -1":         {"\nmirrors:", "!limit: "},
		"dest_namespace: A": {"!\nmirrors:", "no repository can begin"},
		"filters: [{type: resource, value: image}]":               {"\nmirrors:"},
		"filters: [{type: resource, value: chart}]":               {"!\nmirrors:"},
		"filters: [{type: tag, value: a}, {type: tag, value: b}]": {"!\nmirrors:", "two filters by tag"},
	} {
		s.Set("/replication/policies", `[{id: 1, name: out, dest_registry: {id: 2, url: "https://east.example.net"}, `+fields+"}]")
		expect(t, s, "admin", Options{}, want...)
	}
}
