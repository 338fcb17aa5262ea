package gateway

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/proto"
)

// TestPublicURL: the public URL completes what a request doesn't tell, and clients that use another name keep that.
func TestPublicURL(t *testing.T) {
	public, err := proxies.ParsePublic("https://registry.example.com/")
	if err != nil {
		t.Fatal(err)
	}
	var client api.Client
	s := startAuth(t, func(cfg *Config) {
		cfg.PublicURL = public
		cfg.API = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			client = api.ClientOf(r.Context())
			w.WriteHeader(http.StatusOK)
		})
	})
	for _, c := range []struct{ name, host, realm string }{
		{"TLS ends in front, in silence", "registry.example.com", "https://registry.example.com/token"},
		{"another name", "n1.example.net:5000", "http://n1.example.net:5000/token"},
	} {
		as := func(r *http.Request) { r.Host = c.host }
		a := s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", as)
		if got := a.Header.Get("WWW-Authenticate"); !strings.HasPrefix(got, `Bearer realm="`+c.realm+`",`) {
			t.Errorf("%s: %s", c.name, got)
		}
		s.want(http.StatusOK, http.MethodGet, "/api/v1/me", "", as)
		if client.Registry() != "https://registry.example.com" || client.Host != "registry.example.com" || client.Secure != strings.HasPrefix(c.realm, "https") {
			t.Errorf("%s: %+v", c.name, client)
		}
	}
}

// TestSessionAsPassword: people without a password log in with a session where a program wants one, and no token outlives it.
func TestSessionAsPassword(t *testing.T) {
	sessions := &oneSession{secret: "atolls_" + strings.Repeat("x", 43)}
	s := startAuth(t, func(cfg *Config) { cfg.Auth.Sessions = sessions })
	sessions.begun = &proto.Session{
		Subject: "user:sso:ann", Method: string(login.MethodIssuer), Groups: []string{"team-a"}, ExpiresUnixMs: time.Now().Add(10 * time.Minute).UnixMilli(),
	}
	got := s.tokens(basic("ann", sessions.secret), map[string][]string{"scope": {"repository:a/app:pull,push"}, "offline_token": {"true"}})
	if got.Scope != "repository:a/app:pull,push" || got.RefreshToken != "" || got.ExpiresIn > 600 {
		t.Errorf("%+v", got)
	}
	s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", bearer(got.Token))
	a := s.do(http.MethodGet, "/token", "", basic("ann", "atolls_"+strings.Repeat("y", 43)))
	if a.StatusCode != http.StatusUnauthorized || !strings.Contains(a.body, "the session has ended: log in again") {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
}

// closedDirectory is a directory that nobody can ask.
type closedDirectory struct{}

func (closedDirectory) Prefix() string { return "ldap:" }

func (closedDirectory) LogIn(string, string) (directory.Person, error) {
	return directory.Person{}, directory.ErrUnavailable
}

// TestUnreachableDirectory: its users are told to wait, and others don't notice.
func TestUnreachableDirectory(t *testing.T) {
	s := startAuth(t, func(cfg *Config) { cfg.Auth.Directory = closedDirectory{} })
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("alice"))
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic("alice", "wrong"))
	a := s.want(http.StatusServiceUnavailable, http.MethodGet, "/v2/", "", basic("carol", "x"))
	if a.Header.Get("Retry-After") == "" || !strings.Contains(a.body, "cannot ask the directory for this name") {
		t.Errorf("%v %s", a.Header, a.body)
	}
}
