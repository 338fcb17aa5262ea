package remote

import (
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// registry answers one login and what it is asked with the session.
func registry(t *testing.T) (server, ca string) {
	t.Helper()
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, password, _ := r.BasicAuth()
		switch {
		case r.URL.Path == "/api/v1/me" && r.Header.Get("Authorization") == "":
			w.Write([]byte(`{"registry": "https://registry.example.net"}`))
		case r.URL.Path == "/api/v1/me/sessions" && name == "ann" && password == "right":
			w.Write([]byte(`{"secret": "atolls_x", "expires": "2030-01-01T00:00:00Z"}`))
		case r.Header.Get("Authorization") != "Bearer atolls_x":
			w.WriteHeader(http.StatusUnauthorized)
			w.Write([]byte(`{"status": 401, "code": "unauthenticated", "message": "wrong name or password"}`))
		case r.URL.Path == "/api/v1/me":
			w.Write([]byte(`{"name": "ann"}`))
		case r.URL.Path == "/api/v1/me/sessions":
			w.Write([]byte(`[{"expires": "2031-01-01T00:00:00Z"}, {"expires": "2030-01-01T00:00:00Z", "current": true}]`))
		case r.URL.Path == "/api/v1/refused":
			w.WriteHeader(http.StatusConflict)
			w.Write([]byte(`{"status": 409, "code": "refused", "message": "node n2 is alive"}`))
		case r.URL.Path == "/api/v1/elsewhere":
			http.Redirect(w, r, "https://elsewhere.example/", http.StatusTemporaryRedirect)
		default:
			w.Write([]byte(`{"health": "ok"}`))
		}
	}))
	t.Cleanup(s.Close)
	ca = filepath.Join(t.TempDir(), "ca.crt")
	filetest.Write(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	return s.URL, ca
}

func TestLoginIsKept(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	server, ca := registry(t)
	var answer struct{ Health string }
	if err := Ask(t.Context(), server, http.MethodGet, "/status", nil, &answer); !errors.Is(err, ErrNoLogin) || !strings.Contains(err.Error(), "atoll login "+server) {
		t.Errorf("without a login: %v", err)
	}
	if _, err := Begin(t.Context(), server, ca, "ann", "wrong", "a test"); err == nil || !strings.Contains(err.Error(), "wrong name or password") {
		t.Errorf("a wrong password: %v", err)
	}
	login, err := Begin(t.Context(), server, ca, "ann", "right", "a test")
	if err != nil || login.User != "ann" || login.Secret == "" || login.Expires.Before(time.Now()) {
		t.Fatalf("login is %+v, %v", login, err)
	}
	if err := Keep(server, login); err != nil {
		t.Fatal(err)
	}
	if path, err := file(); err != nil {
		t.Fatal(err)
	} else if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
		t.Errorf("others may read the logins: %v, %v", info, err)
	}
	if err := Ask(t.Context(), server, http.MethodGet, "/status", nil, &answer); err != nil || answer.Health != "ok" || Last() != server {
		t.Errorf("answer %+v, last %q, %v", answer, Last(), err)
	}
	var refused socket.Refusal
	if err := Ask(t.Context(), server, http.MethodPost, "/refused", nil, &answer); !errors.As(err, &refused) || refused != "node n2 is alive" {
		t.Errorf("a refusal: %v", err)
	}
	if err := Ask(t.Context(), server, http.MethodGet, "/elsewhere", nil, &answer); err == nil {
		t.Error("the login goes wherever a redirect leads")
	}
	if err := Forget(server); err != nil {
		t.Fatal(err)
	}
	if err := Ask(t.Context(), server, http.MethodGet, "/status", nil, &answer); !errors.Is(err, ErrNoLogin) || Last() != "" {
		t.Errorf("after the end: %v", err)
	}
}

// TestCode logs in with a code from the pages, whose address is the registry's own idea.
func TestCode(t *testing.T) {
	server, ca := registry(t)
	if page, err := CodePage(t.Context(), server, ca); err != nil || page != "https://registry.example.net/ui/code" {
		t.Errorf("%s, %v", page, err)
	}
	login, err := Redeem(t.Context(), server, ca, "atolls_x")
	if want := (Login{Secret: "atolls_x", User: "ann", CA: ca, Expires: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}); err != nil || login != want {
		t.Errorf("%+v, %v", login, err)
	}
	if _, err := Redeem(t.Context(), server, ca, "another"); err == nil || !strings.Contains(err.Error(), "use the code: ") {
		t.Errorf("a wrong code: %v", err)
	}
}

func TestServer(t *testing.T) {
	for text, want := range map[string]string{
		"registry.example.net": "https://registry.example.net", "HTTPS://Registry.Example.net:443/": "https://registry.example.net:443",
		"http://127.0.0.1:5000": "http://127.0.0.1:5000", "https://example.net/atoll/": "https://example.net/atoll", "": "", "ftp://x": "", "https://ann:pw@x": "",
	} {
		if got, err := Server(text); got != want || (err == nil) != (want != "") {
			t.Errorf("%q is %q, %v", text, got, err)
		}
	}
}
