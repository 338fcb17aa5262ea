package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/node/settings"
)

func basicLogin(name string, secret access.Secret) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+string(secret)))
}

func (s *site) metrics() string {
	_, body, err := s.Members[0].Do(http.MethodGet, "http://"+s.Members[0].Config.Operations.Listen+"/metrics", nil, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(body)
}

func TestSecretsThatExpire(t *testing.T) {
	log := filepath.Join(t.TempDir(), "audit")
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled, cfg.Audit.File = true, log })
	const expired = "the secret has expired"
	other := s.printed[access.AccountAnswer]("robot add other --ttl 15d").Secret
	s.atoll("status", "!secrets of")
	s.atoll("robot add soon --ttl 13d")
	s.atoll("status", "robots expire within 14 days: soon (", "!other")
	s.has("metrics", s.metrics(), `atoll_secrets_expiring{kind="robot"} 1`, `atoll_secrets_expiring{kind="user"} 0`)
	s.atoll("robot rotate soon --ttl 90d")
	s.atoll("status", "!secrets of")

	old := s.printed[access.AccountAnswer]("robot add old --ttl 1s").Secret
	s.await(expired, func() bool { return strings.Contains(s.atoll("status"), "robots have expired: old (") })
	for range 12 { // more than would be throttled
		s.has("the registry", s.http(http.StatusUnauthorized, http.MethodGet, "/v2/", "", "Authorization", basicLogin("old", old)), expired)
	}
	s.has("another's secret", s.http(http.StatusUnauthorized, http.MethodGet, "/v2/", "", "Authorization", basicLogin("old", other)), "wrong name or password")
	for i, path := range []string{"/v2/", "/token?service=atoll", "/api/v1/me"} {
		id := fmt.Sprint("expired-", i)
		s.has(path, s.http(http.StatusUnauthorized, http.MethodGet, path, "", "Authorization", basicLogin("old", old), "X-Request-Id", id), expired)
		var record audit.AuditRecord
		s.await("the audit log has "+path, func() bool {
			content, _ := os.ReadFile(log)
			for line := range strings.Lines(string(content)) {
				if strings.Contains(line, id) && json.Unmarshal([]byte(line), &record) == nil {
					return true
				}
			}
			return false
		})
		if record.Event != audit.EventLogin || record.Login != "old" || !strings.Contains(record.Reason, expired) {
			t.Errorf("%s: %+v", path, record)
		}
	}
}

func TestMistakeInAnIssuersSettings(t *testing.T) {
	issuer := issuertest.Start(t)
	s := startSite(t, 1, func(cfg *settings.Config) {
		cfg.Auth.Enabled, cfg.Auth.Issuers = true, []settings.IssuerConfig{{Issuer: issuer.URL + "/", Audience: "atoll", Prefix: "ci:"}}
	})
	advice := fmt.Sprintf("it calls itself %q", issuer.URL)
	s.await("the status has the mistake, though nobody has logged in", func() bool {
		status, err := s.Members[0].Status()
		return err == nil && strings.Contains(fmt.Sprint(status.Problems), "because of a mistake in the settings: "+advice)
	})
	for suffix, want := range map[string]string{"": "<nil>", "/": "auth.issuers: " + issuer.URL + "/: " + advice} {
		_, err := runCommand(t, "config", "check", "--name=n1", "--bootstrap", "--data="+t.TempDir(), "--registry-plain-http",
			"--cluster-address=127.0.0.1:5100", "--registry-listen=127.0.0.1:0", "--cluster-listen=127.0.0.1:0", "--operations-listen=127.0.0.1:0",
			fmt.Sprintf(`--auth-issuers=[{issuer: %q, audience: atoll, prefix: "ci:"}]`, issuer.URL+suffix))
		s.has("config check", fmt.Sprint(err), want)
	}
}

// A form reaches the login, which refuses its password with 401, only if it comes from the registry's own page.
func TestFormsBehindAProxy(t *testing.T) {
	for name, c := range map[string]struct {
		registry  func(*settings.Config)
		forwarded string
		status    int
	}{
		"trusted":    {func(cfg *settings.Config) { cfg.Registry.TrustedProxies = []string{"127.0.0.0/8"} }, "registry.test:8080", http.StatusUnauthorized},
		"untrusted":  {func(*settings.Config) {}, "registry.test:8080", http.StatusForbidden},
		"public URL": {func(cfg *settings.Config) { cfg.Registry.PublicURL = "http://registry.test:8080" }, "", http.StatusUnauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			s := startSite(t, 1, c.registry, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
			for origin, status := range map[string]int{
				"http://registry.test:8080": c.status, "http://registry.test": http.StatusForbidden, "http://other.test": http.StatusForbidden,
			} {
				header := []string{"Content-Type", "application/x-www-form-urlencoded", "Origin", origin}
				if c.forwarded != "" {
					header = append(header, "X-Forwarded-Host", c.forwarded)
				}
				s.http(status, http.MethodPost, "/ui/login", "name=ann&password=wrong", header...)
			}
		})
	}
}

func TestLogoutHasTheIssuerAskAgain(t *testing.T) {
	issuer := issuertest.Start(t)
	s := startSite(t, 1, func(cfg *settings.Config) {
		cfg.Auth.Enabled, cfg.Auth.Issuers = true, []settings.IssuerConfig{{Issuer: issuer.URL, ClientID: issuertest.ClientID, Prefix: "sso:"}}
	})
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := http.Client{Jar: jar}
	defer browser.CloseIdleConnections()
	arrival := func(response *http.Response, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		_, _ = io.Copy(io.Discard, response.Body)
		return response.Request.URL.String()
	}
	pages := s.Members[0].URL() + "/ui/"
	begin := pages + "sso?issuer=" + url.QueryEscape(issuer.URL)
	s.await("the issuer is asked", func() bool { return strings.HasPrefix(arrival(browser.Get(begin)), issuer.URL) }) // once there is a key
	s.has("before a logout", arrival(browser.Get(begin)), issuer.URL, "!prompt=")
	arrival(browser.PostForm(pages+"logout", nil))
	s.has("after it", arrival(browser.Get(begin)), issuer.URL, "prompt=login")
}

func TestRemovedUserStaysOutDespiteThePasswordFile(t *testing.T) {
	users := filepath.Join(t.TempDir(), "users")
	hash, err := bcrypt.GenerateFromPassword([]byte("old"), bcrypt.MinCost)
	if err == nil {
		err = os.WriteFile(users, fmt.Appendf(nil, "Ann:%s\nci:%[1]s\n", hash), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled, cfg.Auth.Htpasswd = true, users })
	token := s.bearerOf("Ann", "old")
	for _, line := range []string{"user add ann", "robot add ci", "user remove ann", "robot remove ci"} {
		s.atoll(line)
	}
	s.http(http.StatusUnauthorized, http.MethodGet, "/v2/", "", "Authorization", basicLogin("Ann", "old"))
	s.http(http.StatusUnauthorized, http.MethodGet, "/v2/", "", token...)
	s.http(http.StatusOK, http.MethodGet, "/v2/", "", "Authorization", basicLogin("ci", "old")) // A robot hides nobody.
	s.atoll("cluster tombstone lift user:ann")
	s.http(http.StatusOK, http.MethodGet, "/v2/", "", "Authorization", basicLogin("Ann", "old"))
}
