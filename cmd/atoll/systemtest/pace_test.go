package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// pullOnce pulls an image as a client that repeats no request.
func pullOnce(t *testing.T, host, repository, tag string) {
	t.Helper()
	get := func(path string) []byte {
		response, body := request(t, http.MethodGet, "http://"+host+"/v2/"+repository+path, nil)
		if response.StatusCode != http.StatusOK {
			t.Fatalf("%s of %s: %s: %s", path, repository, response.Status, body)
		}
		return body
	}
	var manifest v1.Manifest
	must(t, json.Unmarshal(get("/manifests/"+tag), &manifest))
	for _, blob := range append(manifest.Layers, manifest.Config) {
		get("/blobs/" + blob.Digest.String())
	}
}

func TestWatchLeavesTheRateToClients(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "docker-registry")
	const watched, pulled = 12, 6
	hub, err := url.Parse(startReference(t))
	must(t, err)
	for i := range watched + pulled {
		cranePush(t, hub.Host, fmt.Sprint("app:v", i), makeImage(t, 1000+i))
	}
	allowed, forward := rate.NewLimiter(rate.Inf, 1), httputil.NewSingleHostReverseProxy(hub)
	var passed, refused atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !allowed.Allow() {
			refused.Add(1)
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		passed.Add(1)
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	c := startDev(t, t.TempDir(), "--nodes=3")
	s := &hijackScene{t: t, hub: hub.Host, data: c.dir}
	s.atoll("upstream add hub " + proxy.URL)
	for i := range watched {
		pullOnce(t, c.host(""), "hub/app", fmt.Sprint("v", i))
	}
	allowed.SetLimit(1)
	s.atoll("upstream change hub --min-age 10s --min-age-mode report") // The age brings a round each second.

	var slowest time.Duration
	for i := watched; i < watched+pulled; i++ {
		before := passed.Load()
		proctest.Eventually(t, 2*time.Minute, "the watch takes a turn", func() bool { return passed.Load() > before })
		began := time.Now()
		pullOnce(t, c.host(""), "hub/app", fmt.Sprint("v", i))
		slowest = max(slowest, time.Since(began))
	}
	t.Logf("%d pulls were served, the slowest in %s, while the upstream refused %d requests", pulled, slowest, refused.Load())
}
