package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func TestErrorsNameTheProxy(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	r.Close()
	refusing := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusProxyAuthRequired) })
	for _, c := range []struct{ proxy, registry, want string }{
		{refusing, "https://registry.test", "refuses a connection to registry.test:443 with 407"},
		{refusing, "http://registry.test", "or registry.test behind it: 407"},
		{r.URL, "https://registry.test", "refused"},
	} {
		proxy, _ := url.Parse(c.proxy)
		client := newClient(t, Config{URL: c.registry, Role: Upstream})
		client.transport.next.Proxy = http.ProxyURL(proxy)
		if said := Explain(client.Registry().Ping(t.Context())); !strings.HasPrefix(said, "the proxy "+proxy.Host) || !strings.Contains(said, c.want) {
			t.Errorf("%s through %s: %s", c.registry, c.proxy, said)
		}
	}
}

// hostsFile resolves the names that it has.
type hostsFile map[string][]netip.Addr

func (h hostsFile) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if h[host] == nil {
		return nil, errors.New("no such host")
	}
	return h[host], nil
}

func TestGuardJudgesNamesBehindAProxy(t *testing.T) {
	var passedOn atomic.Int32
	proxy, _ := url.Parse(serve(t, func(http.ResponseWriter, *http.Request) { passedOn.Add(1) }))
	own := netip.MustParseAddrPort(strings.TrimPrefix(serve(t, http.NotFound), "http://"))
	names := hostsFile{"own.test": {own.Addr().Next(), own.Addr()}, "other.test": {own.Addr().Next()}}
	guard := &Guard{Own: []netip.AddrPort{own}, Network: dial.Network{Resolver: names}}
	for host, want := range map[string]error{"own.test": ErrForbidden, "other.test": nil, "only-for-the-proxy.test": nil} {
		address := fmt.Sprintf("http://%s:%d", host, own.Port())
		client, err := NewHTTPClient(Config{URL: address, Guard: guard})
		if err != nil {
			t.Fatal(err)
		}
		client.Transport.(*transport).next.Proxy = http.ProxyURL(proxy)
		response, err := client.Get(address)
		if err == nil {
			response.Body.Close()
		}
		if asked := passedOn.Swap(0) > 0; !errors.Is(err, want) || asked != (want == nil) {
			t.Errorf("%s: the proxy was asked: %v, and the error is %v", host, asked, err)
		}
		client.CloseIdleConnections()
	}
}

func TestErrorsNameTheStorage(t *testing.T) {
	r, storage := registrytest.New(t, registrytest.Options{}), registrytest.New(t, registrytest.Options{})
	blob := storage.Blob("app", "text/plain", []byte("content")).Digest.String()
	r.On("/blobs/", registrytest.Status(http.StatusTemporaryRedirect, "Location", storage.URL+"/v2/app/blobs/"+blob+"?signature=secret"))
	for _, c := range []struct {
		fault  registrytest.Fault
		status int
	}{
		{registrytest.Status(http.StatusForbidden), 0}, // It would pass for a wrong login.
		{registrytest.Status(http.StatusNotFound), http.StatusNotFound},
		{registrytest.Status(http.StatusServiceUnavailable), http.StatusServiceUnavailable},
		{registrytest.Cut(0), 0},
	} {
		mend := storage.On("", c.fault)
		_, body, err := newClient(t, Config{URL: r.URL, Role: Source}).Repository("app").Blobs().FetchReference(t.Context(), blob)
		if err == nil {
			_, err = io.Copy(io.Discard, body)
			body.Close()
		}
		if said := Explain(err); Status(err) != c.status || !strings.HasPrefix(said, strings.TrimPrefix(storage.URL, "http://")) || strings.Contains(said, "secret") {
			t.Errorf("status %d, want %d: %s", Status(err), c.status, said)
		}
		mend()
	}
}

// A registry may redirect every request to another one, which may lack the referrers API.
func TestReferrersFallBackBehindARedirect(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusMethodNotAllowed} {
		behind := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/referrers/") {
				w.WriteHeader(status)
				return
			}
			http.NotFound(w, r) // No tag lists referrers either.
		})
		front := serve(t, func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, behind+r.URL.Path, http.StatusTemporaryRedirect)
		})
		for _, role := range []Role{Upstream, Source} {
			at := newClient(t, Config{URL: front, Role: role}).Repository("app")
			if err := at.Referrers(t.Context(), v1.DescriptorEmptyJSON, "", func([]v1.Descriptor) error { return nil }); err != nil {
				t.Errorf("%d, in role %d: %v", status, role, err)
			}
		}
	}
}
