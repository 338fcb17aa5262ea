package access

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	atoll "github.com/atollregistry/atoll/proto"
)

// desk is a person who asks the API.
type desk struct {
	t     *testing.T
	api   *api.API
	store *metadata.Store
	who   login.Identity
	// written is what the node has logged; read it once nobody asks any more.
	written *bytes.Buffer
}

func openDesk(t *testing.T) *desk {
	t.Helper()
	store, _ := membertest.OpenStore(t)
	if err := store.InitCluster(t.Context(), "the-cluster"); err != nil {
		t.Fatal(err)
	}
	written := &bytes.Buffer{}
	o := &Access{Log: zerolog.New(zerolog.SyncWriter(written)), Store: store, Now: time.Now}
	a := api.New(api.Config{Policy: store.LocalPolicy})
	o.Register(a)
	o.RegisterOwn(a)
	hash, err := metadata.HashPassword("first password")
	if err != nil {
		t.Fatal(err)
	}
	if err := store.PutAccount(t.Context(), &atoll.Account{Name: "ann", Kind: atoll.AccountKind_ACCOUNT_KIND_USER, PasswordHash: hash}, nil); err != nil {
		t.Fatal(err)
	}
	return &desk{t, a, store, login.Identity{Subject: policy.Subject{Kind: policy.User, Name: "ann"}, Method: login.MethodPassword, Presented: true, Generation: 1}, written}
}

// ask returns the status, and decodes the answer unless into is nil.
func (d *desk) ask(who login.Identity, method, path, body string, into any) int {
	d.t.Helper()
	r := httptest.NewRequest(method, api.Prefix+path, bytes.NewReader([]byte(body)))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	d.api.ServeHTTP(w, r.WithContext(api.WithCaller(d.t.Context(), who, api.Client{Address: "192.0.2.1"})))
	if into != nil && w.Code < 300 {
		if err := json.Unmarshal(w.Body.Bytes(), into); err != nil {
			d.t.Fatalf("%s %s: %v: %s", method, path, err, w.Body)
		}
	}
	return w.Code
}

func (d *desk) account() *atoll.Account {
	d.t.Helper()
	account, err := d.store.LocalAccount("ann")
	if err != nil {
		d.t.Fatal(err)
	}
	return account
}

func (d *desk) logsIn(secret access.Secret) bool {
	d.t.Helper()
	_, ok := metadata.CheckLogin(d.account(), string(secret), time.Now())
	return ok
}

func TestOwnSessions(t *testing.T) {
	d := openDesk(t)
	var begun access.NewSession
	if status := d.ask(d.who, http.MethodPost, "/me/sessions", `{"client": "a browser"}`, &begun); status != http.StatusOK {
		t.Fatalf("status %d", status)
	}
	if _, err := d.store.LocalSession(string(begun.Secret), time.Now()); err != nil {
		t.Fatal(err)
	}
	// A session begins another one, which does not go on for longer.
	bySession, next := d.who, access.NewSession{}
	bySession.Session, bySession.Until = "some", time.Now().Add(time.Minute)
	if status := d.ask(bySession, http.MethodPost, "/me/sessions", `{"client": "a terminal"}`, &next); status != http.StatusOK || next.Expires.After(bySession.Until) {
		t.Errorf("status %d, until %s", status, next.Expires)
	}
	if record, err := d.store.LocalSession(string(next.Secret), time.Now()); err != nil || record.GetExpiresUnixMs() > bySession.Until.UnixMilli() {
		t.Errorf("%v, %v", record, err)
	}
	byToken := d.who
	byToken.Claims = &login.Claims{}
	if status := d.ask(byToken, http.MethodPost, "/me/sessions", `{"client": "more"}`, nil); status != http.StatusUnauthorized {
		t.Errorf("a token begins a session: %d", status)
	}
	var sessions []access.Session
	d.ask(d.who, http.MethodGet, "/me/sessions", "", &sessions)
	first := slices.IndexFunc(sessions, func(s access.Session) bool { return s.Client == "a browser" })
	if len(sessions) != 2 || first < 0 {
		t.Fatalf("sessions are %+v", sessions)
	}
	other := d.who
	other.Subject.Name = "bob"
	if status := d.ask(other, http.MethodDelete, "/me/sessions/"+sessions[first].ID, "", nil); status != http.StatusNotFound {
		t.Errorf("somebody else ends the session: %d", status)
	}
	if status := d.ask(d.who, http.MethodDelete, "/me/sessions/"+sessions[first].ID, "", nil); status != http.StatusOK {
		t.Errorf("status %d", status)
	}
	if _, err := d.store.LocalSession(string(begun.Secret), time.Now()); err == nil {
		t.Error("the session goes on")
	}
}

func TestOwnPasswordAndSecrets(t *testing.T) {
	d := openDesk(t)
	bySession, robot := d.who, d.who
	bySession.Session = "some"
	robot.Subject.Kind, robot.Method = policy.Robot, login.MethodRobot
	for name, who := range map[string]login.Identity{"a session": bySession, "a robot": robot} {
		if status := d.ask(who, http.MethodPut, "/me/password", `{"password": "second password"}`, nil); status != http.StatusForbidden {
			t.Errorf("%s changes the password: %d", name, status)
		}
	}
	if status := d.ask(d.who, http.MethodPut, "/me/password", `{"password": "second password"}`, nil); status != http.StatusOK || !d.logsIn("second password") || d.logsIn("first password") {
		t.Errorf("the password was not changed: %d", status)
	}

	var made access.NewSecret
	if status := d.ask(bySession, http.MethodPost, "/me/secrets", `{"description": "laptop", "days": 30}`, &made); status != http.StatusOK || !d.logsIn(made.Secret) {
		t.Fatalf("status %d, and it does not log in", status)
	}
	if status := d.ask(robot, http.MethodPost, "/me/secrets", `{"description": "x", "days": 1}`, nil); status != http.StatusConflict {
		t.Errorf("a robot makes itself a secret: %d", status)
	}
	var secrets []access.AccountSecret
	d.ask(d.who, http.MethodGet, "/me/secrets", "", &secrets)
	if len(secrets) != 1 || secrets[0].Description != "laptop" || secrets[0].Expires == nil {
		t.Fatalf("secrets are %+v", secrets)
	}
	generation := d.account().GetGeneration()
	if status := d.ask(d.who, http.MethodDelete, "/me/secrets/"+secrets[0].ID, "", nil); status != http.StatusOK || d.logsIn(made.Secret) {
		t.Errorf("the secret still counts: %d", status)
	}
	if d.account().GetGeneration() != generation {
		t.Error("with the secret, other logins ended")
	}

	// Whoever knew the old password may have made secrets.
	d.ask(d.who, http.MethodPost, "/me/secrets", `{"description": "laptop", "days": 30}`, &made)
	bySecret := d.who
	bySecret.Method = login.MethodSecret
	if status := d.ask(bySecret, http.MethodPost, "/me/secrets", `{"description": "for longer", "days": 300}`, nil); status != http.StatusForbidden {
		t.Errorf("a secret makes another one: %d", status)
	}
	if status := d.ask(d.who, http.MethodPut, "/me/password", `{"password": "third password"}`, nil); status != http.StatusOK || d.logsIn(made.Secret) {
		t.Errorf("a secret outlives the password: %d", status)
	}
}
