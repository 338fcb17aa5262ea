package operator

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
)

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
}
