package web

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api"
)

// TestWithoutSession asks for pages as somebody whose session has ended.
func TestWithoutSession(t *testing.T) {
	pages := New(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		(&api.Error{Status: http.StatusUnauthorized, Code: "unauthenticated", Message: "log in first"}).Write(w)
	}))
	styled := httptest.NewRecorder()
	pages.ServeHTTP(styled, httptest.NewRequest(http.MethodGet, "/ui/static/style.css", nil))

	for _, c := range []struct {
		name, method, path string
		header             http.Header
		status             int
		location, text     string
	}{
		{"no slash at the end", "GET", "/ui", nil, 303, "ui/", ""},
		{"page", "GET", "/ui/policy?a=b", nil, 401, "", `name="back" value="policy?a=b"`},
		{"form", "POST", "/ui/garbage", nil, 401, "", "nothing was changed"},
		{"log out", "POST", "/ui/logout", nil, 303, "login", ""}, // Relative: a proxy may have put a path before ours.
		{"form of another site", "POST", "/ui/logout", http.Header{"Sec-Fetch-Site": {"cross-site"}}, 403, "", "another site"},
		{"no page", "GET", "/ui/nothing", nil, 404, "", "Not found"},
		{"style again", "GET", "/ui/static/style.css", http.Header{"If-None-Match": {styled.Header().Get("Etag")}}, 304, "", ""},
	} {
		r := httptest.NewRequest(c.method, c.path, nil)
		maps.Copy(r.Header, c.header)
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, r)
		if w.Code != c.status || w.Header().Get("Location") != c.location || !strings.Contains(w.Body.String(), c.text) {
			t.Errorf("%s: %d, to %q; want %d, to %q, and %q in\n%s", c.name, w.Code, w.Header().Get("Location"), c.status, c.location, c.text, w.Body)
		}
	}
}
