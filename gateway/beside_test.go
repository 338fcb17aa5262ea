package gateway

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// TestAuditOfAPI: what the API changes it writes down itself, so that the gateway has nothing to say about it.
func TestAuditOfAPI(t *testing.T) {
	a := startAudited(t, func(cfg *Config) { cfg.API = http.NotFoundHandler() })
	root := basic("root", "password of root")
	record := a.next(func() {
		a.want(404, "DELETE", "/api/v1/tag", "", root)
		a.want(202, "POST", "/v2/b/app/blobs/uploads/", "", root)
	})
	if record.Event != audit.EventUpload || record.Repository != "b/app" {
		t.Errorf("%+v", record)
	}
}

// TestNamesInTheAPI: who types a password in the place of a name finds it in no log, and whoever has no right is written down.
func TestNamesInTheAPI(t *testing.T) {
	var log bytes.Buffer
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/accounts/{name}", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	a := startAudited(t, func(cfg *Config) { cfg.API, cfg.Logger = mux, zerolog.New(zerolog.SyncWriter(&log)) })
	record := a.next(func() {
		a.want(403, "GET", "/api/v1/accounts/hunter22?repository=b/app", "", basic("root", "password of root"))
	})
	if record.Event != audit.EventDenied || record.Subject != "user:root" || record.Object != "/api/v1/accounts/{name}" || record.Repository != "b/app" {
		t.Errorf("%+v", record)
	}
	a.want(404, "GET", "/api/v1/hunter22", "")
	if strings.Contains(log.String(), "hunter22") || !strings.Contains(log.String(), `"path":"/api/v1/accounts/{name}"`) {
		t.Errorf("the log is %s", &log)
	}
}

// TestPagesAskInTheirTurn: a page that asks the registry itself does not wait for its own client to be done.
func TestPagesAskInTheirTurn(t *testing.T) {
	var registry http.Handler
	s := startAuth(t, func(cfg *Config) {
		cfg.RequestsPerClient = 1
		cfg.API = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, api.CallerOf(r.Context()).Name()) })
		cfg.Pages = pagesOfAnOutage{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			inner, err := http.NewRequestWithContext(r.Context(), http.MethodGet, "/api/v1/me", nil)
			if err != nil {
				t.Error(err)
			}
			inner.RemoteAddr = r.RemoteAddr
			registry.ServeHTTP(w, inner)
		})}
	})
	registry = s.gateway
	if got := s.do(http.MethodGet, "/ui/", ""); got.StatusCode != http.StatusOK || got.body != "anonymous" {
		t.Errorf("%d %s", got.StatusCode, got.body)
	}
}

// oneSession keeps one session.
type oneSession struct {
	secret string
	begun  *proto.Session
}

func (s *oneSession) PutSession(_ context.Context, session *proto.Session) error {
	s.begun = session
	return nil
}

func (s *oneSession) LocalEndedLogins(string) (metadata.EndedLogins, error) {
	return metadata.EndedLogins{}, nil
}

func (s *oneSession) LocalSession(secret string, _ time.Time) (*proto.Session, error) {
	if s.begun == nil || secret != s.secret {
		return nil, metadata.ErrSessionUnknown
	}
	return s.begun, nil
}

// TestWhoAsksTheAPI: passwords, robots' secrets and sessions count, tokens for images do not, and a cookie counts only for the
// registry's own pages.
func TestWhoAsksTheAPI(t *testing.T) {
	sessions := &oneSession{}
	s := startAuth(t, func(cfg *Config) {
		cfg.Auth.Sessions = sessions
		cfg.CORSOrigins = []string{"https://ui.example.net:443"}
		cfg.API = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			who := api.CallerOf(r.Context())
			if r.Method == http.MethodPost {
				secret, _, err := new(login.Recorder).Begin(r.Context(), sessions, who, "a test", time.Now().Add(time.Hour))
				if err != nil {
					t.Error(err)
				}
				sessions.secret = secret
			}
			fmt.Fprint(w, who.Name())
		})
	})
	s.want(http.StatusOK, http.MethodPost, "/api/v1/session", "", user("alice"))
	cookie := withHeader("Cookie", login.SessionCookie+"="+sessions.secret)
	for _, c := range []struct {
		name    string
		method  string
		options []as
		status  int
		want    string
	}{
		{"nobody", http.MethodGet, nil, http.StatusOK, "anonymous"},
		{"a password", http.MethodGet, []as{user("alice")}, http.StatusOK, "user:alice"},
		{"a wrong password", http.MethodGet, []as{basic("alice", "wrong")}, http.StatusUnauthorized, `"code":"unauthenticated"`},
		{"a robot's secret", http.MethodGet, []as{basic("ci", s.robot)}, http.StatusOK, "robot:ci"},
		{"a token for images", http.MethodGet, []as{bearer(s.token(user("alice")))}, http.StatusUnauthorized, "a token for images is not accepted here"},
		{"a session", http.MethodDelete, []as{bearer(sessions.secret)}, http.StatusOK, "user:alice"},
		{"a browser", http.MethodGet, []as{cookie}, http.StatusOK, "user:alice"},
		{"a form of the own pages", http.MethodDelete, []as{cookie, withHeader("Sec-Fetch-Site", "same-origin")}, http.StatusOK, "user:alice"},
		{"a form of another site", http.MethodDelete, []as{cookie, withHeader("Sec-Fetch-Site", "cross-site")}, http.StatusForbidden, "a page of another site"},
		{"a form of another site, in an old browser", http.MethodDelete, []as{cookie, withHeader("Origin", "https://elsewhere.example")}, http.StatusForbidden, "a page of another site"},
		{"a form of another site, and a password that the browser keeps", http.MethodDelete, []as{user("alice"), withHeader("Sec-Fetch-Site", "cross-site")}, http.StatusForbidden, "a page of another site"},
		{"a page that the operator has listed", http.MethodDelete, []as{user("alice"), withHeader("Origin", "https://ui.example.net"), withHeader("Sec-Fetch-Site", "cross-site")}, http.StatusOK, "user:alice"},
		{"a cookie that has ended", http.MethodGet, []as{withHeader("Cookie", login.SessionCookie+"="+strings.ToUpper(sessions.secret))}, http.StatusOK, "anonymous"},
	} {
		got := s.do(c.method, "/api/v1/me", "", c.options...)
		if got.StatusCode != c.status || !strings.Contains(got.body, c.want) {
			t.Errorf("%s: %d %s", c.name, got.StatusCode, got.body)
		}
	}
}

type pagesOfAnOutage struct{ http.Handler }

func (pagesOfAnOutage) ServeNoQuorum(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "a page", http.StatusServiceUnavailable)
}

// TestFormsWithoutQuorum: people get a page, and programs get JSON.
func TestFormsWithoutQuorum(t *testing.T) {
	s := startAuth(t, func(cfg *Config) {
		cfg.API, cfg.Pages = http.NotFoundHandler(), pagesOfAnOutage{http.NotFoundHandler()}
	})
	s.accounts.catchUpErr = metadata.ErrUnavailable
	for path, want := range map[string]string{"/ui/login": "a page", "/api/v1/me/sessions": `"code":"unavailable"`} {
		if got := s.want(http.StatusServiceUnavailable, http.MethodPost, path, ""); !strings.Contains(got.body, want) {
			t.Errorf("%s: %s", path, got.body)
		}
	}
}
