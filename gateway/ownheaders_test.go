package gateway

import (
	"net/http"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/headers"
)

// TestOwnHeaders: they are in every response, errors included, and replace the registry's own.
func TestOwnHeaders(t *testing.T) {
	own, err := headers.ParseOwn([]string{"strict-transport-security: max-age=31536000; includeSubDomains", "X-Frame-Options:DENY", "Vary: Accept", "Server: ours", "X-Two: a, b", "X-Two: c", "X-Empty:"})
	if err != nil {
		t.Fatal(err)
	}
	s := startAuth(t, func(cfg *Config) { cfg.Headers, cfg.Server, cfg.CORSOrigins = own, "atoll/v1", []string{"*"} })
	for range 2 {
		for path, status := range map[string]int{"/": http.StatusOK, "/v2/": http.StatusUnauthorized, "/none": http.StatusNotFound, "/token": http.StatusOK} {
			header := s.want(status, http.MethodGet, path, "").Header
			for name, want := range map[string][]string{
				"Strict-Transport-Security": {"max-age=31536000; includeSubDomains"}, "X-Frame-Options": {"DENY"},
				"Vary": {"Accept", "Origin"}, "Server": {"ours"}, "X-Two": {"a, b", "c"}, "X-Empty": {""},
			} {
				if got := header.Values(name); !slices.Equal(got, want) {
					t.Errorf("%s: %s is %q, not %q", path, name, got, want)
				}
			}
		}
	}
}
