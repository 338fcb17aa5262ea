package nodetest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

func TestSessionsEndByIdleTimeAndLife(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		const idle, life = 20 * time.Second, time.Minute
		c := loggedIn(t, 3, func(cfg *settings.Config) { cfg.Auth.SessionIdle, cfg.Auth.SessionLife = idle, life })
		begin := func() []string { return []string{c.Members[0].session(basicAuth("root", "password of root"))} }
		began := time.Now()
		lasts := map[time.Duration]http.Header{life: {"Authorization": begin()}, idle: {"Authorization": begin(), "X-Atoll-Unattended": {"1"}}}
		for turn := range 9 {
			<-time.After(7 * time.Second) // This is virtual time.
			for limit, header := range lasts {
				status := http.StatusOK
				if time.Since(began) > limit {
					status = http.StatusUnauthorized
				}
				c.Members[turn%3].wantStatus(status, http.MethodGet, "/api/v1/keys", nil, header)
			}
		}

		forgotten := c.Members[2]
		forgotten.Stop()
		forgotten.Config.Auth.SessionIdle = 0
		forgotten.Start()
		c.Eventually(FormTimeout, "the status names the node with other settings", func() error {
			status, err := c.Members[0].Status()
			if err == nil && !strings.Contains(fmt.Sprint(status.Notes), "session-idle 0s on n3") {
				return fmt.Errorf("%q", status.Notes)
			}
			return err
		})
	})
}

func TestPasswordRules(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		m := loggedIn(t, 1, func(cfg *settings.Config) { cfg.Auth.MinPasswordLength = 30 }).Members[0]
		ctx, home, root := t.Context(), m.Config.Home(), basicAuth("root", "password of root")
		_, err := remote.Call(ctx, home, access.CreateAccount, api.WithBody(access.NewAccount{
			Name: "ann", Kind: access.KindUser, Password: "zwölf Boxkämpfer jagen Vögel",
		}))
		wantError(t, err, "28 characters, and this registry requires 30")
		made, err := remote.Call(ctx, home, access.CreateAccount,
			api.WithBody(access.NewAccount{Name: "ann", Kind: access.KindUser}))
		if err != nil || len(made.Secret) != 30 {
			t.Fatalf("a password is generated as %v: %v", made, err)
		}
		robot, err := remote.Call(ctx, home, access.CreateAccount,
			api.WithBody(access.NewAccount{Name: "ci", Kind: access.KindRobot}))
		mustSucceed(t, err)
		secret := m.fetch(http.MethodPost, "/api/v1/me/secrets", `{"description": "mine", "days": 1}`, root, "secret")
		logins := []string{root, m.session(root), m.pushToken(root), basicAuth("root", secret)}

		for _, step := range []struct {
			refuse        string
			registry, api int
		}{{"operators", http.StatusOK, http.StatusForbidden}, {"everybody", http.StatusUnauthorized, http.StatusUnauthorized}} {
			m.Stop()
			m.Config.Auth.RefusePasswords = step.refuse
			m.Start()
			m.WaitReady()
			for _, login := range logins {
				m.wantStatus(step.registry, http.MethodGet, "/v2/", nil, http.Header{"Authorization": {login}})
			}
			m.wantStatus(step.api, http.MethodGet, "/api/v1/keys", nil, nil)
			m.wantStatus(http.StatusOK, http.MethodGet, "/v2/", nil, http.Header{"Authorization": {basicAuth("ci", string(robot.Secret))}})
			_, err = m.Status()
			mustSucceed(t, err)
		}
	})
}

func TestBannerLogoutAndIdleTimeInABrowser(t *testing.T) {
	t.Parallel()
	needtest.Slow(t, "takes a browser, and waits for a session to end")
	browser, issuer := browsertest.StartFor(t), issuertest.Start(t)
	secret := filepath.Join(t.TempDir(), "secret")
	mustSucceed(t, os.WriteFile(secret, []byte(issuertest.ClientSecret), 0o600))
	const banner = "For <b>authorised</b> use only.\nAll use is recorded."
	c := loggedIn(t, 1, func(cfg *settings.Config) {
		cfg.Auth.Banner, cfg.Auth.SessionIdle, cfg.Auth.LogoutAtIssuer = banner, 20*time.Second, true
		cfg.Auth.Issuers = []settings.IssuerConfig{{Issuer: issuer.URL, ClientID: issuertest.ClientID, ClientSecretFile: secret, Prefix: "sso:"}}
	})
	base := fmt.Sprintf("http://127.0.0.1:%d", startRelay(t, func() []string { return []string{c.Members[0].Config.Registry.Listen} }))
	issuer.Lock()
	issuer.Callback = base + "/ui/callback"
	issuer.Unlock()
	v := newVisitor(t, browser, base)
	awaitText := func(words string) {
		t.Helper()
		c.Eventually(FormTimeout, "the page says "+words, func() error {
			text, err := chromedp.Run(v.Context, chromedp.Evaluate[string](`document.body.innerText`))
			if !strings.Contains(text, words) {
				return errors.Join(err, errors.New(text))
			}
			return nil
		})
	}
	v.want(http.StatusOK, v.open("login"), banner)
	v.inspect("login-banner")
	v.press("main a.button")
	query, err := chromedp.Run(v.Context, chromedp.Evaluate[string](`location.search`))
	if !strings.Contains(query, "prompt=login") {
		t.Errorf("the issuer is asked with %s: %v", query, err)
	}
	v.want(http.StatusOK, v.press("[value=yes]"), "Log out")
	v.do(v.click("[action=logout] button"))
	awaitText("Logged out, with the way back to " + base + "/ui/login")

	v.logIn("root")
	v.want(http.StatusOK, v.open("cluster"), "Nodes") // This page loads itself again and again.
	awaitText(banner)
	v.want(http.StatusUnauthorized, v.open("me"), "Log in")
	v.AllowRequestsTo(issuer.URL)
}
