package gateway

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// TestClientLimitRefuses: a client's excess requests wait in vain.
func TestClientLimitRefuses(t *testing.T) {
	g := New(Config{RequestsPerClient: 1, LimitWait: time.Millisecond}, newTestMetadata(t), newMemoryBlobs()).(*gateway)
	leave, err := g.clients.Enter(t.Context(), netip.MustParseAddr("192.0.2.1"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		method, path, body string
		want               int
	}{
		{http.MethodGet, "/v2/a/tags/list", "", http.StatusTooManyRequests},
		{http.MethodPut, "/v2/a/manifests/v1", "{}", http.StatusServiceUnavailable},
		{http.MethodDelete, "/v2/a/blobs/uploads/upload-1", "", http.StatusServiceUnavailable},
		{http.MethodGet, "/v2/", "", http.StatusOK},
	} {
		r := httptest.NewRequest(c.method, c.path, strings.NewReader(c.body))
		if c.body == "" {
			r = httptest.NewRequest(c.method, c.path, nil)
		}
		r.RemoteAddr = "192.0.2.1:1"
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		if w.Code != c.want || (c.want != http.StatusOK) != (w.Header().Get("Retry-After") != "") {
			t.Errorf("%s %s: %d %s", c.method, c.path, w.Code, w.Body)
		}
	}
	leave()
	r := httptest.NewRequest(http.MethodGet, "/v2/a/tags/list", nil)
	r.RemoteAddr = "192.0.2.1:1"
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	if w.Code != http.StatusNotFound {
		t.Errorf("when the other one is over: %d", w.Code)
	}
}
