package gateway

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// TestUploadsAreNotRated: with an empty bucket only those requests pass that cannot be repeated without loss, and
// health checks.
func TestUploadsAreNotRated(t *testing.T) {
	registerer := prometheus.NewRegistry()
	r := newRegistry(t, Config{RequestsPerSecond: 1, RequestBurst: 2, Metrics: registerer})
	stopped := time.Now() // Nobody gets a new token.
	r.gateway.now = func() time.Time { return stopped }
	digest := r.push("a", "hello")
	r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil)
	r.want(http.StatusOK, http.MethodHead, "/v2/a/blobs/"+digest, nil)
	for _, line := range []string{
		"GET /v2/a/blobs/" + digest, "HEAD /v2/a/blobs/" + digest, "DELETE /v2/a/blobs/" + digest, "GET /v2/a/tags/list",
		"GET /v2/_catalog", "GET /v2/a/manifests/latest", "POST /v2/a/blobs/uploads/",
		"POST /v2/b/blobs/uploads/?from=a&mount=" + digest, "GET /v2/a/referrers/" + digest, "DELETE /v2/a/manifests/latest",
	} {
		method, path, _ := strings.Cut(line, " ")
		refused := r.want(http.StatusTooManyRequests, method, path, nil)
		if got := refused.Header.Get("Retry-After"); got != "1" {
			t.Errorf("%s: Retry-After %q", line, got)
		}
		if content, _ := io.ReadAll(refused.Body); method != http.MethodHead && !strings.Contains(string(content), `"TOOMANYREQUESTS"`) {
			t.Errorf("%s: got %s", line, content)
		}
	}
	for range 10 {
		r.want(http.StatusOK, http.MethodGet, "/v2/", nil)
		r.want(http.StatusNoContent, http.MethodGet, "/v2/a/blobs/uploads/upload-1", nil)
	}
	content := "hello world"
	r.want(http.StatusAccepted, http.MethodPatch, "/v2/a/blobs/uploads/upload-1", strings.NewReader(content))
	r.want(http.StatusCreated, http.MethodPut, "/v2/a/blobs/uploads/upload-1?digest="+reference.DigestOf(reference.SHA256, []byte(content)), nil)
	const index = `{"schemaVersion":2,"manifests":[]}`
	for i := range 10 {
		r.want(http.StatusCreated, http.MethodPut, fmt.Sprintf("/v2/a/manifests/tag-%d", i), strings.NewReader(index), "Content-Type", manifests.OCIIndexType)
		r.push("a", fmt.Sprint(i))
	}
	if got := metricValue(t, registerer, "atoll_gateway_limit_refused_total", "requests"); got != 10 {
		t.Errorf("%v refusals counted", got)
	}
}
