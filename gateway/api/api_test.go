package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

const rules = `rules:
- {repositories: ["**"], subjects: ["user:root"], rights: [admin]}
- {repositories: ["**"], subjects: ["user:op"], rights: [operate]}
- {repositories: ["team/**"], subjects: ["user:ann"], rights: [admin]}
`

func testAPI(t *testing.T, cfg Config) *API {
	t.Helper()
	parsed, err := policy.Parse([]byte(rules))
	if err != nil {
		t.Fatal(err)
	}
	compiled := policy.Compile(parsed)
	cfg.Policy = func() *policy.Compiled { return compiled }
	a := New(cfg)
	for _, need := range []Need{NeedsNothing, NeedsLogin, NeedsRights, NeedsAdmin, NeedsOperate} {
		a.add(Route{ID: string(need), Method: http.MethodGet, Path: "/" + string(need), Needs: need}, noPrecheck, func(context.Context, *struct{}) (*Answer[string], error) {
			return &Answer[string]{"done"}, nil
		})
	}
	return a
}

func user(name string) login.Identity {
	return login.Identity{Subject: policy.Subject{Kind: policy.User, Name: name}, Method: login.MethodPassword, Presented: true}
}

// ask returns the status of the answer, and what it says.
func ask(t *testing.T, a *API, who login.Identity, method, path string) (int, Error) {
	t.Helper()
	w := httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequest(method, path, nil).WithContext(WithCaller(t.Context(), who, Client{Asked: "127.0.0.1:5000"})))
	var refused Error
	if w.Code >= 400 {
		if err := json.Unmarshal(w.Body.Bytes(), &refused); err != nil || refused.Status != w.Code || refused.Code == "" || refused.Message == "" {
			t.Errorf("%s %s: status %d says %s", method, path, w.Code, w.Body)
		}
	}
	return w.Code, refused
}

// Each need is met by those who have it, and by nobody else.
func TestNeeds(t *testing.T) {
	nobody, socket := login.Identity{Method: login.MethodNone}, login.Identity{Method: login.MethodOperator}
	for _, test := range []struct {
		name string
		cfg  Config
		who  login.Identity
		want string // of nothing, login, rights, admin, operate
	}{
		{"nobody", Config{}, nobody, "200 401 200 401 401"},
		{"a user", Config{}, user("bob"), "200 200 200 403 403"},
		{"admin of a team", Config{}, user("ann"), "200 200 200 200 403"},
		{"an operator", Config{}, user("op"), "200 200 200 200 200"},
		{"admin of everything", Config{}, user("root"), "200 200 200 200 200"},
		{"the node's socket", Config{}, socket, "200 200 200 200 200"},
		{"nobody logs in", Config{Open: true}, nobody, "200 200 200 403 403"},
		{"nobody logs in, all operate", Config{Open: true, OperatorOpen: true}, nobody, "200 200 200 200 200"},
		{"all operate, but logins are on", Config{OperatorOpen: true}, nobody, "200 401 200 401 401"},
	} {
		a := testAPI(t, test.cfg)
		var got []string
		for _, need := range []string{"nothing", "login", "rights", "admin", "operate"} {
			status, _ := ask(t, a, test.who, http.MethodGet, Prefix+"/"+need)
			got = append(got, http.StatusText(status))
		}
		var want []string
		for status := range strings.FieldsSeq(test.want) {
			want = append(want, map[string]string{"200": "OK", "401": "Unauthorized", "403": "Forbidden"}[status])
		}
		if strings.Join(got, ",") != strings.Join(want, ",") {
			t.Errorf("%s: %v, want %v", test.name, got, want)
		}
	}
}

func TestErrors(t *testing.T) {
	a := testAPI(t, Config{})
	var unexpected error
	a.cfg.Unexpected = func(_ context.Context, err error) { unexpected = err }
	failing := map[string]error{
		"/unavailable": metadata.ErrUnavailable, "/unknown": metadata.ErrRepositoryUnknown, "/strange": errors.New("disk on fire"),
	}
	type limited struct{ Page }
	for path, err := range failing {
		a.add(Route{ID: path[1:], Method: http.MethodGet, Path: path, Needs: NeedsNothing}, noPrecheck, func(context.Context, *limited) (*Answer[string], error) { return nil, err })
	}
	for _, test := range []struct {
		method, path string
		status       int
		code         string
	}{
		{"GET", "/unavailable", 503, "unavailable"},
		{"GET", "/unknown", 404, "repository_unknown"},
		{"GET", "/strange", 500, "internal"},
		{"GET", "/unknown?limit=0", 422, "invalid"},
		{"GET", "/unknown?limit=many", 422, "invalid"},
		{"GET", "/nowhere", 404, "route_unknown"},
		{"DELETE", "/unknown", 405, "method_unknown"},
	} {
		if status, refused := ask(t, a, user("bob"), test.method, Prefix+test.path); status != test.status || refused.Code != test.code {
			t.Errorf("%s %s: %d %+v", test.method, test.path, status, refused)
		} else if strings.Contains(refused.Message, "fire") {
			t.Errorf("what is wrong inside is told: %q", refused.Message)
		}
	}
	if unexpected == nil || !strings.Contains(unexpected.Error(), "fire") {
		t.Errorf("the node does not learn of %v", unexpected)
	}
}

// TestWrongBodies: what is refused is not repeated, since it may have a password.
func TestWrongBodies(t *testing.T) {
	a := testAPI(t, Config{})
	a.add(Route{ID: "set", Method: http.MethodPut, Path: "/password", Needs: NeedsNothing}, noPrecheck, func(context.Context, *struct {
		Body struct {
			Password string `json:"password" minLength:"20"`
		}
	}) (*Answer[string], error) {
		return nil, nil
	})
	for _, body := range []string{`{"password": "hunter22"}`, `{"password": "hunter22", "new_field": 1}`, `{"pasword": "hunter22"}`} {
		r := httptest.NewRequest(http.MethodPut, Prefix+"/password", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		a.ServeHTTP(w, r)
		if w.Code != http.StatusUnprocessableEntity || strings.Contains(w.Body.String(), "hunter22") || !strings.Contains(w.Body.String(), "password") {
			t.Errorf("%s: %d %s", body, w.Code, w.Body)
		}
	}
}

// The description has every route, with what it needs, and names no other host.
func TestDescription(t *testing.T) {
	a := testAPI(t, Config{Release: "v1"})
	w := httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequest(http.MethodGet, Prefix+"/openapi.json", nil))
	var description struct {
		OpenAPI string `json:"openapi"`
		Paths   map[string]map[string]struct {
			Needs string `json:"x-needs"`
		} `json:"paths"`
		Components struct {
			Schemas map[string]any `json:"schemas"`
		} `json:"components"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &description); err != nil || !strings.HasPrefix(description.OpenAPI, "3.1") {
		t.Fatalf("%v: %.300s", err, w.Body)
	}
	for name := range description.Components.Schemas {
		if strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "" {
			t.Errorf("OpenAPI does not allow the schema's name %q", name)
		}
	}
	for _, route := range a.Routes() {
		if got := description.Paths[Prefix+route.Path][strings.ToLower(route.Method)].Needs; got != string(route.Needs) {
			t.Errorf("%s %s needs %q in the description", route.Method, route.Path, got)
		}
	}
	if strings.Contains(w.Body.String(), "https://") {
		t.Errorf("the description names another host: %s", w.Body)
	}
}

// Where nobody logs in, a page of another site must not operate the cluster by having its own name lead to this machine.
func TestOpenToThisMachine(t *testing.T) {
	a := testAPI(t, Config{Open: true, OperatorOpen: true})
	for host, want := range map[string]bool{
		"127.0.0.1:5000": true, "localhost:5000": true, "[::1]:5000": true, "LOCALHOST": true, "registry.localhost": true,
		"evil.example:5000": false, "127.0.0.1.evil.example": false, "10.0.0.1:5000": false, "": false,
	} {
		if got := a.Operates(WithCaller(t.Context(), login.Identity{Method: login.MethodNone}, Client{Asked: host})); got != want {
			t.Errorf("%q: %v", host, got)
		}
	}
}

func noPrecheck(huma.Context) error { return nil }
