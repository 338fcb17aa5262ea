package gateway

import (
	"net/http"
	"testing"
)

func TestNamesLeadBrowsersToTheirPages(t *testing.T) {
	s := startAuth(t, func(cfg *Config) {
		cfg.Pages = pagesOfAnOutage{http.NotFoundHandler()}
		cfg.TrustedProxies = loopback
	})
	s.push(user("alice"), "a/app", "{}")
	browser := withHeader("Accept", "text/html,*/*")
	proxy := withHeader("X-Forwarded-Prefix", "/registry")
	for path, page := range map[string]string{
		"/a/app":     "repository?name=a%2Fapp",
		"/a/missing": "repository?name=a%2Fmissing",
		"/a/app/":    "repository?name=a%2Fapp",
		"/a/app:v1":  "image?repository=a%2Fapp&reference=v1",
	} {
		answer := s.want(http.StatusSeeOther, http.MethodGet, path, "", browser, proxy)
		if got := answer.Header.Get("Location"); got != "/registry/ui/"+page {
			t.Errorf("%s leads to %s, want %s", path, got, page)
		}
	}
	for _, path := range []string{"/v2/a/app", "/v1/users", "/No%20Name"} {
		s.want(http.StatusNotFound, http.MethodGet, path, "", browser)
	}
	s.want(http.StatusNotFound, http.MethodPost, "/a/app", "", browser)
	s.want(http.StatusNotFound, http.MethodGet, "/a/app", "")
}
