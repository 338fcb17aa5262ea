package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"golang.org/x/crypto/bcrypt"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// countHashes counts the hashes that are computed.
func (s *authServer) countHashes() *atomic.Int64 {
	count, check := &atomic.Int64{}, s.gateway.auth.Hasher.Check
	s.gateway.auth.Hasher.Check = func(hash []byte, password string) bool {
		count.Add(1)
		return check(hash, password)
	}
	return count
}

func TestLogIn(t *testing.T) {
	s := startAuth(t)
	s.accounts.addUser(t, "gone", "password of gone")
	s.accounts.change("gone", func(a *proto.Account) { a.Disabled = true })
	s.accounts.addRobot("team") // made by a team's admin, who may take the name of an account that was removed to revoke its certificate
	s.accounts.change("team", func(a *proto.Account) {
		a.Rules = []*proto.PolicyRule{{Repositories: []string{"a/**"}, Rights: []string{"pull"}}}
	})
	s.accounts.change("keyless", func(*proto.Account) {})
	expired := s.accounts.addRobot("old")
	s.accounts.change("old", func(a *proto.Account) { a.Secrets[0].ExpiresUnixMs = time.Now().Add(-time.Minute).UnixMilli() })
	second, _ := metadata.NewRobotSecret(time.Now(), 0)
	for _, c := range []struct {
		name string
		who  as
		want int
	}{
		{"user", user("alice"), 200},
		{"robot", basic("ci", s.robot), 200},
		{"other scheme's case", withHeader("Authorization", "bASIC YWxpY2U6cGFzc3dvcmQgb2YgYWxpY2U="), 200},
		{"wrong password", basic("alice", "password of bob"), 401},
		{"no password", basic("alice", ""), 401},
		{"no name", basic("", "password of alice"), 401},
		{"unknown", basic("mallory", "password of mallory"), 401},
		{"disabled", user("gone"), 401},
		{"without a password", basic("keyless", ""), 401},
		{"expired secret", basic("old", expired), 401},
		{"another robot's secret", basic("old", s.robot), 401},
		{"a user with a robot's secret", basic("alice", s.robot), 401},
		{"unknown secret", basic("ci", second), 401},
		{"not base64", withHeader("Authorization", "Basic %%%"), 401},
		{"no colon", withHeader("Authorization", "Basic YWxpY2U="), 401},
		{"unknown scheme", withHeader("Authorization", "Digest username=alice"), 401},
		{"control characters", basic("ali\x00ce\r\n", "x"), 401},
		{"long name", basic(strings.Repeat("a", 10000), "x"), 401},
		{"empty", basic("", ""), 401},
		{"nobody with a token", bearer(s.token(anonymously)), 200},
	} {
		if a := s.do(http.MethodGet, "/v2/", "", c.who); a.StatusCode != c.want {
			t.Errorf("%s: %d %s, want %d", c.name, a.StatusCode, a.body, c.want)
		}
	}
	a := s.do(http.MethodGet, "/v2/", "", func(r *http.Request) {
		r.Header["Authorization"] = []string{"Basic YWxpY2U6cGFzc3dvcmQgb2YgYWxpY2U=", "Bearer x"}
	})
	if a.StatusCode != http.StatusUnauthorized {
		t.Errorf("two headers: %d", a.StatusCode)
	}
}

// TestPasswordsAreHashedOnce logs in repeatedly and concurrently.
func TestPasswordsAreHashedOnce(t *testing.T) {
	s := startAuth(t)
	count := s.countHashes()
	var running sync.WaitGroup
	for range 8 {
		running.Go(func() { s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("alice")) })
	}
	running.Wait()
	for range 8 {
		s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("alice"))
	}
	// A login that arrives with the result may start a second hash.
	if n := count.Load(); n < 1 || n > 8 {
		t.Errorf("%d hashes for one password", n)
	}
	before := count.Load()
	s.pass(login.ProvenFor)
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("alice"))
	if n := count.Load() - before; n != 1 {
		t.Errorf("%d hashes after a while", n)
	}
	s.accounts.addUser(t, "alice", "changed", "team-a")
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", user("alice"))
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", basic("alice", "changed"))
}

// TestUnknownUsersCostTheSame counts hashes, which dominate the time of a login.
func TestUnknownUsersCostTheSame(t *testing.T) {
	s := startAuth(t)
	s.accounts.change("keyless", func(*proto.Account) {})
	s.accounts.addUser(t, "gone", "password of gone")
	s.accounts.change("gone", func(a *proto.Account) { a.Disabled = true })
	secret, _ := metadata.NewRobotSecret(time.Now(), 0)
	count := s.countHashes()
	for _, name := range []string{"alice", "mallory", "ci", "keyless", "gone", "a*b"} {
		before := count.Load()
		a := s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic(name, "wrong"))
		if n := count.Load() - before; n != 1 {
			t.Errorf("%s: %d hashes", name, n)
		}
		if want := `{"errors":[{"code":"UNAUTHORIZED","message":"wrong name or password"}]}` + "\n"; a.body != want {
			t.Errorf("%s: %s", name, a.body)
		}
		before = count.Load()
		s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic(name, secret))
		if n := count.Load() - before; n != 0 {
			t.Errorf("%s with a robot's secret: %d hashes", name, n)
		}
	}
}

// TestCheapHashesCostTheSame uses a password file whose hashes have another cost than those of accounts.
func TestCheapHashesCostTheSame(t *testing.T) {
	file := filepath.Join(t.TempDir(), "htpasswd")
	hash, err := bcrypt.GenerateFromPassword([]byte("of cheap"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	costly := strings.Replace(string(hash), "$04$", fmt.Sprintf("$%02d$", metadata.PasswordCost+1), 1)
	lines := "cheap:" + string(hash) + "\ncostly:" + costly + "\n"
	filetest.Write(t, file, lines)
	users, err := login.OpenHtpasswd(file, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	s := startAuth(t, func(cfg *Config) { cfg.Auth.Htpasswd = users })
	work := 0
	s.gateway.auth.Hasher.Spend = func(cost int) { work += 1 << cost }
	s.gateway.auth.Hasher.Check = func(hash []byte, password string) bool {
		cost := metadata.PasswordCost
		if hash != nil {
			cost, _ = bcrypt.Cost(hash)
		}
		work += 1 << cost
		return password == "of cheap"
	}
	for _, name := range []string{"cheap", "costly", "alice", "mallory"} {
		work = 0
		s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic(name, "wrong"))
		if want := 1 << (metadata.PasswordCost + 1); work != want {
			t.Errorf("%s: %d rounds of bcrypt, want %d", name, work, want)
		}
	}
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", basic("cheap", "of cheap"))
}

// TestFailedLoginsHaveToWait guesses passwords.
func TestFailedLoginsHaveToWait(t *testing.T) {
	s := startAuth(t)
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("alice")) // verified before
	for range login.FailuresPerMinute {
		s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic("alice", "wrong"))
	}
	count := s.countHashes()
	a := s.want(http.StatusTooManyRequests, http.MethodGet, "/v2/", "", basic("alice", "wrong"))
	if a.Header.Get("Retry-After") == "" || a.code() != errcode.TooManyRequests || count.Load() != 0 {
		t.Errorf("%v %s, %d hashes", a.Header, a.body, count.Load())
	}
	s.want(http.StatusTooManyRequests, http.MethodGet, "/token", "", basic("alice", "wrong"))
	// Others at the same address, and verified passwords, need not wait.
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("alice"))
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", user("bob"))
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", basic("ci", s.robot))
	s.pass(time.Minute / login.FailuresPerMinute)
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic("alice", "wrong"))
	s.want(http.StatusTooManyRequests, http.MethodGet, "/v2/", "", basic("alice", "wrong"))
}

func writeHtpasswd(t *testing.T, file string, users map[string]string) {
	t.Helper()
	var text strings.Builder
	for name, password := range users {
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		text.WriteString(name + ":" + string(hash) + "\n")
	}
	filetest.Write(t, file, "# Users.\n\n"+text.String())
}

// TestHtpasswd logs in by a password file, and changes it.
func TestHtpasswd(t *testing.T) {
	file := filepath.Join(t.TempDir(), "htpasswd")
	writeHtpasswd(t, file, map[string]string{"dora": "of dora", "alice": "of the file"})
	users, err := login.OpenHtpasswd(file, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	s := startAuth(t, func(cfg *Config) { cfg.Auth.Htpasswd = users })
	status := func(who as) int { return s.do(http.MethodGet, "/v2/", "", who).StatusCode }
	if got := status(basic("dora", "of dora")); got != http.StatusOK {
		t.Errorf("user of the file: %d", got)
	}
	if got := status(basic("alice", "of the file")); got != http.StatusUnauthorized {
		t.Errorf("user that an account hides: %d", got)
	}
	token := bearer(s.token(basic("dora", "of dora")))
	users.Reload()
	if got := status(token); got != http.StatusOK {
		t.Errorf("token: %d", got)
	}
	filetest.Write(t, file, "dora:{SHA}secret")
	users.Reload()
	if got := status(basic("dora", "of dora")); got != http.StatusOK {
		t.Errorf("after a file that can't be used: %d", got)
	}
	writeHtpasswd(t, file, map[string]string{"dora": "changed"})
	users.Reload()
	for name, who := range map[string]as{"old password": basic("dora", "of dora"), "token of the old password": token} {
		if got := status(who); got != http.StatusUnauthorized {
			t.Errorf("%s: %d", name, got)
		}
	}
	if got := status(basic("dora", "changed")); got != http.StatusOK {
		t.Errorf("new password: %d", got)
	}
}

// TestNamesOfPeople logs in with names that have spaces and non-ASCII characters, by account and password file, and
// continues with the token, as every client does.
func TestNamesOfPeople(t *testing.T) {
	file := filepath.Join(t.TempDir(), "htpasswd")
	writeHtpasswd(t, file, map[string]string{"Jörg": "password of Jörg", "Dr. No": "password of Dr. No", "ann@example.com": "of the file", "eve": "password of eve"})
	users, err := login.OpenHtpasswd(file, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	s := startAuth(t, func(cfg *Config) { cfg.Auth.Htpasswd = users })
	s.accounts.addUser(t, "jürgen groß", "password of Jürgen Groß")
	s.accounts.addUser(t, "ann@example.com", "password of Ann@Example.com")
	s.accounts.addRobot("eve") // hides nobody
	s.accounts.setPolicy(t, `
rules:
  - {repositories: ["**"], subjects: ["user:Jürgen Groß", "user:ann@example.com", "user:jörg", "user:Dr. No", "user:eve"], rights: [push]}
`)
	for _, name := range []string{"Jörg", "Dr. No", "Jürgen Groß", "Ann@Example.com", "eve"} {
		token := s.token(user(name), "repository:app:pull,push")
		for kind, who := range map[string]as{"password": user(name), "token": bearer(token)} {
			s.push(who, "app", name+kind)
		}
	}
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic("Ann@example.com", "of the file")) // the account takes precedence
}

// TestLogInByCertificate uses certificates verified in the handshake.
func TestLogInByCertificate(t *testing.T) {
	s := startAuth(t, func(cfg *Config) { cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} })
	s.accounts.addUser(t, "gone", "password of gone")
	s.accounts.change("gone", func(a *proto.Account) { a.Disabled = true })
	for _, c := range []struct {
		name, from, path string
		want             int
	}{
		{"alice", "192.0.2.1:1", "/v2/", 200},
		{"alice", "192.0.2.1:1", "/token?offline_token=true", 200},
		{"alice", "192.0.2.1:1", "/v2/b/app/tags/list", 403},
		{"alice", "192.0.2.1:1", "/v2/a/app/tags/list", 404},
		{"alice", "10.0.0.1:1", "/v2/", 401}, // the proxy's own
		{"gone", "192.0.2.1:1", "/v2/", 401},
		{"team", "192.0.2.1:1", "/v2/", 401},
		{"stranger", "192.0.2.1:1", "/v2/", 401},
	} {
		w := s.askCertified(c.name, c.from, c.path)
		if strings.Contains(w.Body.String(), "refresh_token") {
			t.Errorf("%s got a refresh token", c.name)
		}
		if w.Code != c.want {
			t.Errorf("%s from %s: %s: %d %s, want %d", c.name, c.from, c.path, w.Code, w.Body, c.want)
		}
	}
}

// askCertified makes a request with a certificate that was verified in the handshake.
func (s *authServer) askCertified(name, from, path string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.RemoteAddr = from
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: name}}}
	r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{chain}}
	w := httptest.NewRecorder()
	s.gateway.ServeHTTP(w, r)
	return w
}

// TestLoginsAreCounted logs in, right and wrong, and reads the metric.
func TestLoginsAreCounted(t *testing.T) {
	registry := prometheus.NewRegistry()
	s := startAuth(t, func(cfg *Config) { cfg.Metrics = registry })
	token := s.token(user("alice"))
	s.token(basic("ci", s.robot))
	s.token(anonymously)
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", bearer(token))
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "", basic("alice", "wrong"))
	s.want(http.StatusUnauthorized, http.MethodGet, "/token", "", basic("mallory", "wrong"))
	s.want(http.StatusUnauthorized, http.MethodGet, "/v2/", "")
	logins := func() map[string]float64 {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		found := map[string]float64{}
		for _, family := range families {
			for _, metric := range family.GetMetric() {
				if family.GetName() == "atoll_gateway_logins_total" {
					found[metric.GetLabel()[0].GetValue()+" "+metric.GetLabel()[1].GetValue()] = metric.GetCounter().GetValue()
				}
			}
		}
		return found
	}
	want := map[string]float64{"password ok": 1, "robot ok": 1, "unknown denied": 2}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return logins()["unknown denied"] == 2 })
	if got := logins(); !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestTokenOfAnExpiredSecret(t *testing.T) {
	s := startAuth(t)
	token := bearer(s.tokens(basic("ci", s.robot), nil).Token)
	s.want(http.StatusOK, http.MethodGet, "/v2/", "", token)
	s.accounts.change("ci", func(a *proto.Account) {
		a.Secrets[0].ExpiresUnixMs = time.Now().Add(-time.Minute).UnixMilli()
	})
	if a := s.do(http.MethodGet, "/v2/", "", token); a.StatusCode != http.StatusUnauthorized || !strings.Contains(string(a.body), "the secret has expired") {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
}
