package gateway

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/access/login"
)

// testIssuer is another issuer of tokens.
type testIssuer struct {
	t      *testing.T
	key    *rsa.PrivateKey
	server *httptest.Server
	// requests counts requests; broken makes them fail.
	requests atomic.Int64
	broken   atomic.Bool
}

func startIssuer(t *testing.T) *testIssuer { return startIssuerAt(t, httptest.NewServer) }

func startIssuerAt(t *testing.T, start func(http.Handler) *httptest.Server) *testIssuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	i := &testIssuer{t: t, key: key}
	i.server = start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i.requests.Add(1)
		if i.broken.Load() {
			http.Error(w, "broken", http.StatusInternalServerError)
			return
		}
		var document any = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key.PublicKey, KeyID: "1", Algorithm: "RS256", Use: "sig"}}}
		if r.URL.Path == "/.well-known/openid-configuration" {
			document = map[string]any{"issuer": i.server.URL, "jwks_uri": i.server.URL + "/keys", "id_token_signing_alg_values_supported": []string{"RS256"}}
		}
		_ = json.NewEncoder(w).Encode(document)
	}))
	t.Cleanup(i.server.Close)
	t.Cleanup(http.DefaultTransport.(*http.Transport).CloseIdleConnections)
	return i
}

// token issues a token with some claims changed.
func (i *testIssuer) token(kid string, change jwt.MapClaims) string {
	claims := jwt.MapClaims{
		"iss": i.server.URL, "aud": "atoll", "sub": "repo:team/app:ref:refs/heads/main", "groups": []string{"team-a"},
		"jti": "1", "iat": time.Now().Unix(), "exp": time.Now().Add(10 * time.Minute).Unix(),
	}
	for name, value := range change {
		if claims[name] = value; value == nil {
			delete(claims, name)
		}
	}
	return forge(i.t, jwt.SigningMethodRS256, i.key, map[string]any{"kid": kid}, claims)
}

// issuerPolicy grants rights to the issuer's users, and to accounts of the same names.
const issuerPolicy = `
rules:
  - {repositories: ["a/**"], subjects: ["group:sso:team-a"], rights: [pull, push]}
  - {repositories: ["b/**"], subjects: ["group:team-a"], rights: [pull]}
  - {repositories: ["main/**"], subjects: ["user:sso:repo:team/app:ref:refs/heads/main"], rights: [pull, push]}
`

func startWithIssuer(t *testing.T) (*authServer, *testIssuer) {
	t.Helper()
	i := startIssuer(t)
	s := startAuth(t, func(cfg *Config) {
		cfg.Auth.Issuers = []login.Issuer{{URL: i.server.URL, Audience: "atoll", GroupsClaim: "groups", Prefix: "sso:"}}
	})
	s.accounts.setPolicy(t, issuerPolicy)
	return s, i
}

// TestIssuer logs in with an issuer's token, as password and as bearer token.
func TestIssuer(t *testing.T) {
	s, i := startWithIssuer(t)
	token := i.token("1", nil)
	exchanged := s.tokens(basic(login.IssuerUser, token), map[string][]string{
		"scope": {"repository:a/app:pull,push repository:b/app:pull repository:main/app:pull"}, "offline_token": {"true"},
	})
	if exchanged.Scope != "repository:a/app:pull,push repository:main/app:pull" || exchanged.RefreshToken != "" || exchanged.ExpiresIn > 600 {
		t.Errorf("%+v", exchanged)
	}
	for name, who := range map[string]as{"password": basic(login.IssuerUser, token), "bearer": bearer(token), "exchanged": bearer(exchanged.Token)} {
		for path, want := range map[string]int{"/v2/a/app/blobs/uploads/": 202, "/v2/b/app/blobs/uploads/": 403, "/v2/public/app/blobs/uploads/": 403} {
			if a := s.do(http.MethodPost, path, "", who); a.StatusCode != want {
				t.Errorf("%s: %s: %d %s, want %d", name, path, a.StatusCode, a.body, want)
			}
		}
	}
	if n := i.requests.Load(); n != 2 {
		t.Errorf("the issuer was asked %d times", n)
	}
	s.pass(15 * time.Minute)
	for name, who := range map[string]as{"password": basic(login.IssuerUser, token), "bearer": bearer(token), "exchanged": bearer(exchanged.Token)} {
		s.want(http.StatusUnauthorized, http.MethodPost, "/v2/a/app/blobs/uploads/", "", who)
		_ = name
	}
}

// TestIssuerOfStrangers uses an issuer that serves everybody.
func TestIssuerOfStrangers(t *testing.T) {
	i := startIssuer(t)
	s := startAuth(t, func(cfg *Config) {
		cfg.Auth.Issuers = []login.Issuer{{URL: i.server.URL, Audience: "atoll", Prefix: "gh:", RequiredClaim: "owner=team"}}
	})
	for _, c := range []struct {
		owner any
		want  int
	}{
		{"team", 200}, {[]string{"other", "team"}, 200},
		{nil, 401}, {"", 401}, {"teams", 401}, {[]string{"other"}, 401}, {1, 401}, {map[string]any{"team": "team"}, 401},
	} {
		token := i.token("1", jwt.MapClaims{"owner": c.owner})
		for name, who := range map[string]as{"password": basic(login.IssuerUser, token), "bearer": bearer(token)} {
			if a := s.do(http.MethodGet, "/v2/", "", who); a.StatusCode != c.want {
				t.Errorf("owner %v, as %s: %d %s, want %d", c.owner, name, a.StatusCode, a.body, c.want)
			}
		}
	}
}

func TestIssuersForgedTokens(t *testing.T) {
	s, i := startWithIssuer(t)
	other := startIssuer(t)
	for name, token := range map[string]string{
		"other audience": i.token("1", jwt.MapClaims{"aud": "other"}),
		"no audience":    i.token("1", jwt.MapClaims{"aud": nil}),
		"expired":        i.token("1", jwt.MapClaims{"exp": time.Now().Add(-time.Minute).Unix()}),
		"not yet valid":  i.token("1", jwt.MapClaims{"nbf": time.Now().Add(time.Hour).Unix()}),
		"no name":        i.token("1", jwt.MapClaims{"sub": nil}),
		"a pattern":      i.token("1", jwt.MapClaims{"sub": "*"}),
		"a line break":   i.token("1", jwt.MapClaims{"sub": "a\nb"}),
		"another's key":  other.token("1", jwt.MapClaims{"iss": i.server.URL}),
		"unknown issuer": other.token("1", nil),
		"our own name":   i.token("1", jwt.MapClaims{"iss": "atoll"}),
		"alg none":       forge(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, nil, jwt.MapClaims{"iss": i.server.URL, "aud": "atoll", "sub": "x", "exp": time.Now().Add(time.Hour).Unix()}),
		"HS256":          forge(t, jwt.SigningMethodHS256, []byte("1"), map[string]any{"kid": "1"}, jwt.MapClaims{"iss": i.server.URL, "aud": "atoll", "sub": "x", "exp": time.Now().Add(time.Hour).Unix()}),
	} {
		for _, who := range []as{bearer(token), basic(login.IssuerUser, token)} {
			if a := s.do(http.MethodGet, "/v2/", "", who); a.StatusCode != http.StatusUnauthorized {
				t.Errorf("%s: %d %s", name, a.StatusCode, a.body)
			}
		}
	}
}

// A pipeline with a token for another audience is told the right one.
func TestIssuersTokenForAnotherAudience(t *testing.T) {
	s, i := startWithIssuer(t)
	for _, who := range []as{bearer(i.token("1", jwt.MapClaims{"aud": "other"})), basic(login.IssuerUser, i.token("1", jwt.MapClaims{"aud": "other"}))} {
		a := s.do(http.MethodGet, "/token", "", who)
		if a.StatusCode != http.StatusUnauthorized || !strings.Contains(string(a.body), `wrong token audience: this registry expects \"atoll\"`) {
			t.Errorf("%d %s", a.StatusCode, a.body)
		}
	}
}

// TestIssuerIsNotFlooded sends tokens with unknown keys, and tokens while the issuer is down; others log in meanwhile.
func TestIssuerIsNotFlooded(t *testing.T) {
	s, i := startWithIssuer(t)
	for range 50 {
		a := s.do(http.MethodGet, "/v2/", "", bearer(i.token("unknown", nil)))
		if a.StatusCode != http.StatusUnauthorized && a.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("%d %s", a.StatusCode, a.body)
		}
	}
	if n := i.requests.Load(); n > login.IssuerRequestBurst+1 {
		t.Errorf("the issuer was asked %d times", n)
	}
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", bearer(i.token("1", nil)))

	s, i = startWithIssuer(t)
	i.broken.Store(true)
	for range 20 {
		s.want(http.StatusServiceUnavailable, http.MethodGet, "/v2/", "", bearer(i.token("1", nil)))
		s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("alice"))
	}
	if n := i.requests.Load(); n != 1 {
		t.Errorf("the broken issuer was asked %d times", n)
	}
	i.broken.Store(false)
	s.pass(login.IssuerPause)
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", bearer(i.token("1", nil)))
}

// TestLoginLastsForTheJob logs in with a token that lasts minutes, and continues with it at a node that has never seen
// it.
func TestLoginLastsForTheJob(t *testing.T) {
	i := startIssuer(t)
	start := func(life time.Duration) *authServer {
		return startAuth(t, func(cfg *Config) {
			cfg.Auth.Issuers, cfg.Auth.LoginLife = []login.Issuer{{URL: i.server.URL, Audience: "atoll", Prefix: "ci:"}}, life
		})
	}
	short := i.token("1", jwt.MapClaims{"exp": time.Now().Add(5 * time.Minute).Unix()})
	long := i.token("1", jwt.MapClaims{"exp": time.Now().Add(3 * time.Hour).Unix()})
	undated := i.token("1", jwt.MapClaims{"exp": time.Now().Add(5 * time.Minute).Unix(), "iat": nil})
	for _, c := range []struct {
		life, after time.Duration
		token       string
		want        int
	}{
		{time.Hour, 0, short, 200}, {time.Hour, 55 * time.Minute, short, 200}, {time.Hour, 61 * time.Minute, short, 401},
		{time.Hour, 2 * time.Hour, long, 200}, {time.Hour, 4 * time.Minute, undated, 200}, {time.Hour, 6 * time.Minute, undated, 401},
		{0, 4 * time.Minute, short, 200}, {0, 6 * time.Minute, short, 401},
	} {
		s := start(c.life)
		s.pass(c.after)
		for range 2 { // remembered the second time
			for name, who := range map[string]as{"password": basic(login.IssuerUser, c.token), "bearer": bearer(c.token)} {
				if a := s.do(http.MethodGet, "/v2/", "", who); a.StatusCode != c.want {
					t.Errorf("logins last %v, after %v, as %s: %d %s, want %d", c.life, c.after, name, a.StatusCode, a.body, c.want)
				}
			}
		}
		if c.want == http.StatusOK && c.life > c.after && c.token == short {
			left := int((c.life - c.after).Seconds())
			if got := s.tokens(basic(login.IssuerUser, c.token), nil); got.ExpiresIn > left {
				t.Errorf("%d s before the login's end a token for %d s is given out", left, got.ExpiresIn)
			}
		}
	}
}

// TestIssuerOfItsOwnAuthority uses an issuer whose CA the system does not know.
func TestIssuerOfItsOwnAuthority(t *testing.T) {
	i := startIssuerAt(t, httptest.NewTLSServer)
	roots := x509.NewCertPool()
	roots.AddCert(i.server.Certificate())
	for _, c := range []struct {
		roots *x509.CertPool
		want  int
		says  string
	}{{nil, 503, "set the issuer's ca in auth.issuers"}, {roots, 200, ""}} {
		s := startAuth(t, func(cfg *Config) {
			cfg.Auth.Issuers = []login.Issuer{{URL: i.server.URL, Audience: "atoll", Prefix: "sso:", Roots: c.roots}}
		})
		for range 2 { // the second time the issuer is not asked
			if a := s.do(http.MethodGet, "/v2/", "", bearer(i.token("1", nil))); a.StatusCode != c.want || !strings.Contains(a.body, c.says) {
				t.Errorf("%d %s, want %d", a.StatusCode, a.body, c.want)
			}
		}
	}
}

// TestPipelinesOfTheManual uses tokens like those of GitHub Actions, with the settings and policy of docs/login.md.
func TestPipelinesOfTheManual(t *testing.T) {
	page := filetest.Read(t, "../docs/login.md")
	_, section, _ := strings.Cut(page, "\n## Other issuers\n")
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch([]byte(section), -1)
	if len(blocks) < 2 {
		t.Fatalf("the section begins with %d blocks of YAML, not the issuers and the policy", len(blocks))
	}
	var settings struct {
		Auth struct{ Issuers []map[string]string }
	}
	if err := yaml.Unmarshal(blocks[0][1], &settings); err != nil || settings.Auth.Issuers[0]["issuer"] != "https://token.actions.githubusercontent.com" {
		t.Fatalf("%+v, %v", settings, err)
	}
	github, i := settings.Auth.Issuers[0], startIssuer(t)
	s := startAuth(t, func(cfg *Config) {
		cfg.Auth.Issuers = []login.Issuer{{URL: i.server.URL, Audience: github["audience"], Prefix: github["prefix"], RequiredClaim: github["required-claim"]}}
	})
	s.accounts.setPolicy(t, string(blocks[1][1]))
	for _, c := range []struct {
		owner, repository, ref string
		want                   int
	}{
		{"example@1234", "web@5678", "ref:refs/heads/main", 202},
		{"example@1234", "web@5678", "ref:refs/tags/v1.2.3", 202},
		{"example@1234", "web@5678", "ref:refs/heads/other", 403},
		{"example@1234", "web@5678", "pull_request", 403},
		{"example@1234", "web@9999", "ref:refs/heads/main", 403}, // another subject with the same name now
		{"example@9999", "web@5678", "ref:refs/heads/main", 401},
	} {
		ownerName, ownerID, _ := strings.Cut(c.owner, "@")
		name, id, _ := strings.Cut(c.repository, "@")
		now := time.Now()
		token := i.token("1", jwt.MapClaims{
			"sub": "repo:" + c.owner + "/" + c.repository + ":" + c.ref, "aud": github["audience"], "jti": "example-id", "groups": nil,
			"ref": strings.TrimPrefix(c.ref, "ref:"), "sha": "example-sha", "repository": ownerName + "/" + name, "repository_owner": ownerName,
			"actor_id": "12", "repository_visibility": "private", "repository_id": id, "repository_owner_id": ownerID, "run_id": "example-run-id",
			"run_number": "10", "run_attempt": "2", "runner_environment": "github-hosted", "actor": "octocat", "workflow": "example-workflow",
			"head_ref": "", "base_ref": "", "event_name": "push", "ref_type": "branch",
			"nbf": now.Add(-10 * time.Minute).Unix(), "exp": now.Add(5 * time.Minute).Unix(), "iat": now.Unix(),
		})
		if a := s.do(http.MethodPost, "/v2/web/app/blobs/uploads/", "", basic(login.IssuerUser, token)); a.StatusCode != c.want {
			t.Errorf("%+v: %d %s", c, a.StatusCode, a.body)
		}
	}
}

// TestNamesOfIssuers uses subjects and groups as identity providers send them.
func TestNamesOfIssuers(t *testing.T) {
	s, i := startWithIssuer(t)
	s.accounts.setPolicy(t, `
rules:
  - {repositories: ["a/**"], subjects: ["group:sso:Team A", "user:sso:Jürgen Groß"], rights: [push]}
`)
	for _, c := range []struct {
		subject string
		groups  any
		want    int
	}{
		{strings.Repeat("x", 255), []string{"Other Team", "Team A"}, 202},
		{strings.Repeat("ü", 255), "Team A", 202},
		{"https://login.example/users?id=7", []string{"Team A"}, 202},
		{"Jürgen Groß", nil, 202},
		{"jürgen groß", nil, 403}, // somebody else
		{"ann", []string{"Team", "team a", "*"}, 403},
		{"ann", append(slices.Repeat([]string{strings.Repeat("x", 1000)}, 30), "Team A"), 202}, // too much for a token
	} {
		token := basic(login.IssuerUser, i.token("1", jwt.MapClaims{"sub": c.subject, "groups": c.groups}))
		for name, who := range map[string]as{"password": token, "token": bearer(s.token(token, "repository:a/app:pull,push"))} {
			if a := s.do(http.MethodPost, "/v2/a/app/blobs/uploads/", "", who); a.StatusCode != c.want {
				t.Errorf("%.40s as %s: %d %s, want %d", c.subject, name, a.StatusCode, a.body, c.want)
			}
		}
	}
}
