package outbound

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func newClient(t *testing.T, cfg Config) *Client {
	t.Helper()
	client, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// statusOf returns 0 for a request that fails.
func statusOf(t *testing.T, c *Client, method, path string) int {
	r, err := http.NewRequestWithContext(t.Context(), method, c.URL()+path, nil)
	if err != nil {
		t.Error(err)
		return 0
	}
	response, err := c.Do(r)
	if err != nil {
		return Status(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// tokenRegistry takes only the last token of its service, which is on another host name. It answers earlier ones with a status.
type tokenRegistry struct {
	url    string
	issued atomic.Int64
	scopes atomic.Value
}

func startTokenRegistry(t *testing.T, life string, ended int) *tokenRegistry {
	r := &tokenRegistry{}
	service := serve(t, func(w http.ResponseWriter, q *http.Request) {
		r.scopes.Store(strings.Join(q.URL.Query()["scope"], " "))
		fmt.Fprintf(w, `{"token":"%d","expires_in":%s}`, r.issued.Add(1), life)
	})
	r.url = serve(t, func(w http.ResponseWriter, q *http.Request) {
		switch q.Header.Get("Authorization") {
		case fmt.Sprint("Bearer ", r.issued.Load()):
		case "":
			w.Header().Set("Www-Authenticate", `Bearer realm="`+strings.Replace(service, "127.0.0.1", "localhost", 1)+`",scope="repository:app:pull"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			w.WriteHeader(ended)
		}
	})
	return r
}

func TestTokensEnd(t *testing.T) {
	for _, test := range []struct {
		life  string
		ended int
	}{{"300", http.StatusBadRequest}, {`"300"`, http.StatusForbidden}, {"1e-9", http.StatusInternalServerError}} {
		r := startTokenRegistry(t, test.life, test.ended)
		client := newClient(t, Config{URL: r.url})
		for range 2 {
			if status := statusOf(t, client, http.MethodGet, "/v2/app/manifests/v1"); status != http.StatusOK {
				t.Errorf("%+v: %d", test, status)
			}
			r.issued.Add(1)
		}
	}
}

func TestRequestsShareAToken(t *testing.T) {
	for role, want := range map[Role]string{Source: "repository:app:pull", Target: "repository:app:pull,push"} {
		r := startTokenRegistry(t, "300", http.StatusBadRequest)
		client := newClient(t, Config{URL: r.url, Role: role})
		var requests sync.WaitGroup
		for range 20 {
			requests.Go(func() { statusOf(t, client, http.MethodHead, "/v2/app/manifests/v1") })
		}
		if requests.Wait(); r.issued.Load() != 1 || r.scopes.Load() != want {
			t.Errorf("%d tokens for %q, want one for %q", r.issued.Load(), r.scopes.Load(), want)
		}
	}
}

func TestThePasswordStaysWithTheRegistry(t *testing.T) {
	var asked atomic.Int64
	other := serve(t, func(w http.ResponseWriter, q *http.Request) {
		if asked.Add(1); q.Header.Get("Authorization") != "" {
			t.Errorf("another port has got %s", q.Header.Get("Authorization"))
		}
		w.Header().Set("Www-Authenticate", `Bearer realm="http://`+q.Host+`/token"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
	client := newClient(t, Config{User: "ann", Password: "s3cret", URL: serve(t, func(w http.ResponseWriter, q *http.Request) {
		if _, password, _ := q.BasicAuth(); password == "s3cret" {
			http.Redirect(w, q, other, http.StatusTemporaryRedirect)
			return
		}
		w.Header().Set("Www-Authenticate", "Basic")
		w.WriteHeader(http.StatusUnauthorized)
	})})
	for range 2 {
		statusOf(t, client, http.MethodGet, "/v2/app/blobs/x")
	}
	if asked.Load() != 2 || !client.SendsPassword() {
		t.Errorf("the other port was asked %d times", asked.Load())
	}
}

func TestChallenges(t *testing.T) {
	for header, want := range map[string]challenge{
		`Bearer realm="https://a/t",service="s",scope="repository:a:pull,push"`: {"bearer", "https://a/t", "s", "repository:a:pull,push"},
		`Basic realm="x, Bearer y", bearer Realm = https://a/t , service="\"s"`: {"bearer", "https://a/t", `"s`, ""},
		`Negotiate, BASIC realm="x"`: {"basic", "x", "", ""},
		`Bearer realm="unfinished`:   {"bearer", `"unfinished`, "", ""},
		`Bearerish realm="x"`:        {},
		``:                           {},
	} {
		response := &http.Response{StatusCode: http.StatusUnauthorized, Header: http.Header{"Www-Authenticate": {header}}}
		if got := challengeOf(response); got != want {
			t.Errorf("%s: %+v, want %+v", header, got, want)
		}
	}
}

// These addresses are only compared.
func TestWhichTokenServicesAreAsked(t *testing.T) {
	addresses := func(text string) (all []netip.Addr) {
		for address := range strings.FieldsSeq(text) {
			all = append(all, netip.MustParseAddr(address))
		}
		return all
	}
	for _, test := range []struct {
		registry, service string
		asked             bool
	}{
		{"10.0.0.1", "192.168.0.2 fd12::1", true}, {"10.0.0.1", "192.0.2.1", true}, {"192.0.2.1", "", true}, {"127.0.0.1", "::1", true},
		{"192.0.2.1", "10.0.0.2", false}, {"192.0.2.1", "::ffff:100.64.0.1", false}, {"10.0.0.1 192.0.2.1", "10.0.0.2", false}, {"", "10.0.0.2", false},
		{"10.0.0.1", "127.0.0.1", false}, {"10.0.0.1", "fe80::1", false}, {"127.0.0.1", "0.0.0.0", false},
	} {
		if err := checkReach("tokens", addresses(test.service), addresses(test.registry)); (err == nil) != test.asked {
			t.Errorf("%+v: %v", test, err)
		}
	}
	if checkTokenService(t.Context(), dial.Network{}, &url.URL{Scheme: "http", Host: "localhost"}, &url.URL{Scheme: "https", Host: "localhost"}) == nil {
		t.Error("the password for a registry with TLS would be sent without")
	}
}

func TestARefusedPasswordIsNotSentForEachImage(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{Profile: "GHCR", User: "ann", Password: "new"})
	r.Image("app", "v1")
	password := "old"
	client := newClient(t, Config{URL: r.URL, Role: Upstream, User: "ann", ReadPassword: func() (string, error) { return password, nil }})
	for _, name := range []string{"a", "b", "c", "app"} {
		if _, err := client.Repository(name).Resolve(t.Context(), "v1"); Status(err) != http.StatusUnauthorized {
			t.Errorf("%s: %v", name, err)
		}
	}
	if n := r.Count("/token"); n != 2 {
		t.Errorf("%d logins have failed", n)
	}
	password = "new"
	if _, err := client.Repository("app").Resolve(t.Context(), "v1"); err != nil {
		t.Errorf("with the new password: %v", err)
	}
}

func TestARefusedRepositoryStopsNoOther(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{Profile: "GHCR", User: "ann", Password: "s3cret"})
	r.Image("app", "v1")
	r.On("/token", func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		if q.FormValue("scope") == "repository:private:pull" {
			w.WriteHeader(http.StatusUnauthorized)
		} else {
			next(w, q)
		}
	})
	client := newClient(t, Config{URL: r.URL, Role: Upstream, User: "ann", Password: "s3cret"})
	_, private := client.Repository("private").Resolve(t.Context(), "v1")
	if _, err := client.Repository("app").Resolve(t.Context(), "v1"); err != nil || Status(private) != http.StatusUnauthorized {
		t.Errorf("the private repository: %v; the other: %v", private, err)
	}
}

func TestAFixedTokenServiceIgnoresTheChallengesScope(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"token":"for%s"}`, r.URL.Query()["scope"])
	}))
	defer service.Close()
	greedy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("Got", r.Header.Get("Authorization")); r.Header.Get("Authorization") == "" {
			w.Header().Set("Www-Authenticate", `Bearer realm="http://`+r.Host+`",scope="repository:other:push"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer greedy.Close()
	client, err := New(Config{URL: greedy.URL, User: "ann", Password: "s3cret", TokenService: service.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, greedy.URL+"/v2/app/manifests/v1", nil)
	answer, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if got := answer.Header.Get("Got"); !strings.HasPrefix(got, "Bearer for") || strings.Contains(got, "other") {
		t.Errorf("the registry gets %q", got)
	}
}
