package gateway

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
)

// FuzzAuthorization sends arbitrary Authorization headers and queries to requests that need a login. None gets in or
// causes a panic.
func FuzzAuthorization(f *testing.F) {
	s := startAuth(f)
	good := s.token(user("alice"), "repository:a/app:pull")
	for _, header := range []string{"", "Basic Og==", "Basic YWxpY2U6eA==", "Bearer x", "Bearer " + good + "x", "bearer", "Basic", "Digest a=b", "Bearer ..", "\x00"} {
		f.Add(header, "scope=repository:a/app:pull&offline_token=true")
		f.Add(header, "mount=sha256:x&from=b")
	}
	f.Fuzz(func(t *testing.T, header, query string) {
		if strings.Contains(header, good) {
			return
		}
		name, password, isBasic := (&http.Request{Header: http.Header{"Authorization": {header}}}).BasicAuth()
		if isBasic && password == "password of "+name {
			return
		}
		for _, path := range []string{"/v2/", "/v2/a/app/tags/list", "/v2/a/app/blobs/uploads/", "/token"} {
			r := httptest.NewRequest(http.MethodGet, path, nil)
			if strings.HasSuffix(path, "uploads/") {
				r.Method = http.MethodPost
			}
			r.URL.RawQuery = query
			r.Header["Authorization"] = []string{header}
			w := httptest.NewRecorder()
			s.gateway.ServeHTTP(w, r)
			anonymous := header == "" || isBasic && name == "" && password == ""
			switch {
			case w.Code == http.StatusUnauthorized || w.Code == http.StatusTooManyRequests:
			case path == "/token" && (anonymous || strings.TrimSpace(header) == "" || w.Code == http.StatusOK && tokenOfNobody(s, w)):
			default:
				t.Errorf("%s with %q: %d %s", path, header, w.Code, w.Body)
			}
			if len(w.Header().Values("WWW-Authenticate")) > 1 {
				t.Errorf("%s: %q", path, w.Header())
			}
		}
	})
}

// tokenOfNobody reports whether a response is an anonymous token.
func tokenOfNobody(s *authServer, w *httptest.ResponseRecorder) bool {
	token := strings.Split(w.Body.String(), `"`)[3]
	claims, err := s.gateway.auth.Tokens.Verify(login.AccessToken, token)
	return err == nil && claims.Method == login.MethodNone
}

// FuzzScopes parses arbitrary scopes: the result has valid repositories and actions.
func FuzzScopes(f *testing.F) {
	for _, text := range []string{"repository:a/app:pull,push", "registry:catalog:*", "repository(plugin):a:*", ":::", "a:b", strings.Repeat("x:y:z ", 100)} {
		f.Add(text)
	}
	s := startAuth(f)
	f.Fuzz(func(t *testing.T, text string) {
		scopes := parseScopes([]string{text, url.QueryEscape(text)})
		for _, access := range s.gateway.grant(metadata.SubjectOf(s.accounts.accounts["root"]), scopes) {
			if access.Type == scopeRepository && !reference.ValidRepository(access.Name) || len(access.Actions) == 0 || len(access.Actions) > 3 {
				t.Errorf("%+v", access)
			}
		}
	})
}
