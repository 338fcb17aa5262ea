package nodetest

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/settings"
)

// newTab opens another tab in the visitor's window, with the same cookies.
func (v *visitor) newTab() *visitor {
	v.t.Helper()
	return &visitor{v.OpenTab(v.t), v.t, v.base}
}

// TestLogInAtIssuer has somebody log in at an issuer with a real browser, behind a balancer: every request may meet another node.
func TestLogInAtIssuer(t *testing.T) {
	t.Parallel()
	needtest.Slow(t, "takes a browser and a cluster")
	browser, issuer := browsertest.StartFor(t), issuertest.Start(t)
	secret := filepath.Join(t.TempDir(), "secret")
	filetest.Write(t, secret, issuertest.ClientSecret)
	var mu sync.Mutex // guards nodes
	var nodes []string
	base := fmt.Sprintf("http://127.0.0.1:%d", startRelay(t, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(nodes)
	}))
	issuer.Callback = base + "/ui/callback"
	issuer.Told = map[string]any{"preferred_username": "ann", "groups": []string{"staff"}}
	c := StartWithTokens(t, 3, func(m *Member) {
		mu.Lock()
		defer mu.Unlock()
		nodes = append(nodes, m.Config.Registry.Listen)
		m.Config.Auth.Enabled, m.User = true, url.UserPassword("root", "password of root")
		m.Config.Registry.PublicURL = base
		m.Config.Auth.Issuers = []settings.IssuerConfig{{
			Issuer: issuer.URL, ClientID: issuertest.ClientID, ClientSecretFile: secret, Name: "Example", UsernameClaim: "preferred_username", GroupsClaim: "groups", Prefix: "sso:",
		}}
	})
	c.addUser("root", "password of root", "admins")
	rules, err := policy.Parse([]byte(`rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}, {repositories: ["**"], subjects: ["group:sso:staff"], rights: [pull, operate]}]`))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Members[0].running().Metadata().PutPolicy(t.Context(), 0, rules); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PushImage("team/app", "v1", nil, c.Members...); err != nil {
		t.Fatal(err)
	}
	v := newVisitor(t, browser, base)

	// The login ends on the page that was asked for, and another one that was begun meanwhile still works.
	v.want(401, v.open("cluster"), "Log in with Example")
	v.inspect("login-issuer")
	other := v.newTab()
	other.want(401, other.open("repository?name=team/app"), "Log in with Example")
	other.want(200, other.press("main a.button"), "Yes, it's me")
	v.want(200, v.press("main a.button"), "Yes, it's me")
	v.want(200, v.press("[value=yes]"), "ann", "Log out", "Nodes")
	other.want(200, other.press("[value=yes]"), "ann", "Log out", "team/app", "v1")

	// The address of a login that is over leads nowhere, and who declines reads so.
	v.want(400, v.open("callback?state=x&code=y"), "This login is over")
	v.open("login")
	v.press("main a.button")
	v.want(403, v.press("[value=no]"), "Example did not let you in")
	if strings.Contains(v.text(), "they said no") {
		t.Error("a text from an address gets into a page")
	}

	// A code for a terminal is a session of its own.
	v.want(200, v.open("code"), "Create code")
	v.AllowRequestsTo(issuer.URL)
	v.inspect("code")
	v.want(200, v.press("main button"), "shown only once")
	v.inspect("code-made")
	code := v.evaluate[string](`document.querySelector("#made").textContent`)
	as := http.Header{"Authorization": {basicAuth("ann", code)}}
	for _, m := range c.Members {
		m.wantStatus(http.StatusOK, http.MethodGet, "/v2/team/app/manifests/v1", nil, as)
	}

	// An operator ends all logins at once.
	operator := newVisitor(t, browser, base)
	operator.logIn("root")
	operator.open("accounts")
	operator.inspect("accounts-outside")
	operator.fill("[name=user]", "ann")
	operator.want(409, operator.press("[value=end-logins]"), "Nobody has logged in as")
	operator.fill("[name=user]", "sso:ann")
	operator.want(200, operator.press("[value=end-logins]"), "All logins of this user have ended")
	for _, m := range c.Members {
		m.wantStatus(http.StatusUnauthorized, http.MethodGet, "/v2/team/app/manifests/v1", nil, as)
	}
	v.want(401, v.open("me"), "Log in with Example")
	v.press("main a.button")
	v.want(200, v.press("[value=yes]"), "Your account", "ann")
	for _, who := range []*visitor{v, other, operator} {
		who.AllowRequestsTo(issuer.URL)
		for _, fault := range who.TakeFaults() {
			t.Error(fault)
		}
	}
	c.Check()
}

func TestFailingIssuerIsAProblem(t *testing.T) {
	t.Parallel()
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer issuer.Close()
	m := Start(t, 1, func(cfg *settings.Config) {
		cfg.Auth.Enabled, cfg.Auth.Issuers = true, []settings.IssuerConfig{{Issuer: issuer.URL, Audience: "atoll", Prefix: "ci:"}}
	}).Members[0]
	encode := base64.RawURLEncoding.EncodeToString
	m.User = url.UserPassword("_oidc", encode([]byte(`{"alg":"ES256"}`))+"."+encode(fmt.Appendf(nil, `{"iss":%q}`, issuer.URL))+".AAAA")
	m.answers(t, http.StatusServiceUnavailable, "GET", "/v2/", nil)
	if status, err := m.Status(); err != nil || !strings.Contains(fmt.Sprint(status.Problems), "users of "+issuer.URL+" can't log in") {
		t.Errorf("status %+v, %v", status, err)
	}
	if err := m.wantMetric(fmt.Sprintf(`atoll_login_source_failing{source=%q} 1`, issuer.URL)); err != nil {
		t.Error(err)
	}
}
