package nodetest

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/node/settings"
)

var withGlewlwyd = flag.Bool("glewlwyd", false, "run the test with Debian's package glewlwyd, a real OpenID provider")

const glewlwydSettings = `port=%[1]d
bind_address="127.0.0.1"
external_url="http://127.0.0.1:%[1]d"
login_url="login.html"
api_prefix="api"
static_files_path="%[2]s/webapp/"
static_files_mime_types=({extension=".html"; mime_type="text/html"}, {extension=".css"; mime_type="text/css"},
  {extension=".js"; mime_type="application/javascript"}, {extension=".json"; mime_type="application/json"})
log_mode="console"
log_level="ERROR"
cookie_secure=0
admin_scope="g_admin"
profile_scope="g_profile"
user_module_path="/usr/lib/glewlwyd/user"
client_module_path="/usr/lib/glewlwyd/client"
user_auth_scheme_module_path="/usr/lib/glewlwyd/scheme"
plugin_module_path="/usr/lib/glewlwyd/plugin"
hash_algorithm="SHA512"
database={type="sqlite3"; path="%[2]s/db"}
`

// glewlwydFiles makes the database and the pages in the current folder. Users get a property groups.
const glewlwydFiles = `
sed 's/"data-format":{"picture"/"data-format":{"groups":{"multiple":true,"read":true,"write":true},"picture"/' \
  /usr/share/dbconfig-common/data/glewlwyd/install/sqlite3 | sqlite3 -cmd 'pragma synchronous=off' db
cp -rL /usr/share/glewlwyd/webapp webapp
rm -r webapp/config.json
cp /usr/share/glewlwyd/templates/config.json webapp/
`

// glewlwyd is a running provider, and a client with the session of its administrator.
type glewlwyd struct {
	t     *testing.T
	url   string
	admin *http.Client
}

type fields = map[string]any

// startGlewlwyd starts a provider on loopback, which ends with the test.
func startGlewlwyd(t *testing.T) *glewlwyd {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	dir, port := t.TempDir(), free.Addr().(*net.TCPAddr).Port
	prepare := exec.Command("sh", "-ec", glewlwydFiles)
	prepare.Dir, prepare.Stderr = dir, t.Output()
	must(prepare.Run())
	must(os.WriteFile(filepath.Join(dir, "conf"), fmt.Appendf(nil, glewlwydSettings, port, dir), 0o600))
	must(free.Close())
	server := exec.CommandContext(t.Context(), "glewlwyd", "--config-file="+filepath.Join(dir, "conf"))
	server.Stdout, server.Stderr = t.Output(), t.Output()
	must(server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // It was killed.

	jar, err := cookiejar.New(nil)
	must(err)
	g := &glewlwyd{t: t, url: "http://" + free.Addr().String(), admin: &http.Client{Jar: jar}}
	t.Cleanup(g.admin.CloseIdleConnections)
	gatewaytest.Eventually(t, pageTimeout, func() bool {
		conn, err := net.Dial("tcp", free.Addr().String())
		return err == nil && conn.Close() == nil
	})
	g.post("auth", fields{"username": "admin", "password": "password"}) // that of a new database

	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	must(err)
	g.post("mod/plugin", fields{"module": "oidc", "name": "oidc", "parameters": fields{
		"iss": g.issuer(), "jwt-type": "rsa", "jwt-key-size": "256", "jwks-show": true,
		"key":                   string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		"cert":                  string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
		"access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600, "allowed-scope": []string{"openid", "registry"},
		"auth-type-code-enabled": true, "auth-type-refresh-enabled": true, "pkce-allowed": true, "pkce-required": true, "subject-type": "public",
		"claims": []fields{
			{"name": "preferred_username", "user-property": "username", "type": "string", "mandatory": true},
			{"name": "groups", "user-property": "groups", "type": "string", "mandatory": true},
		},
	}})
	g.post("scope", fields{"name": "registry", "display_name": "Registry", "password_required": true})
	return g
}

func (g *glewlwyd) issuer() string { return g.url + "/api/oidc" }

func (g *glewlwyd) post(path string, body fields) {
	g.t.Helper()
	encoded, err := json.Marshal(body)
	if err != nil {
		g.t.Fatal(err)
	}
	answer, err := requesttest.Read(g.admin.Post(g.url+"/api/"+path+"/", "application/json", bytes.NewReader(encoded)))
	if err != nil || answer.StatusCode != http.StatusOK {
		g.t.Fatalf("%s: %v %s", path, err, answer.Text)
	}
}

// await waits until a script, which may press something, returns true. glewlwyd draws its pages by scripts.
func (v *visitor) await(what, script string) {
	v.t.Helper()
	defer func() {
		if v.t.Failed() {
			v.t.Logf("waited for this: %s; the page says:\n%s", what, v.text())
		}
	}()
	gatewaytest.Eventually(v.t, pageTimeout, func() bool {
		done, err := chromedp.Run(v.Context, chromedp.Evaluate[bool](script))
		return err == nil && done // An error comes from a page that is being left.
	})
}

// pressButton presses the button with a text as soon as there is one.
func (v *visitor) pressButton(text string) {
	v.t.Helper()
	v.await("a button "+text, fmt.Sprintf(`[...document.querySelectorAll("button, a")].some(
		(b) => b.textContent.trim() === %q && !b.disabled && (b.click(), true))`, text))
}

// logInAtGlewlwyd goes from the provider's form back to the registry.
func (v *visitor) logInAtGlewlwyd(name string) {
	v.t.Helper()
	v.await("the provider asks for a password", fmt.Sprintf(`(() => {
		for (const [id, text] of [["username", %q], ["password", %q]]) {
			const field = document.getElementById(id);
			if (field.value !== text) {
				field.select();
				document.execCommand("insertText", false, text);
				return false;
			}
		}
		document.getElementById("loginbut").click();
		return true;
	})()`, name, "password of "+name))
	v.await("the provider asks for consent", `(() => {
		const boxes = [...document.querySelectorAll("[id^=grant-][type=checkbox]")];
		boxes.forEach((box) => box.checked || box.click());
		return boxes.length > 0;
	})()`)
	v.pressButton("Grant access")
	v.pressButton("Continue")
	v.await("the registry knows "+name, fmt.Sprintf(`location.href.startsWith(%q) && document.body.innerText.includes(%q)`, v.base, "sso:"+name))
}

// Two people share a browser, and log in at a real provider one after the other. Only the first is in a group that may pull.
func TestLogInAtGlewlwyd(t *testing.T) {
	if !*withGlewlwyd {
		t.Skip("pass -glewlwyd")
	}
	browser, g, secret := browsertest.StartFor(t), startGlewlwyd(t), filepath.Join(t.TempDir(), "secret")
	filetest.Write(t, secret, "secret-of-atoll")
	scopes := []string{"openid", "registry"}
	for name, groups := range map[string][]string{"ann": {"everybody", "staff"}, "bob": {"everybody"}} {
		g.post("user", fields{"username": name, "password": "password of " + name, "scope": append(scopes, "g_profile"), "groups": groups})
	}
	var base string
	c := Start(t, 1, func(cfg *settings.Config) {
		nodes := []string{cfg.Registry.Listen}
		base = fmt.Sprintf("http://127.0.0.1:%d", startRelay(t, func() []string { return slices.Clone(nodes) }))
		g.post("client", fields{
			"client_id": "atoll", "name": "atoll", "confidential": true, "password": "secret-of-atoll", "scope": scopes,
			"redirect_uri": []string{base + "/ui/callback"}, "authorization_type": []string{"code"},
			"token_endpoint_auth_method": []string{"client_secret_basic"},
		})
		cfg.Auth.Enabled, cfg.Auth.Issuers = true, []settings.IssuerConfig{{
			Issuer: g.issuer(), Name: "Glewlwyd", ClientID: "atoll", ClientSecretFile: secret, Scopes: strings.Join(scopes, " "),
			UsernameClaim: "preferred_username", GroupsClaim: "groups", Prefix: "sso:",
		}}
	})
	m := c.Members[0]
	issuer, err := m.Config.Auth.Issuers[0].Open()
	if err != nil || issuer.Check(t.Context()) != nil {
		t.Fatalf("the settings fail their check: %v, %v", err, issuer.Check(t.Context()))
	}
	if issuer.URL += "/"; !strings.Contains(fmt.Sprint(issuer.Check(t.Context())), "calls itself") {
		t.Errorf("with a slash too many: %v", issuer.Check(t.Context()))
	}
	c.addUser("root", "password of root", "admins")
	m.User = url.UserPassword("root", "password of root")
	rules := `rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}, {repositories: ["**"], subjects: ["group:sso:staff"], rights: [pull]}]`
	if _, err := m.Call(t.Context(), access.SetPolicy, api.WithBody(access.NewPolicy{Text: rules})); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PushImage("team/app", "v1", nil, m); err != nil {
		t.Fatal(err)
	}

	v := newVisitor(t, browser, base)
	v.want(401, v.open("repository?name=team/app"), "Log in with Glewlwyd")
	v.press("main a.button")
	v.logInAtGlewlwyd("ann")
	v.want(200, v.open("repository?name=team/app"), "v1")
	v.open("code")
	v.want(200, v.press("main button"), "shown only once")
	code := v.evaluate[string](`document.querySelector("#made").textContent`)
	m.wantStatus(http.StatusOK, http.MethodGet, "/v2/team/app/manifests/v1", nil, http.Header{"Authorization": {basicAuth("ann", code)}})

	v.want(200, v.press(`form[action$="logout"] button`), "Log in with Glewlwyd")
	v.want(401, v.open("me"), "Log in with Glewlwyd")
	v.press("main a.button")
	v.logInAtGlewlwyd("bob")
	v.want(403, v.open("repository?name=team/app"), "sso:bob")
	if status, err := m.Status(); err != nil || len(status.Problems) > 0 {
		t.Errorf("%+v, %v", status, err)
	}
}
