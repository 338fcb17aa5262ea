package gateway

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// TestEveryHandlerNeedsRights fails if a new handler has no entry in neededRights: all its requests would be refused.
func TestEveryHandlerNeedsRights(t *testing.T) {
	s := startAuth(t)
	for about, handlers := range s.gateway.handlers {
		for method := range handlers {
			_, said := neededRights[about][method]
			if elsewhere := slices.Contains([]operation{opRoot, opBase, opCatalog, opSearch, opToken}, about); said == elsewhere {
				t.Errorf("%s %s: the rights that it needs are said: %t", method, about, said)
			}
		}
	}
}

// TestWhoMayDoWhat makes every request as every subject.
func TestWhoMayDoWhat(t *testing.T) {
	s := startAuth(t)
	digest := s.push(user("root"), "a/app", "blob")
	s.push(user("root"), "public/app", "blob")
	for _, repository := range []string{"a/app", "public/app"} {
		if a := s.putManifest(user("root"), repository, "v1"); a.StatusCode != http.StatusCreated {
			t.Fatal(a.body)
		}
	}
	s.accounts.setPolicy(t, testPolicy+"\n  - {repositories: ['a/**'], subjects: ['user:carol'], rights: [delete]}\n")
	s.accounts.addUser(t, "carol", "password of carol")
	all := map[string]as{
		"nobody at all": anonymously, "empty": basic("", ""), "nobody": user("nobody"), "bob": user("bob"),
		"alice": user("alice"), "carol": user("carol"), "robot": basic("ci", s.robot), "root": user("root"),
	}
	const unauthorized, denied = http.StatusUnauthorized, http.StatusForbidden
	pulls := map[string]int{"alice": 200, "carol": 200, "robot": 200, "root": 200, "nobody": denied, "bob": denied, "": unauthorized}
	pushes := map[string]int{"alice": 202, "robot": 202, "root": 202, "carol": denied, "nobody": denied, "bob": denied, "": unauthorized}
	deletes := map[string]int{"carol": 404, "root": 404, "alice": denied, "robot": denied, "nobody": denied, "bob": denied, "": unauthorized}
	public := map[string]int{"": 200, "alice": 200, "carol": 200, "robot": 200, "root": 200, "nobody": 200, "bob": 200}
	missing := reference.DigestOf(reference.SHA256, []byte("missing"))
	for _, c := range []struct {
		method, path string
		want         map[string]int
	}{
		{http.MethodGet, "/", map[string]int{"": 200, "alice": 200, "bob": 200}},
		{http.MethodOptions, "/", map[string]int{"": 200, "alice": 200, "bob": 200}}, // HAProxy, unless told otherwise
		{http.MethodGet, "/v2/", map[string]int{"": unauthorized, "alice": 200, "carol": 200, "robot": 200, "root": 200, "nobody": 200, "bob": 200}},
		{http.MethodGet, "/v2/a/app/blobs/" + digest, pulls},
		{http.MethodHead, "/v2/a/app/blobs/" + digest, pulls},
		{http.MethodGet, "/v2/a/app/manifests/v1", pulls},
		{http.MethodHead, "/v2/a/app/manifests/v1", pulls},
		{http.MethodGet, "/v2/a/app/tags/list", pulls},
		{http.MethodGet, "/v2/a/app/referrers/" + digest, pulls},
		{http.MethodPost, "/v2/a/app/blobs/uploads/", pushes},
		{http.MethodDelete, "/v2/a/app/blobs/" + missing, deletes},
		{http.MethodDelete, "/v2/a/app/manifests/missing", deletes},
		{http.MethodGet, "/v2/public/app/blobs/" + digest, public},
		{http.MethodGet, "/v2/public/app/manifests/v1", public},
		{http.MethodGet, "/v2/public/app/tags/list", public},
		{http.MethodPost, "/v2/public/app/blobs/uploads/", map[string]int{
			"root": 202, "": unauthorized, "alice": denied, "carol": denied, "robot": denied, "nobody": denied, "bob": denied,
		}},
	} {
		for name, who := range all {
			want, named := c.want[name]
			if !named {
				want = c.want[""]
			}
			a := s.do(c.method, c.path, "", who)
			if a.StatusCode != want {
				t.Errorf("%s %s as %s: %d %s, want %d", c.method, c.path, name, a.StatusCode, a.body, want)
			}
			challenges := a.Header.Values("WWW-Authenticate")
			if (a.StatusCode == unauthorized) != (len(challenges) == 1) || len(challenges) > 1 {
				t.Errorf("%s %s as %s: %d with challenges %q", c.method, c.path, name, a.StatusCode, challenges)
			}
		}
	}
}

// TestChallenge checks the single challenge that clients parse.
func TestChallenge(t *testing.T) {
	s := startAuth(t)
	host := strings.TrimPrefix(s.server.URL, "http://")
	base := `Bearer realm="http://` + host + `/token",service="atoll"`
	narrow := s.token(user("alice"), "repository:a/app:pull")
	for _, c := range []struct {
		method, path string
		who          as
		want         string
	}{
		{http.MethodGet, "/v2/", anonymously, base},
		{http.MethodGet, "/v2/", basic("alice", "wrong"), base},
		{http.MethodGet, "/v2/", bearer("rubbish"), base + `,error="invalid_token"`},
		{http.MethodGet, "/v2/a/app/manifests/v1", anonymously, base + `,scope="repository:a/app:pull"`},
		{http.MethodPut, "/v2/a/app/manifests/v1", anonymously, base + `,scope="repository:a/app:pull,push"`},
		{http.MethodDelete, "/v2/a/app/manifests/v1", anonymously, base + `,scope="repository:a/app:pull,delete"`},
		{http.MethodPost, "/v2/a/app/blobs/uploads/", anonymously, base + `,scope="repository:a/app:pull,push"`},
		{http.MethodDelete, "/v2/a/app/blobs/uploads/upload-1", anonymously, base + `,scope="repository:a/app:pull,push"`},
		{http.MethodGet, "/v2/_catalog", anonymously, base + `,scope="registry:catalog:*"`},
		{http.MethodPost, "/v2/a/app/blobs/uploads/", bearer(narrow), base + `,scope="repository:a/app:pull,push",error="insufficient_scope"`},
	} {
		a := s.want(http.StatusUnauthorized, c.method, c.path, "", c.who)
		if got := a.Header.Values("WWW-Authenticate"); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s %s: %q\nwant %q", c.method, c.path, got, c.want)
		}
		if a.code() != errcode.Unauthorized {
			t.Errorf("%s %s: %s", c.method, c.path, a.body)
		}
	}
}

// TestRealm: the realm follows the URL that the client used.
func TestRealm(t *testing.T) {
	for _, c := range []struct {
		name, realm, want string
		request           as
	}{
		{"host", "", "http://registry.example:5000/token", func(r *http.Request) { r.Host = "registry.example:5000" }},
		{"operator", "https://login.example/token", "https://login.example/token", anonymously},
		{"stranger", "", "https://registry.example/token", func(r *http.Request) {
			r.Host = "registry.example"
			r.Header.Set("X-Forwarded-Proto", "https")
			r.Header.Set("X-Forwarded-Host", "evil.example")
		}},
	} {
		s := startAuth(t, func(cfg *Config) { cfg.Auth.Realm = c.realm })
		a := s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", c.request)
		if got := a.Header.Get("WWW-Authenticate"); !strings.HasPrefix(got, `Bearer realm="`+c.want+`",`) {
			t.Errorf("%s: %s", c.name, got)
		}
	}
	s := startAuth(t)
	s.want(http.StatusBadRequest, http.MethodGet, "/v2/", "", func(r *http.Request) { r.Host = "a'b" })
	s = startAuth(t, func(cfg *Config) { cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
	a := s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", withHeader("X-Forwarded-Proto", "https"), withHeader("X-Forwarded-Host", "registry.example"),
		withHeader("X-Forwarded-Port", "8443"), withHeader("X-Forwarded-Prefix", "/registry"))
	if got := a.Header.Get("WWW-Authenticate"); !strings.HasPrefix(got, `Bearer realm="https://registry.example:8443/registry/token",`) {
		t.Errorf("behind a proxy: %s", got)
	}
}

// TestTokenRights uses tokens with fewer and more rights than the subject's.
func TestTokenRights(t *testing.T) {
	s := startAuth(t)
	s.push(user("alice"), "a/app", "blob")
	s.push(user("alice"), "a/other", "blob")
	if a := s.putManifest(user("alice"), "a/app", "v1"); a.StatusCode != http.StatusCreated {
		t.Fatal(a.body)
	}
	pull := s.token(user("alice"), "repository:a/app:pull")
	push := s.token(user("alice"), "repository:a/app:pull,push")
	greedy := s.token(user("alice"), "repository:a/app:*", "repository:b/app:pull,push", "registry:catalog:*")
	for _, c := range []struct {
		name, token, method, path string
		want                      int
	}{
		{"pull", pull, http.MethodGet, "/v2/a/app/manifests/v1", http.StatusOK},
		{"no push", pull, http.MethodPost, "/v2/a/app/blobs/uploads/", http.StatusUnauthorized},
		{"push", push, http.MethodPost, "/v2/a/app/blobs/uploads/", http.StatusAccepted},
		{"other repository", pull, http.MethodGet, "/v2/a/other/tags/list", http.StatusUnauthorized},
		{"all is not more than there is", greedy, http.MethodDelete, "/v2/a/app/manifests/v1", http.StatusForbidden},
		{"asked in vain", greedy, http.MethodGet, "/v2/b/app/tags/list", http.StatusForbidden},
		{"no catalog", push, http.MethodGet, "/v2/_catalog", http.StatusUnauthorized},
		{"catalog", greedy, http.MethodGet, "/v2/_catalog", http.StatusOK},
		{"base", pull, http.MethodGet, "/v2/", http.StatusOK},
	} {
		if a := s.do(c.method, c.path, "", bearer(c.token)); a.StatusCode != c.want {
			t.Errorf("%s: %d %s, want %d", c.name, a.StatusCode, a.body, c.want)
		}
	}
}

// TestChangesCountAtOnce changes policy and account after a token was issued and a password verified.
func TestChangesCountAtOnce(t *testing.T) {
	s := startAuth(t)
	s.push(user("alice"), "a/app", "blob")
	token := s.token(user("alice"), "repository:a/app:pull,push")
	robotToken := s.token(basic("ci", s.robot), "repository:a/app:pull")
	status := func(who as) int { return s.do(http.MethodGet, "/v2/a/app/tags/list", "", who).StatusCode }
	both := func(step string, want int) {
		t.Helper()
		if byToken, byPassword := status(bearer(token)), status(user("alice")); byToken != want || byPassword != want {
			t.Errorf("%s: %d by token, %d by password, want %d", step, byToken, byPassword, want)
		}
	}
	both("in the beginning", http.StatusOK)
	s.accounts.setPolicy(t, "rules: [{repositories: ['b/**'], subjects: [authenticated], rights: [pull]}]")
	both("right taken", http.StatusForbidden)
	s.accounts.setPolicy(t, testPolicy)
	s.accounts.change("alice", func(a *proto.Account) { a.Groups = nil })
	both("group left", http.StatusForbidden)
	s.accounts.change("alice", func(a *proto.Account) { a.Groups = []string{"team-a"} })
	both("group joined", http.StatusOK)
	s.accounts.change("alice", func(a *proto.Account) { a.Disabled = true })
	both("disabled", http.StatusUnauthorized)
	s.accounts.change("alice", func(a *proto.Account) { a.Disabled = false; a.Generation++ })
	if got := status(bearer(token)); got != http.StatusUnauthorized {
		t.Errorf("token of an earlier generation: %d", got)
	}
	s.accounts.remove("alice")
	both("removed", http.StatusUnauthorized)

	if got := status(bearer(robotToken)); got != http.StatusOK {
		t.Errorf("robot's token: %d", got)
	}
	s.accounts.change("ci", func(a *proto.Account) { a.Secrets = nil })
	if byToken, bySecret := status(bearer(robotToken)), status(basic("ci", s.robot)); byToken != 401 || bySecret != 401 {
		t.Errorf("after its secret went: %d by token, %d by secret", byToken, bySecret)
	}
}

// TestRightsOfAnybodyCountAtOnce grants rights to everybody by a change that has not reached this node.
func TestRightsOfAnybodyCountAtOnce(t *testing.T) {
	s := startAuth(t)
	s.push(user("root"), "a/app", "blob")
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/a/app/tags/list", "")
	opened, err := policy.Parse([]byte("rules: [{repositories: ['**'], subjects: [anonymous], rights: [pull]}]"))
	if err != nil {
		t.Fatal(err)
	}
	s.accounts.mu.Lock()
	s.accounts.newPolicy = policy.Compile(opened)
	s.accounts.mu.Unlock()
	s.want(http.StatusOK, http.MethodGet, "/v2/a/app/tags/list", "")
}

// TestRefusalsSayWhatToDo checks the messages that people see most.
func TestRefusalsSayWhatToDo(t *testing.T) {
	s := startAuth(t)
	pull := s.token(user("alice"), "repository:a/app:pull")
	refresh := s.tokens(user("alice"), url.Values{"offline_token": {"true"}}).RefreshToken
	nobodys := s.token(anonymously, "repository:a/app:pull")
	for _, c := range []struct {
		name, method, path string
		who                as
		want               string
	}{
		{"nobody", "GET", "/v2/a/app/tags/list", anonymously, "log in first"},
		{"nobody with a token", "GET", "/v2/a/app/tags/list", bearer(nobodys), "the token is anonymous: log in first"},
		{"a token for less", "POST", "/v2/a/app/blobs/uploads/", bearer(pull), "request one with the scope"},
		{"wrong password", "GET", "/v2/", basic("alice", "wrong"), "wrong name or password"},
		{"no right to push", "POST", "/v2/b/app/blobs/uploads/", user("alice"), "user:alice lacks the permission to push in b/app: an operator can grant it in the policy, and so can the owners of its project, if it has one"},
		{"no right to delete", "DELETE", "/v2/a/app/manifests/v1", bearer(pull), "user:alice lacks the permission to delete in a/app"},
		{"another kind of token", "GET", "/v2/", bearer(refresh), "invalid token: log in again"},
		{"no credentials", "GET", "/v2/", withHeader("Authorization", "Basic !"), "not NAME:PASSWORD in Base64"},
	} {
		if a := s.do(c.method, c.path, "", c.who); !strings.Contains(a.body, c.want) {
			t.Errorf("%s: %s, want %q", c.name, a.body, c.want)
		}
	}
	s.pass(time.Hour)
	if a := s.do("GET", "/v2/", "", bearer(pull)); !strings.Contains(a.body, "the token has expired: request a new one or log in again") {
		t.Errorf("expired: %s", a.body)
	}
	s.pass(-time.Hour)
	s.accounts.change("alice", func(a *proto.Account) { a.Generation++ })
	if a := s.do("GET", "/v2/", "", bearer(pull)); !strings.Contains(a.body, "its account or password has changed: log in again") {
		t.Errorf("revoked: %s", a.body)
	}
}

// TestForbiddenIsUnknown: without rights, responses for existing and missing content are equal.
func TestForbiddenIsUnknown(t *testing.T) {
	s := startAuth(t)
	digest := s.push(user("root"), "a/app", "blob")
	if a := s.putManifest(user("root"), "a/app", "v1"); a.StatusCode != http.StatusCreated {
		t.Fatal(a.body)
	}
	started := s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", user("root"))
	upload := started.Header.Get("Docker-Upload-UUID")
	for _, who := range []as{anonymously, user("nobody"), bearer(s.token(user("nobody"), "repository:a/app:pull")), bearer(s.token(anonymously, "repository:a/app:pull"))} {
		for _, path := range []string{"/tags/list", "/manifests/v1", "/blobs/" + digest, "/referrers/" + digest, "/blobs/uploads/" + upload} {
			for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodDelete, http.MethodPut, http.MethodPatch, http.MethodPost} {
				there, absent := s.do(method, "/v2/a/app"+path, "", who), s.do(method, "/v2/a/not"+path, "", who)
				if there.StatusCode != absent.StatusCode || strings.ReplaceAll(there.body, "a/app", "a/not") != absent.body ||
					len(there.Header) != len(absent.Header) || there.StatusCode < 400 {
					t.Errorf("%s %s: %d %s\nis told from %d %s", method, path, there.StatusCode, there.body, absent.StatusCode, absent.body)
				}
			}
		}
	}
}

// TestMountNeedsPull mounts from readable and other repositories.
func TestMountNeedsPull(t *testing.T) {
	s := startAuth(t)
	private := s.push(user("root"), "b/app", "of team b")
	public := s.push(user("root"), "public/app", "of all")
	own := s.push(user("root"), "a/base", "of team a")
	mount := func(digest, from string) string {
		return "/v2/a/app/blobs/uploads/?" + url.Values{"mount": {digest}, "from": {from}}.Encode()
	}
	scoped := bearer(s.token(user("alice"), "repository:a/app:pull,push", "repository:public/app:pull"))
	for _, c := range []struct {
		name, path string
		who        as
		want       int
	}{
		{"unreadable", mount(private, "b/app"), user("alice"), http.StatusAccepted},
		{"missing", mount(private, "b/not"), user("alice"), http.StatusAccepted},
		{"unreadable, from anywhere", "/v2/a/app/blobs/uploads/?mount=" + private, user("alice"), http.StatusAccepted},
		{"not in the token", mount(own, "a/base"), scoped, http.StatusAccepted},
		{"not in the token, from anywhere", "/v2/a/app/blobs/uploads/?mount=" + own, scoped, http.StatusAccepted},
		{"in the token", mount(public, "public/app"), scoped, http.StatusCreated},
		{"own", mount(own, "a/base"), user("alice"), http.StatusCreated},
	} {
		if a := s.do(http.MethodPost, c.path, "", c.who); a.StatusCode != c.want {
			t.Errorf("%s: %d %s, want %d", c.name, a.StatusCode, a.body, c.want)
		}
	}
	elsewhere := s.push(user("root"), "a/base", "of team a as well")
	s.push(user("root"), "b/aaa", "of team a as well") // sorts before a readable repository
	s.want(http.StatusCreated, http.MethodPost, "/v2/a/z/blobs/uploads/?mount="+elsewhere, "", user("alice"))
}

// TestCatalogIsFiltered pages through the readable repositories.
func TestCatalogIsFiltered(t *testing.T) {
	s := startAuth(t)
	for _, name := range []string{"a/1", "a/2", "b/1", "b/2", "b/3", "a/3", "public/1", "zzz"} {
		s.push(user("root"), name, "blob")
	}
	list := func(who as, n string) (names []string) {
		t.Helper()
		for path := "/v2/_catalog?n=" + n; path != ""; {
			a := s.want(http.StatusOK, http.MethodGet, path, "", who)
			if strings.Contains(a.body+a.Header.Get("Link"), "zzz") && len(names) < 5 {
				t.Errorf("%s: %s %s", path, a.body, a.Header.Get("Link"))
			}
			for _, quoted := range strings.Split(a.body, `"`)[3:] {
				if strings.ContainsAny(quoted, "abcdefghijklmnopqrstuvwxyz") {
					names = append(names, quoted)
				}
			}
			path = ""
			if link := a.Header.Get("Link"); link != "" {
				path = link[1:strings.Index(link, ">")]
			}
		}
		return names
	}
	for _, n := range []string{"1", "2", "3", "4", "100"} {
		if got := list(user("alice"), n); !slices.Equal(got, []string{"a/1", "a/2", "a/3", "public/1"}) {
			t.Errorf("alice, %s a page: %q", n, got)
		}
		if got := list(user("bob"), n); !slices.Equal(got, []string{"b/1", "b/2", "b/3", "public/1"}) {
			t.Errorf("bob, %s a page: %q", n, got)
		}
		if got := list(bearer(s.token(anonymously, "registry:catalog:*")), n); !slices.Equal(got, []string{"public/1"}) {
			t.Errorf("anybody, %s a page: %q", n, got)
		}
	}
	s.accounts.setPolicy(t, "rules: [{repositories: ['x/**'], subjects: ['user:root'], rights: [pull]}]")
	if got := list(user("alice"), "5"); len(got) > 0 {
		t.Errorf("without rights: %q", got)
	}
}

// TestUploadsBelongToTheirSubject: others cannot continue an upload.
func TestUploadsBelongToTheirSubject(t *testing.T) {
	s := startAuth(t)
	s.accounts.addUser(t, "anna", "password of anna", "team-a")
	started := s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", user("alice"))
	location := started.Header.Get("Location")
	digest := reference.DigestOf(reference.SHA256, []byte("blob"))
	for _, who := range []as{user("anna"), basic("ci", s.robot), user("root"), bearer(s.token(user("anna"), "repository:a/app:pull,push"))} {
		for method, path := range map[string]string{
			http.MethodGet: location, http.MethodPatch: location, http.MethodPut: location + "?digest=" + digest, http.MethodDelete: location,
		} {
			if a := s.do(method, path, "blob", who); a.StatusCode != http.StatusNotFound || a.code() != errcode.UploadUnknown {
				t.Errorf("%s: %d %s", method, a.StatusCode, a.body)
			}
		}
	}
	s.want(http.StatusNoContent, http.MethodGet, location, "", bearer(s.token(user("alice"), "repository:a/app:pull,push")))
	s.want(http.StatusCreated, http.MethodPut, location+"?digest="+digest, "blob", user("alice"))
}

// TestUploadsEndWithTheirAccount: a new account cannot continue uploads of a removed one with the same name.
func TestUploadsEndWithTheirAccount(t *testing.T) {
	s := startAuth(t)
	s.metadata.idle = time.Minute
	location := s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", user("alice")).Header.Get("Location")
	s.want(http.StatusAccepted, http.MethodPatch, location, "secret", user("alice"))
	s.accounts.remove("alice")
	s.accounts.addUser(t, "alice", "password of alice", "team-a")
	remade := func(at time.Time) {
		s.accounts.change("alice", func(a *proto.Account) { a.CreatedUnixMs = at.UnixMilli() })
	}
	remade(time.Now().Add(-time.Second))
	for _, method := range []string{http.MethodGet, http.MethodPatch, http.MethodPut, http.MethodDelete} {
		if a := s.do(method, location+"?digest="+reference.DigestOf(reference.SHA256, []byte("secret")), "", user("alice")); a.StatusCode != http.StatusNotFound {
			t.Errorf("%s: %d %s", method, a.StatusCode, a.body)
		}
	}
	remade(time.Now().Add(time.Hour)) // by a clock that was ahead, which must not block pushes
	s.want(http.StatusNoContent, http.MethodGet, location, "", user("alice"))
}

// TestUploadOutlivesToken continues an upload after the token has expired.
func TestUploadOutlivesToken(t *testing.T) {
	s := startAuth(t)
	s.accounts.addUser(t, "anna", "password of anna", "team-a")
	alice := bearer(s.token(user("alice"), "repository:a/app:pull,push"))
	anna := bearer(s.token(user("anna"), "repository:a/app:pull,push"))
	started := s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", alice)
	location, digest := started.Header.Get("Location"), reference.DigestOf(reference.SHA256, []byte("blob"))
	without := s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", alice).Header.Get("Location")
	s.want(http.StatusAccepted, http.MethodPatch, location, "b", alice)
	s.pass(2 * time.Hour)
	// An id is no upload yet: anybody could invent one.
	s.want(http.StatusNotFound, http.MethodPatch, without, "b", alice)
	s.want(http.StatusNotFound, http.MethodPut, without+"?digest="+digest, "blob", alice)
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/a/app/tags/list", "", alice)
	s.want(http.StatusUnauthorized, http.MethodPost, "/v2/a/app/blobs/uploads/", "", alice)
	s.want(http.StatusUnauthorized, http.MethodDelete, location, "", alice)
	s.want(http.StatusNotFound, http.MethodPatch, location, "l", anna)
	s.want(http.StatusAccepted, http.MethodPatch, location, "l", alice)
	s.accounts.setPolicy(t, "rules: []")
	s.want(http.StatusForbidden, http.MethodPatch, location, "ob", alice)
	s.accounts.setPolicy(t, testPolicy)
	s.accounts.change("alice", func(a *proto.Account) { a.Disabled = true })
	s.want(http.StatusUnauthorized, http.MethodPatch, location, "ob", alice)
	s.accounts.change("alice", func(a *proto.Account) { a.Disabled = false })
	s.want(http.StatusCreated, http.MethodPut, location+"?digest="+digest, "ob", alice)
	s.pass(24 * time.Hour)
	s.want(http.StatusUnauthorized, http.MethodPut, location+"?digest="+digest, "", alice)
}

// TestUploadsPerAccount starts more uploads than one account may have.
func TestUploadsPerAccount(t *testing.T) {
	s := startAuth(t, func(cfg *Config) { cfg.UploadsPerAccount = 2 })
	begin := func() (location string) {
		return s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", user("alice")).Header.Get("Location")
	}
	// Uploads count from their first bytes on: one beyond the limit gets none.
	uploads := []string{begin(), begin(), begin()}
	for _, location := range uploads[:2] {
		s.want(http.StatusAccepted, http.MethodPatch, location, "bytes", user("alice"))
	}
	s.want(http.StatusTooManyRequests, http.MethodPatch, uploads[2], "bytes", user("alice"))
	a := s.want(http.StatusTooManyRequests, http.MethodPost, "/v2/a/app/blobs/uploads/", "", user("alice"))
	if a.code() != errcode.TooManyRequests || a.Header.Get("Retry-After") == "" {
		t.Errorf("%v %s", a.Header, a.body)
	}
	s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", basic("ci", s.robot))
	// A blob in a single request is never in progress.
	s.want(http.StatusCreated, http.MethodPut, uploads[2]+"?digest="+reference.DigestOf(reference.SHA256, []byte("bytes")), "bytes", user("alice"))
}

// TestLoginWithoutQuorum: reads by digest succeed, with a warning; everything else is 503.
func TestLoginWithoutQuorum(t *testing.T) {
	s := startAuth(t)
	digest := s.push(user("alice"), "a/app", "blob")
	token := bearer(s.token(user("alice"), "repository:a/app:pull,push"))
	s.accounts.mu.Lock()
	s.accounts.catchUpErr = metadata.ErrUnavailable
	s.accounts.mu.Unlock()
	for _, who := range []as{token, user("alice")} {
		s.want(http.StatusOK, http.MethodGet, "/v2/a/app/blobs/"+digest, "", who)
		s.want(http.StatusServiceUnavailable, http.MethodGet, "/v2/a/app/tags/list", "", who)
		s.want(http.StatusServiceUnavailable, http.MethodPost, "/v2/a/app/blobs/uploads/", "", who)
	}
	// Clients request a token before each pull. This one can read by digest, and write no more than the password could.
	fresh := bearer(s.token(user("alice"), "repository:a/app:pull,push"))
	s.want(http.StatusOK, http.MethodGet, "/v2/a/app/blobs/"+digest, "", fresh)
	s.want(http.StatusServiceUnavailable, http.MethodPost, "/v2/a/app/blobs/uploads/", "", fresh)
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", fresh)
	s.want(http.StatusUnauthorized, http.MethodGet, "/token", "", basic("alice", "wrong"))
	s.accounts.mu.Lock()
	s.accounts.availableReads = true
	s.accounts.mu.Unlock()
	s.want(http.StatusOK, http.MethodGet, "/v2/a/app/tags/list", "", fresh)
	s.want(http.StatusServiceUnavailable, http.MethodPost, "/v2/a/app/blobs/uploads/", "", fresh)
	// The token may be valid: its key may be one that has not reached this node.
	known := s.accounts.keys
	s.accounts.addKey()
	newer, _, err := s.gateway.auth.Tokens.Issue(login.AccessToken, login.Claims{Method: login.MethodNone}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	s.accounts.mu.Lock()
	s.accounts.keys = known
	s.accounts.mu.Unlock()
	s.want(http.StatusServiceUnavailable, http.MethodGet, "/v2/a/app/blobs/"+digest, "", bearer(newer))
}

// TestRoundsPerRequest counts the rounds to the cluster per request.
func TestRoundsPerRequest(t *testing.T) {
	s := startAuth(t)
	for _, c := range []struct {
		path string
		who  as
		want int
	}{
		{"/v2/", anonymously, 0}, // frequent health checks
		{"/v2/_catalog", anonymously, 0},
		{"/v2/a/app/tags/list", anonymously, 1}, // another node may have granted everybody rights
		{"/v2/public/app/tags/list", anonymously, 1},
		{"/v2/a/app/tags/list", user("alice"), 1},
	} {
		before := s.accounts.catchUps
		s.do(http.MethodGet, c.path, "", c.who)
		if got := s.accounts.catchUps - before; got != c.want {
			t.Errorf("%s: %d rounds, want %d", c.path, got, c.want)
		}
	}
}

// TestOperator: the operator's handler needs no login, and no header can claim to be the operator.
func TestOperator(t *testing.T) {
	s := startAuth(t)
	digest := s.push(user("bob"), "b/app", "blob")
	handler := AsOperator(s.gateway)
	for _, c := range []struct {
		method, path string
		want         int
	}{
		{http.MethodGet, "/v2/", 200}, {http.MethodGet, "/v2/_catalog", 200}, {http.MethodGet, "/v2/b/app/blobs/" + digest, 200},
		{http.MethodPost, "/v2/a/app/blobs/uploads/?from=b%2Fapp&mount=" + digest, 201}, {http.MethodPost, "/v2/a/app/blobs/uploads/", 202},
		{http.MethodPatch, "/v2/a/app/blobs/uploads/upload-1", 202}, {http.MethodDelete, "/v2/a/app/blobs/uploads/upload-1", 204},
		{http.MethodDelete, "/v2/b/app/blobs/" + digest, 202},
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(c.method, c.path, nil))
		if w.Code != c.want {
			t.Errorf("%s %s: %d %s", c.method, c.path, w.Code, w.Body)
		}
	}
	claims := login.Claims{Method: login.MethodOperator, Subject: "anonymous"}
	token, _, err := s.gateway.auth.Tokens.Issue(login.AccessToken, claims, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", bearer(token))
}
