package nodetest

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/settings"
)

func TestPasswordsDoNotOperate(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	issuer := issuertest.Start(t)
	clientSecret := filepath.Join(t.TempDir(), "secret")
	must(os.WriteFile(clientSecret, []byte(issuertest.ClientSecret), 0o600))
	hash, err := metadata.HashPassword("password of fay")
	must(err)
	htpasswd := filepath.Join(t.TempDir(), "htpasswd")
	must(os.WriteFile(htpasswd, append([]byte("fay:"), hash...), 0o600))
	c := loggedIn(t, 1, withDirectory(slapdtest.Start(t)), func(cfg *settings.Config) {
		cfg.Auth.Htpasswd = htpasswd
		cfg.Auth.Issuers = []settings.IssuerConfig{{Issuer: issuer.URL, ClientID: issuertest.ClientID, ClientSecretFile: clientSecret, Prefix: "sso:"}}
	})
	m := c.Members[0]
	rules, err := policy.Parse([]byte(`rules: [{repositories: ["**"], subjects: [authenticated, "robot:ops*"], rights: [admin]}]`))
	must(err)
	must(m.running().Metadata().PutPolicy(t.Context(), 0, rules))
	want := func(status int, says, authorization, request, body string) {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		header := http.Header{"Authorization": {authorization}, "Content-Type": {"application/json"}}
		if strings.HasPrefix(path, "/ui/") {
			header = http.Header{"Authorization": nil, "Cookie": {"atoll_session=" + strings.TrimPrefix(authorization, "Bearer ")}}
		}
		response, content, err := m.Do(method, path, strings.NewReader(body), header)
		must(err)
		if response.StatusCode != status || !strings.Contains(string(content), says) {
			t.Errorf("%s as %s: %d %s, want %d %q", request, authorization, response.StatusCode, content, status, says)
		}
	}
	robot := func(name string) string {
		return `{"kind": "robot", "name": "` + name + `", "rules": [{"repositories": ["**"], "rights": ["admin"]}]}`
	}

	root := basicAuth("root", "password of root")
	ops := basicAuth("ops", m.fetch(http.MethodPost, "/api/v1/accounts", robot("ops"), root, "secret"))
	logins := map[string]string{}
	for name, password := range map[string]string{
		"account":   root,
		"file":      basicAuth("fay", "password of fay"),
		"directory": basicAuth("ann", "password of ann"),
		"secret":    basicAuth("root", m.fetch(http.MethodPost, "/api/v1/me/secrets", `{"description": "mine", "days": 1}`, root, "secret")),
	} {
		session := m.session(password)
		logins[name] = password
		logins[name+" session"] = session
		logins[name+" code"] = basicAuth("anybody", strings.TrimPrefix(m.session(session), "Bearer "))
	}
	for _, login := range logins {
		want(http.StatusOK, "", login, "GET /api/v1/keys", "")
	}

	m.Stop()
	m.Config.Auth.NoOperateByPassword = true
	m.Start()
	m.WaitReady()
	const setting = "auth.no-operate-by-password"
	for _, login := range logins {
		want(http.StatusForbidden, setting, login, "GET /api/v1/keys", "")
		want(http.StatusOK, `"operates":false`, login, "GET /api/v1/me", "")
	}
	want(http.StatusUnauthorized, "a token for images", m.pushToken(root), "GET /api/v1/keys", "")
	m.wantPush(http.StatusAccepted, "", logins)
	want(http.StatusForbidden, setting, logins["account session"], "GET /ui/keys", "")
	want(http.StatusOK, setting, logins["account session"], "GET /ui/me", "")

	// Neither does an admin get the permission by way of another account.
	want(http.StatusForbidden, setting, root, "POST /api/v1/accounts", `{"kind": "user", "name": "eve"}`)
	own := basicAuth("own", m.fetch(http.MethodPost, "/api/v1/accounts", robot("own"), root, "secret"))
	want(http.StatusForbidden, "may not operate", own, "GET /api/v1/keys", "")
	for _, login := range []string{root, own} {
		want(http.StatusConflict, "is taken", login, "POST /api/v1/accounts", robot("ops2"))
		want(http.StatusConflict, "there is no robot", login, "PATCH /api/v1/accounts/ops", `{"kind": "robot", "rotate": {"keep": 0}}`)
	}

	sso := m.logInAt(issuer, nil, nil)
	for _, login := range []string{sso, m.session(sso), ops} {
		want(http.StatusOK, "", login, "GET /api/v1/keys", "")
	}
	_, err = m.Call(t.Context(), keys.RotateKeys, api.None{})
	must(err)
}
