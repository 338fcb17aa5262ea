package operator

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/login"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/membertest"
	"github.com/atollregistry/atoll/node/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

// What the socket answers, the API answers as well, by the same path below its prefix.
func TestAPIAnswersAsTheSocket(t *testing.T) {
	store, _ := membertest.OpenStore(t)
	o := &Operations{Store: store, Registry: http.NotFoundHandler()}
	a := api.New(api.Config{Policy: store.LocalPolicy})
	o.Register(a)
	socket := o.Handler()
	ask := func(handler http.Handler, method, path, body string) (int, string) {
		t.Helper()
		r := httptest.NewRequest(method, path, strings.NewReader(body))
		if body != "" {
			r.Header.Set("Content-Type", "application/json")
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r.WithContext(api.WithCaller(t.Context(), login.Identity{Method: login.MethodOperator}, api.Client{})))
		content, err := io.ReadAll(w.Result().Body)
		if err != nil {
			t.Fatal(err)
		}
		return w.Code, strings.TrimSpace(string(content))
	}
	ci := &atoll.Account{Name: "ci", Kind: atoll.AccountKind_ACCOUNT_KIND_ROBOT}
	if err := errors.Join(store.PutAccount(t.Context(), ci, nil), store.PutNode(t.Context(), &atoll.Node{Id: "1", Name: "n1"}, "")); err != nil {
		t.Fatal(err)
	}
	o.Peers = peers.New("1", nil, store.LocalNodes, zerolog.Nop())
	answered := 0
	for _, request := range []struct{ method, path, body string }{
		{"GET", "/accounts/ci?kind=robot", ""},
		{"GET", "/drain?node=n1", ""},
		{"PUT", "/policy", `{"text": "rules: []", "dry_run": true}`},
		{"GET", "/policy", ""},
		{"GET", "/accounts?kind=user", ""},
		{"GET", "/tokens", ""},
		{"GET", "/policy/check?subject=user:ann&repository=app&group=a&group=b", ""},
		{"GET", "/accounts/nobody?kind=user", ""},
		{"PUT", "/policy", `{"text": "rules: ["}`},
		{"POST", "/tokens?ttl=1h&uses=many", ""},
		{"POST", "/accounts", `{"name": "x", "kind": "user", "colour": "blue"}`},
	} {
		status, want := ask(socket, request.method, request.path, request.body)
		got, answer := ask(a, request.method, api.Prefix+request.path, request.body)
		if status >= 400 {
			var refused api.Error
			if err := json.Unmarshal([]byte(answer), &refused); err != nil || got < 400 {
				t.Errorf("%s %s: the socket refuses with %d %s, the API answers %d %s", request.method, request.path, status, want, got, answer)
			}
			continue
		}
		if got != status || answer != want {
			t.Errorf("%s %s: the socket answers\n%d %s, the API\n%d %s", request.method, request.path, status, want, got, answer)
		}
		answered++
	}
	if answered != 7 {
		t.Errorf("%d requests were answered", answered)
	}
}

// Nobody but an operator gets an answer by any of the routes.
func TestOperationsAreForOperators(t *testing.T) {
	store, _ := membertest.OpenStore(t)
	o := &Operations{Store: store}
	a := api.New(api.Config{Policy: store.LocalPolicy})
	o.Register(a)
	ann := login.Identity{Subject: policy.Subject{Kind: policy.User, Name: "ann", Groups: []string{"developers"}}, Method: login.MethodPassword, Presented: true}
	if len(a.Routes()) < 25 {
		t.Fatalf("there are only %d routes", len(a.Routes()))
	}
	for _, route := range a.Routes() {
		if route.Path == "/invitations/accept" { // It is for somebody who can't log in yet.
			continue
		}
		for who, want := range map[*login.Identity]int{{}: http.StatusUnauthorized, &ann: http.StatusForbidden} {
			w := httptest.NewRecorder()
			a.ServeHTTP(w, httptest.NewRequest(route.Method, api.Prefix+strings.NewReplacer("{name}", "x", "{id}", "x").Replace(route.Path), nil).
				WithContext(api.WithCaller(t.Context(), *who, api.Client{})))
			if w.Code != want {
				t.Errorf("%s %s answers %q with %d", route.Method, route.Path, who.Name(), w.Code)
			}
		}
	}
	for _, pattern := range oldPaths {
		_, err := a.Operation(pattern)(api.WithCaller(t.Context(), ann, api.Client{}), func(any) error { return errors.New("the request was read") })
		if refused := api.ErrorOf(err); refused == nil || refused.Status != http.StatusForbidden {
			t.Errorf("the operation %s answers ann with %v", pattern, err)
		}
	}
}
