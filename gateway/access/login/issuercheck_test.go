package login

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"github.com/rs/zerolog"
	"golang.org/x/oauth2"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// oddIssuers serves an issuer below each of several paths, all but one with a flaw.
func oddIssuers(t *testing.T) *httptest.Server {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path, base := strings.TrimSuffix(r.URL.Path, "/.well-known/openid-configuration"), "https://"+r.Host
		switch path {
		case "/slash":
			fmt.Fprintf(w, `{"issuer": "%s/slash/", "jwks_uri": "%[1]s/keys"}`, base)
		case "/keyless":
			fmt.Fprintf(w, `{"issuer": "%s/keyless", "jwks_uri": "%[1]s/down"}`, base)
		case "/keys":
			fmt.Fprint(w, `{"keys": []}`)
		case "/page":
			fmt.Fprint(w, "<html>")
		case "/down":
			w.WriteHeader(http.StatusBadGateway)
		case "/busy":
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server
}

func secretFile(t *testing.T, secret string) string {
	file := filepath.Join(t.TempDir(), "secret")
	filetest.Write(t, file, secret)
	return file
}

func TestCheckTellsMistakesFromOutages(t *testing.T) {
	good, odd, roots := issuertest.Start(t), oddIssuers(t), x509.NewCertPool()
	roots.AddCert(odd.Certificate())
	at := func(path string) Issuer { return Issuer{URL: odd.URL + path, Roots: roots} }
	client := func(file string) Issuer {
		return Issuer{URL: good.URL, ClientID: issuertest.ClientID, ClientSecretFile: file}
	}
	for name, c := range map[string]struct {
		issuer  Issuer
		want    string
		mistake bool
	}{
		"a client":           {issuer: client(secretFile(t, issuertest.ClientSecret))},
		"with its slash":     {issuer: at("/slash/")},
		"without its slash":  {at("/slash"), `calls itself "` + odd.URL + `/slash/"`, true},
		"with two slashes":   {at("/slash//"), `calls itself "` + odd.URL + `/slash/"`, true},
		"a slash too many":   {Issuer{URL: good.URL + "/"}, `calls itself "` + good.URL + `"`, true},
		"another realm":      {at("/other"), "/other/.well-known/openid-configuration answers 404", true},
		"a web page":         {at("/page"), "something other than the expected JSON", true},
		"other JSON":         {at("/keys"), "names no issuer", true},
		"an unknown CA":      {Issuer{URL: odd.URL + "/slash/"}, "set its ca", true},
		"no TLS":             {Issuer{URL: strings.Replace(good.URL, "http", "https", 1)}, "does not speak TLS", true},
		"no browsers":        {Issuer{URL: odd.URL + "/slash/", Roots: roots, ClientID: "atoll"}, "remove its client-id", true},
		"a wrong secret":     {client(secretFile(t, "wrong")), "correct client-id or client-secret-file", true},
		"no secret":          {client(filepath.Join(t.TempDir(), "none")), "client-secret-file in auth.issuers can't be read", true},
		"a server that died": {at("/down"), "answers 502", false},
		"a busy server":      {at("/busy"), "answers 429", false},
		"no keys":            {at("/keyless"), "/down answers 502", false},
	} {
		err := c.issuer.Check(t.Context())
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) || (mistakeIn(err) != nil) != c.mistake {
			t.Errorf("%s: %v; want %q, a mistake: %v", name, err, c.want, c.mistake)
		}
	}
}

func TestMistakesInErrorsOfTheNetwork(t *testing.T) {
	for _, c := range []struct {
		err     error
		mistake bool
	}{
		{&net.DNSError{IsNotFound: true}, true},
		{&net.DNSError{IsTimeout: true}, false},
		{&tls.CertificateVerificationError{Err: x509.HostnameError{Certificate: &x509.Certificate{}}}, true},
		{&tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}, false},
	} {
		if got := mistakeIn(&url.Error{Err: c.err}); (got != nil) != c.mistake {
			t.Errorf("%#v: %v", c.err, got)
		}
	}
	if IsCertainMistake(&net.DNSError{IsNotFound: true}) {
		t.Error("a name that is gone from DNS would fail a reload")
	}
}

// Neither the page, nor a pipeline, nor the status is told of an outage when the issuer's name has a slash too many.
func TestIssuerWithAnotherName(t *testing.T) {
	issuer, browsers, health := issuertest.Start(t), &Browsers{}, &IssuerHealth{}
	logins := New(AuthConfig{
		Accounts: keysOnly{testKeys: newTestKeys()}, Browsers: browsers,
		Issuers: []Issuer{{URL: issuer.URL + "/", ClientID: issuertest.ClientID, Prefix: "sso:", Health: health}},
	}, testMetrics(), testMetrics(), time.Now)
	_, _, err := browsers.Begin(httptest.NewRequest(http.MethodGet, "/ui/sso", nil), issuer.URL+"/", "", "")
	if !strings.Contains(fmt.Sprint(err), "are wrong") || !health.Misconfigured() || !strings.Contains(health.Fault(), `calls itself "`+issuer.URL+`"`) {
		t.Errorf("the page says %v, and the status %q", err, health.Fault())
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"iss": issuer.URL}).SignedString([]byte("any key"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = logins.LogIn(t.Context(), &Attempt{}, IssuerUser, token)
	if told, ok := errors.AsType[*refusal.Refusal](err); !ok || !strings.Contains(told.Message, "settings for the token's issuer are wrong") {
		t.Errorf("a pipeline is told: %v", err)
	}
}

// A client secret that stops working shows at the next login, and the fault ends with the first login that works.
func TestWrongClientSecretIsAFault(t *testing.T) {
	issuer, health, file := issuertest.Start(t), &IssuerHealth{}, secretFile(t, "outdated")
	i := newIssuer(Issuer{URL: issuer.URL, ClientID: issuertest.ClientID, ClientSecretFile: file, Prefix: "sso:", Health: health}, 0, zerolog.Nop(), time.Now)
	issuer.Callback = "http://registry.test/ui/callback"
	logIn := func() error {
		began := &BrowserLogin{Nonce: "nonce", Verifier: oauth2.GenerateVerifier(), Callback: issuer.Callback}
		known, err := i.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, query, _ := strings.Cut(i.oauth(known, began.Callback, "").AuthCodeURL("", oidc.Nonce(began.Nonce), oauth2.S256ChallengeOption(began.Verifier)), "?")
		browser := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		response, err := browser.PostForm(issuer.URL+"/authorize", url.Values{"query": {query}, "do": {"yes"}})
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		back, _ := response.Location()
		_, err = i.redeem(t.Context(), began, back.Query().Get("code"))
		return err
	}
	if err := logIn(); err == nil || !health.Misconfigured() || !strings.Contains(health.Fault(), "client-secret-file") {
		t.Errorf("with a wrong secret: %v, and the status says %q", err, health.Fault())
	}
	i.ClientSecretFile = secretFile(t, issuertest.ClientSecret)
	if err := logIn(); err != nil || health.Fault() != "" {
		t.Errorf("with the right secret: %v, and the status says %q", err, health.Fault())
	}
}

// A proxy may answer 404 while the issuer behind it restarts. The fault ends with the first discovery that works.
func TestMistakeEndsWithADiscovery(t *testing.T) {
	var back atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !back.Load() {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprintf(w, `{"issuer": "http://%s", "jwks_uri": "http://%[1]s/keys"}`, r.Host)
	}))
	defer server.Close()
	now, health := time.Now(), &IssuerHealth{}
	i := newIssuer(Issuer{URL: server.URL, Health: health}, 0, zerolog.Nop(), func() time.Time { return now })
	if _, err := i.connect(t.Context()); err == nil || !health.Misconfigured() {
		t.Errorf("with 404: %v, and the status says %q", err, health.Fault())
	}
	back.Store(true)
	now = now.Add(IssuerPause)
	if _, err := i.connect(t.Context()); err != nil || health.Fault() != "" {
		t.Errorf("afterwards: %v, and the status says %q", err, health.Fault())
	}
}

type panickingTransport struct{}

func (panickingTransport) RoundTrip(*http.Request) (*http.Response, error) { panic("an odd header") }

func TestPanicInADiscoveryFailsOnlyTheLogin(t *testing.T) {
	cfg := Issuer{URL: "https://issuer.invalid", Health: &IssuerHealth{}}
	i := newIssuer(cfg, 0, zerolog.Nop(), time.Now)
	i.client = &http.Client{Transport: panickingTransport{}}
	if _, err := i.connect(t.Context()); !errors.Is(err, ErrIssuerUnavailable) {
		t.Errorf("the login fails with %v", err)
	}
	if cfg.Health.last.Load() == nil {
		t.Error("the status does not hear of it")
	}
}
