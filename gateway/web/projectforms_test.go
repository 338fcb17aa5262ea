package web

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api"
)

func TestTagPatterns(t *testing.T) {
	for text, want := range map[string][]string{
		"":                          {},
		"v*, latest main,,":         {"v*", "latest", "main"},
		`regex:v\d{1,3}, latest`:    {`regex:v\d{1,3}`, "latest"},
		"regex:v1.*,v2.*":           {"regex:v1.*,v2.*"}, // The API refuses it, as it does for a command and a file.
		"semver:any,latest":         {"semver:any", "latest"},
		"semver:>=1.0.0 <2, latest": {"semver:>=1.0.0 <2", "latest"},
		"regex:a{1,":                {"regex:a{1"},
	} {
		if got := tagPatterns(text); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// TestSecretOutlivesTheProjectPage has the cluster fail right after it has made a robot.
func TestSecretOutlivesTheProjectPage(t *testing.T) {
	pages := New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = io.WriteString(w, `{"account": {"name": "shop+ci"}, "secret": "the-only-copy"}`)
			return
		}
		(&api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "no quorum"}).Write(w)
	}))
	r := httptest.NewRequest(http.MethodPost, "/ui/project?name=shop", strings.NewReader("do=robot-add&name=ci&role=reader"))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	w := httptest.NewRecorder()
	pages.ServeHTTP(w, r)
	if page := w.Body.String(); !strings.Contains(page, "the-only-copy") || !strings.Contains(page, "No quorum") {
		t.Errorf("the page lacks the secret or the error:\n%s", page)
	}
}
