package gateway

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
)

func allowedStaleLogins() *login.StaleLogins {
	return &login.StaleLogins{Allowed: func() bool { return true }, OpenAtEdge: func(repository string) bool { return repository == "b/edge" }}
}

func TestStaleLoginsPullWhatIsPublic(t *testing.T) {
	logins := allowedStaleLogins()
	s := startAuth(t, func(cfg *Config) { cfg.Auth.StaleLogins = logins })
	blob := "/v2/public/app/blobs/" + s.push(user("root"), "public/app", "layer")
	for _, stale := range []as{basic("alice", "old"), basic("ci", "old"), basic("typed-password", "old")} {
		s.want(200, "GET", blob, "", stale)
		s.token(stale, "repository:b/edge:pull")
		token := bearer(s.token(stale, "repository:a/app:pull", "repository:public/app:pull"))
		s.want(200, "GET", blob, "", token)
		for _, refused := range []answer{
			s.want(401, "GET", "/v2/a/app/tags/list", "", token),
			s.want(401, "GET", "/v2/a/app/tags/list", "", stale),
			s.want(401, "GET", "/v2/", "", stale),
			s.want(401, "GET", "/token", "", stale),
			s.want(401, "GET", "/token?scope=repository:a/app:pull", "", stale),
			s.want(401, "GET", "/token?scope=repository:public/app:pull,push", "", stale),
			s.want(401, "DELETE", blob, "", stale),
		} {
			if !strings.Contains(refused.body, "wrong name or password") {
				t.Errorf("%s does not blame the login: %s", refused.Request.URL, refused.body)
			}
		}
	}
	form := withHeader("Content-Type", "application/x-www-form-urlencoded")
	s.want(200, "POST", "/token", "grant_type=password&username=bob&password=old&scope=repository:public/app:pull", form)
	s.want(401, "POST", "/token", "grant_type=password&username=bob&password=old", form)
	s.want(401, "GET", blob, "", bearer("no token"))

	notes := fmt.Sprint(logins.Notes(time.Now()))
	if strings.Count(notes, `"alice" from`) != 1 || !strings.Contains(notes, "an unknown name") || strings.Contains(notes, "typed-password") {
		t.Errorf("the notes are %s", notes)
	}
	if late := logins.Notes(time.Now().Add(25 * time.Hour)); late != nil {
		t.Errorf("a day later the notes are %s", late)
	}
}

func TestStaleLoginsAreThrottled(t *testing.T) {
	s := startAuth(t, func(cfg *Config) { cfg.Auth.StaleLogins = allowedStaleLogins() })
	now := time.Now()
	s.gateway.now = func() time.Time { return now }
	for range 2 * login.FailuresPerMinute {
		s.token(basic("alice", "old"), "repository:public/app:pull")
	}
	s.want(http.StatusTooManyRequests, "GET", "/token?scope=repository:a/app:pull", "", user("alice"))
}

func TestOutagesAreNotStale(t *testing.T) {
	for _, outage := range []error{login.ErrDirectoryUnavailable, login.ErrDirectorySettings, login.ErrIssuerUnavailable, login.ErrBusy} {
		if allowedStaleLogins().Covers(&login.Attempt{Tried: true}, outage) {
			t.Errorf("%v counts as stale", outage)
		}
	}
}
