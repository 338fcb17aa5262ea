package remote

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// answers is an API that nobody needs to log in to but for one route.
func answers(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/api/v1/secret" && r.Header.Get("Authorization") == "":
		(&api.Error{Status: http.StatusUnauthorized, Code: "unauthenticated", Message: "log in first"}).Write(w)
	case r.URL.Path == "/api/v1/image":
		(&api.Error{Status: http.StatusNotFound, Code: "manifest_unknown", Message: "v1: manifest unknown"}).Write(w)
	case r.URL.Path == "/api/v1/repositories" && r.URL.Query().Get("search") == "a":
		w.Write([]byte(`{"items": ["app"]}`))
	case r.URL.Path == "/api/v1/newer":
		api.New(api.Config{}).ServeHTTP(w, r)
	default:
		http.NotFound(w, r) // as another server answers
	}
}

// TestSendAPI asks a registry as nobody, and a node by its socket: both answer alike.
func TestSendAPI(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	server := httptest.NewServer(http.HandlerFunc(answers))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	listener, err := socket.Listen(dir)
	if err != nil {
		t.Fatal(err)
	}
	node := &http.Server{Handler: http.HandlerFunc(answers)}
	go func() { _ = node.Serve(listener) }() // ends with Close
	t.Cleanup(func() { node.Close() })

	for _, where := range []string{server.URL, dir} {
		var list struct{ Items []string }
		err := SendAPI(t.Context(), where, http.MethodGet, "/repositories?search=a", nil, &list)
		if err != nil || len(list.Items) != 1 {
			t.Errorf("%s: %+v, %v", where, list, err)
		}
		var refused *api.Error
		err = SendAPI(t.Context(), where, http.MethodGet, "/image", nil, &list)
		if !errors.As(err, &refused) || refused.Code != "manifest_unknown" || refused.Status != http.StatusNotFound {
			t.Errorf("%s: an image that there is not: %v", where, err)
		}
	}
	if err := SendAPI(t.Context(), server.URL, http.MethodGet, "/secret", nil, nil); !errors.Is(err, ErrNoLogin) {
		t.Errorf("what takes a login: %v", err)
	}
	for _, where := range []string{server.URL, dir} {
		err := SendAPI(t.Context(), where, http.MethodGet, "/newer", nil, nil)
		if !errors.Is(err, client.ErrNoRoute) || api.StatusOf(err) == http.StatusNotFound {
			t.Errorf("%s: a route that the API lacks: %v", where, err)
		}
	}
	if err := socket.Ask(t.Context(), dir, http.MethodGet, "/newer", nil, nil); !errors.Is(err, client.ErrNoRoute) {
		t.Errorf("a route that the socket lacks: %v", err)
	}
	node.Close()
	err = SendAPI(t.Context(), dir, http.MethodGet, "/repositories", nil, nil)
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a node that has ended: %v", err)
	}
	if err := Keep(server.URL, Login{Secret: "old"}); err != nil {
		t.Fatal(err)
	}
	if servers := Servers(); len(servers) != 1 || servers[0] != server.URL {
		t.Errorf("logins are kept for %q", servers)
	}
	err = SendAPI(t.Context(), server.URL, http.MethodGet, "/secret", nil, nil)
	if err == nil || !strings.Contains(err.Error(), "may be no atoll registry") {
		t.Errorf("with a login: %v", err)
	}
}
