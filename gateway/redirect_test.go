package gateway

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/proto"
)

// oneHome is the home of every blob.
type oneHome redirect.Home

func (h oneHome) Home(string, []*proto.Extent) redirect.Home { return redirect.Home(h) }

func testKey(id uint32) *proto.SigningKey {
	return &proto.SigningKey{Id: id, Secret: bytes.Repeat([]byte{byte(id)}, 32)}
}

// redirecting is a gateway with one large and one small blob in "app".
type redirecting struct {
	metadata *testMetadata
	blobs    *memoryBlobs
	large    string
	small    string
}

var largeContent = bytes.Repeat([]byte("large"), 1<<20/4)

func newRedirecting(t *testing.T) *redirecting {
	t.Helper()
	r := &redirecting{metadata: newTestMetadata(t), blobs: newMemoryBlobs()}
	r.metadata.keys = []*proto.SigningKey{testKey(2), testKey(1)}
	handler := New(Config{}, r.metadata, r.blobs)
	push := func(content []byte) string {
		digest := reference.DigestOf(reference.SHA256, content)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/v2/app/blobs/uploads/?digest="+digest, bytes.NewReader(content)))
		if w.Code != http.StatusCreated {
			t.Fatalf("push: %d %s", w.Code, w.Body)
		}
		return digest
	}
	r.large, r.small = push(largeContent), push([]byte("small"))
	return r
}

func (r *redirecting) get(cfg Config, method, target string, header http.Header) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	request := httptest.NewRequest(method, target, nil)
	if header != nil {
		request.Header = header
	}
	New(cfg, r.metadata, r.blobs).ServeHTTP(w, request)
	return w
}

func TestRedirectDecisions(t *testing.T) {
	r := newRedirecting(t)
	const at = "http://registry.test:5000"
	proxied := Config{
		Homes:          oneHome{URL: "https://n1.registry.test"},
		TrustedProxies: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}, // where httptest's requests come from
	}
	onAddress := func(cfg Config) Config { cfg.Homes = oneHome{URL: "https://192.0.2.9:5001"}; return cfg }
	here, there := oneHome{Self: true, URL: "http://registry.test:5001"}, oneHome{URL: "http://registry.test:5001"}
	for _, c := range []struct {
		name   string
		cfg    Config
		method string // GET if empty
		base   string // at if empty
		path   string // the large blob if empty
		header http.Header
		why    redirect.Decision // empty if there is no decision
	}{
		{name: "same host, other port", cfg: Config{Homes: there}, why: redirect.DecidedRedirect},
		{name: "other name", cfg: Config{Homes: oneHome{URL: "http://n1.registry.test"}}, why: redirect.DecidedRedirect},
		{name: "same address", cfg: Config{Homes: oneHome{URL: "http://192.0.2.1:5001/"}}, base: "http://192.0.2.1:5000", why: redirect.DecidedRedirect},
		{name: "same IPv6 address", cfg: Config{Homes: oneHome{URL: "http://[::1]:5001"}}, base: "http://[::1]:5000", why: redirect.DecidedRedirect},
		{name: "other case and a final dot", cfg: Config{Homes: oneHome{URL: "http://localhost:5001"}}, base: "http://LOCALHOST.:5000", why: redirect.DecidedRedirect},
		{name: "a proxy says how the client came", cfg: proxied, header: http.Header{"X-Forwarded-For": {"1.1.1.1"}, "X-Forwarded-Proto": {"https"}}, why: redirect.DecidedRedirect},
		{
			name: "a proxy says by which address", cfg: onAddress(proxied), why: redirect.DecidedRedirect,
			header: http.Header{"Forwarded": {"for=1.1.1.1;proto=https;host=192.0.2.9"}},
		},
		{name: "always, small", cfg: Config{Homes: there, Redirect: redirect.RedirectAlways}, path: "small", why: redirect.DecidedRedirect},
		{name: "always, at hand", cfg: Config{Homes: oneHome{URL: there.URL, AtHand: true}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedRedirect},
		{name: "off", cfg: Config{Homes: there, Redirect: redirect.RedirectOff}, why: redirect.DecidedOff},
		{name: "nobody knows homes", why: redirect.DecidedOff},
		{name: "HEAD", cfg: Config{Homes: there}, method: http.MethodHead},
		{name: "a chunk", cfg: Config{Homes: there}, header: http.Header{"Range": {"bytes=0-"}}, why: redirect.DecidedRedirect},
		{name: "a small range", cfg: Config{Homes: there}, header: http.Header{"Range": {"bytes=0-1"}}, why: redirect.DecidedRange},
		{name: "declined by header", cfg: Config{Homes: there}, header: http.Header{redirect.DeclineHeader: {"1"}}, why: redirect.DecidedDeclined},
		{name: "declined by parameter", cfg: Config{Homes: there}, path: "large?redirect=0", why: redirect.DecidedDeclined},
		{name: "a web page", cfg: Config{Homes: there}, header: http.Header{"Origin": {"https://ui.example.net"}}, why: redirect.DecidedPage},
		{name: "Jib", cfg: Config{Homes: there}, header: http.Header{"User-Agent": {"jib 3.4 jib-maven-plugin"}}, why: redirect.DecidedAgent},
		{name: "ollama", cfg: Config{Homes: there}, header: http.Header{"User-Agent": {"ollama/0.12.0 (amd64 linux)"}}, why: redirect.DecidedAgent},
		{name: "small", cfg: Config{Homes: there}, path: "small", why: redirect.DecidedSmall},
		{name: "at hand", cfg: Config{Homes: oneHome{URL: there.URL, AtHand: true}}, why: redirect.DecidedAtHand},
		{name: "this is the home", cfg: Config{Homes: here, Redirect: redirect.RedirectAlways}, why: redirect.DecidedSelf},
		{name: "no other is well", cfg: Config{Homes: oneHome{}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedNoHome},
		{name: "https to http", cfg: Config{Homes: there, Redirect: redirect.RedirectAlways}, base: "https://registry.test", why: redirect.DecidedScheme},
		{name: "http to https", cfg: Config{Homes: oneHome{URL: "https://registry.test"}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedScheme},
		{name: "name to address", cfg: Config{Homes: oneHome{URL: "http://10.0.0.1:5000"}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedHost},
		{name: "address to address", cfg: Config{Homes: oneHome{URL: "http://127.0.0.2:5000"}, Redirect: redirect.RedirectAlways}, base: "http://127.0.0.1", why: redirect.DecidedHost},
		{name: "name to what some read as an address", cfg: Config{Homes: oneHome{URL: "http://127.1:5000"}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedHost},
		{name: "name to a number", cfg: Config{Homes: oneHome{URL: "http://0x7f000001:5000"}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedHost},
		{name: "name to below localhost", cfg: Config{Homes: oneHome{URL: "http://n1.localhost:5001"}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedHost},
		{
			name: "an unknown proxy may have taken TLS off", cfg: Config{Homes: there, Redirect: redirect.RedirectAlways}, why: redirect.DecidedProxy,
			header: http.Header{"X-Forwarded-Proto": {"https"}},
		},
		{name: "a proxy does not say how the client came", cfg: proxied, header: http.Header{"X-Forwarded-For": {"1.1.1.1"}}, why: redirect.DecidedProxy},
		{
			name: "a proxy does not say by which address", cfg: onAddress(proxied), base: "http://192.0.2.9:5000", why: redirect.DecidedHost,
			header: http.Header{"X-Forwarded-For": {"1.1.1.1"}, "X-Forwarded-Proto": {"https"}},
		},
		{name: "name to localhost", cfg: Config{Homes: oneHome{URL: "http://localhost:5001"}, Redirect: redirect.RedirectAlways}, why: redirect.DecidedHost},
		{name: "unknown blob", cfg: Config{Homes: there}, path: reference.DigestOf(reference.SHA256, []byte("x"))},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.method == "" {
				c.method = http.MethodGet
			}
			if c.base == "" {
				c.base = at
			}
			path := strings.NewReplacer("large", r.large, "small", r.small).Replace(c.path)
			if path == "" {
				path = r.large
			}
			registry := prometheus.NewRegistry()
			c.cfg.Metrics = registry
			w := r.get(c.cfg, c.method, c.base+"/v2/app/blobs/"+path, c.header)
			if (w.Code == http.StatusTemporaryRedirect) != (c.why == redirect.DecidedRedirect) {
				t.Errorf("status %d", w.Code)
			}
			expected := ""
			if c.why != "" {
				expected = fmt.Sprintf(`# HELP atoll_gateway_redirect_decisions_total GETs of blobs, by why they were redirected to another node or not.
# TYPE atoll_gateway_redirect_decisions_total counter
atoll_gateway_redirect_decisions_total{decision=%q} 1
`, c.why)
			}
			if err := testutil.GatherAndCompare(registry, strings.NewReader(expected), "atoll_gateway_redirect_decisions_total"); err != nil {
				t.Error(err)
			}
		})
	}
}

// The target serves the redirected request to whoever has the URL, without another redirect.
func TestRedirectIsFollowed(t *testing.T) {
	r := newRedirecting(t)
	w := r.get(Config{Homes: oneHome{URL: "http://n1.test"}}, http.MethodGet, "http://registry.test/v2/app/blobs/"+r.large, nil)
	location := w.Header().Get("Location")
	for name, want := range map[string]string{
		"Docker-Content-Digest": r.large, "Cache-Control": "no-store", "Content-Length": "0", "Etag": "", "Content-Type": "",
	} {
		if got := w.Header().Get(name); got != want {
			t.Errorf("%s is %q, not %q", name, got, want)
		}
	}
	target := Config{Homes: oneHome{URL: "http://n2.test"}, Redirect: redirect.RedirectAlways}
	junk := http.Header{"Authorization": {"Bearer rubbish"}}
	if w := r.get(target, http.MethodGet, location, junk); w.Code != http.StatusOK || !bytes.Equal(w.Body.Bytes(), largeContent) {
		t.Errorf("GET: %d, %d bytes", w.Code, w.Body.Len())
	}
	if w := r.get(target, http.MethodHead, location, junk); w.Code != http.StatusOK || w.Header().Get("Docker-Content-Digest") != r.large {
		t.Errorf("HEAD: %d %v", w.Code, w.Header())
	}
	if w := r.get(target, http.MethodGet, location, http.Header{"Range": {"bytes=5-9"}}); w.Code != http.StatusPartialContent || w.Body.String() != "large" {
		t.Errorf("range: %d %q", w.Code, w.Body)
	}
}

func TestSignatures(t *testing.T) {
	r := newRedirecting(t)
	start := time.Unix(1_700_000_000, 0)
	r.metadata.newKeys = []*proto.SigningKey{testKey(3), testKey(2), testKey(1)}
	valid := func() url.Values {
		query, err := url.ParseQuery(redirect.SignBlob(testKey(1), "app", r.large, start.Add(time.Minute)))
		if err != nil {
			t.Fatal(err)
		}
		return query
	}
	for _, c := range []struct {
		name   string
		query  url.Values
		change func(url.Values)
		path   string // of the large blob in "app" if empty
		after  time.Duration
		status int // 403 if 0
	}{
		{name: "valid", status: http.StatusOK},
		{name: "valid with what balancers add", change: func(q url.Values) { q.Set("ns", "docker.io") }, status: http.StatusOK},
		{name: "the last second", after: time.Minute - time.Second, status: http.StatusOK},
		{name: "expired", after: time.Minute},
		{name: "signed with a key that this node has not seen yet", query: mustParse(t, redirect.SignBlob(testKey(3), "app", r.large, start.Add(time.Minute))), status: http.StatusOK},
		{name: "signed with a key that nobody has", query: mustParse(t, redirect.SignBlob(testKey(9), "app", r.large, start.Add(time.Minute)))},
		{name: "other blob", path: "/v2/app/blobs/" + r.small},
		{name: "other repository", path: "/v2/copy/blobs/" + r.large},
		{name: "other expiry", change: func(q url.Values) { q.Set(redirect.ParamExpires, fmt.Sprint(start.Add(time.Hour).Unix())) }},
		{name: "other key", change: func(q url.Values) { q.Set(redirect.ParamKey, "2") }},
		{name: "no key", change: func(q url.Values) { q.Del(redirect.ParamKey) }},
		{name: "no expiry", change: func(q url.Values) { q.Del(redirect.ParamExpires) }},
		{name: "empty", change: func(q url.Values) { q.Set(redirect.ParamSignature, "") }},
		{name: "cut short", change: func(q url.Values) { q.Set(redirect.ParamSignature, q.Get(redirect.ParamSignature)[:32]) }},
		{name: "not hexadecimal", change: func(q url.Values) { q.Set(redirect.ParamSignature, "xyz") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			query := c.query
			if query == nil {
				query = valid()
			}
			if c.change != nil {
				c.change(query)
			}
			if c.path == "" {
				c.path = "/v2/app/blobs/" + r.large
			}
			if c.status == 0 {
				c.status = http.StatusForbidden
			}
			handler := New(Config{}, r.metadata, r.blobs)
			handler.(*gateway).now = func() time.Time { return start.Add(c.after) }
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, c.path+"?"+query.Encode(), nil))
			if w.Code != c.status {
				t.Errorf("status %d, not %d: %.200s", w.Code, c.status, w.Body)
			}
			if c.status == http.StatusForbidden && !strings.Contains(w.Body.String(), errcode.Denied) {
				t.Errorf("body is %s", w.Body)
			}
		})
	}
}

// A key that was ended on another node is not valid here either.
func TestSignaturesEndWithTheirKey(t *testing.T) {
	r := newRedirecting(t)
	target := "/v2/app/blobs/" + r.large + "?" + redirect.SignBlob(testKey(2), "app", r.large, time.Now().Add(time.Minute))
	if w := r.get(Config{}, http.MethodGet, target, nil); w.Code != http.StatusOK {
		t.Fatalf("before: %d", w.Code)
	}
	r.metadata.newKeys = []*proto.SigningKey{testKey(5), testKey(4), testKey(3)}
	if w := r.get(Config{}, http.MethodGet, target, nil); w.Code != http.StatusForbidden {
		t.Errorf("after the keys were changed: %d", w.Code)
	}
}

// Every bit of a signed URL counts.
func TestSignatureBits(t *testing.T) {
	r := newRedirecting(t)
	handler := New(Config{}, r.metadata, r.blobs)
	query := redirect.SignBlob(testKey(1), "app", r.large, time.Now().Add(time.Hour))
	status := func(query string) int {
		request := httptest.NewRequest(http.MethodHead, "/", nil)
		request.URL = &url.URL{Path: "/v2/app/blobs/" + r.large, RawQuery: query}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, request)
		return w.Code
	}
	if got := status(query); got != http.StatusOK {
		t.Fatalf("signed: %d", got)
	}
	for name, values := range mustParse(t, query) {
		for i := range values[0] {
			for bit := range 8 {
				changed, value := mustParse(t, query), []byte(values[0])
				value[i] ^= 1 << bit
				if changed.Set(name, string(value)); strings.EqualFold(string(value), values[0]) {
					continue // hexadecimal digits have two cases
				}
				if got := status(changed.Encode()); got != http.StatusForbidden {
					t.Errorf("%s=%q instead of %q: %d", name, value, values[0], got)
				}
			}
		}
	}
}

func mustParse(t *testing.T, query string) url.Values {
	t.Helper()
	values, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// FuzzSignature: no query allows what was not signed.
func FuzzSignature(f *testing.F) {
	metadata := newTestMetadata(f)
	metadata.keys = []*proto.SigningKey{testKey(1)}
	handler := New(Config{}, metadata, newMemoryBlobs())
	digest := reference.DigestOf(reference.SHA256, largeContent)
	expires := time.Now().Add(24 * time.Hour)
	f.Add(redirect.SignBlob(testKey(1), "app", digest, expires))
	f.Add(redirect.SignBlob(testKey(2), "app", digest, expires))
	f.Add(redirect.ParamSignature + "=&" + redirect.ParamKey + "=1&" + redirect.ParamExpires + "=-9223372036854775808")
	f.Fuzz(func(t *testing.T, query string) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.URL = &url.URL{Path: "/v2/other/blobs/" + digest, RawQuery: query}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if values, _ := url.ParseQuery(query); redirect.IsSigned(values) && w.Code != http.StatusForbidden {
			t.Errorf("status %d", w.Code)
		}
	})
}

// crowdedHome has every blob, and one neighbour with seven clients.
type crowdedHome struct{ oneHome }

func (crowdedHome) Neighbours() []string { return []string{"http://n2.test"} }

func (crowdedHome) Offer(_ context.Context, _ string, offer redirect.Offer) bool {
	return offer.Suits(7 * offer.Bytes)
}

// stalledClient takes no bytes until it is let go.
type stalledClient struct {
	*httptest.ResponseRecorder
	stalled chan<- struct{}
	letGo   <-chan struct{}
}

func (c stalledClient) Write([]byte) (int, error) {
	c.stalled <- struct{}{}
	<-c.letGo
	return 0, io.ErrClosedPipe
}

func TestRunningPullsMakeACrowd(t *testing.T) {
	needtest.Long(t, "waits on the real clock")
	backlog := &redirect.Backlog{}
	r, content := newRedirecting(t), make([]byte, 16<<20)
	digest := reference.DigestOf(reference.SHA256, content)
	handler := New(Config{Homes: crowdedHome{oneHome{Self: true, Keeps: true}}, Backlog: backlog}, r.metadata, r.blobs)
	handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v2/app/blobs/uploads/?digest="+digest, bytes.NewReader(content)))
	pull := func(w http.ResponseWriter) {
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://n1.test/v2/app/blobs/"+digest, nil))
	}
	stalled, letGo := make(chan struct{}), make(chan struct{})
	var crowd sync.WaitGroup
	for range 8 {
		crowd.Go(func() {
			defer func() { _ = recover() }() // The gateway cuts the connection.
			pull(stalledClient{httptest.NewRecorder(), stalled, letGo})
		})
		<-stalled
	}
	during, after := httptest.NewRecorder(), httptest.NewRecorder()
	pull(during)
	close(letGo)
	crowd.Wait()
	pull(after)
	if to := during.Header().Get("Location"); !strings.HasPrefix(to, "http://n2.test/") || after.Code != http.StatusOK {
		t.Errorf("the ninth client goes to %q, and one after the crowd gets %d", to, after.Code)
	}
}

// Only ollama gets a Location with a blob, and nobody gets a new URL for an old one.
func TestLocationForOllama(t *testing.T) {
	r, ollama := newRedirecting(t), http.Header{"User-Agent": {"ollama/0.12.0 (amd64 linux) Go/go1.24.0"}}
	w := r.get(Config{}, http.MethodGet, "/v2/app/blobs/"+r.small, ollama)
	location := w.Header().Get("Location")
	if w.Code != http.StatusOK || w.Body.String() != "small" || !strings.Contains(w.Header().Get("Cache-Control"), "no-store") ||
		!strings.Contains(location, redirect.ParamSignature) {
		t.Fatalf("%d %v %s", w.Code, w.Header(), w.Body)
	}
	if w := r.get(Config{}, http.MethodGet, location, http.Header{"Range": {"bytes=1-3"}}); w.Body.String() != "mal" {
		t.Errorf("a range from %s: %d %s", location, w.Code, w.Body)
	}
	for name, w := range map[string]*httptest.ResponseRecorder{
		"docker":     r.get(Config{}, http.MethodGet, "/v2/app/blobs/"+r.small, http.Header{"User-Agent": {"docker/28.0.0"}}),
		"HEAD":       r.get(Config{}, http.MethodHead, "/v2/app/blobs/"+r.small, ollama),
		"signed URL": r.get(Config{}, http.MethodGet, location, ollama),
	} {
		if w.Code != http.StatusOK || w.Header().Get("Location") != "" {
			t.Errorf("%s: %d %v", name, w.Code, w.Header())
		}
	}
}

func (oneHome) Neighbours() []string { return nil }

func (oneHome) Offer(context.Context, string, redirect.Offer) bool { return true }
