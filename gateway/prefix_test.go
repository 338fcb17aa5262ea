package gateway

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// loopback is the network of the tests' clients.
var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

// TestBelowAPrefix follows URLs in responses behind a proxy that removes a path prefix.
func TestBelowAPrefix(t *testing.T) {
	s := startAuth(t, func(cfg *Config) { cfg.TrustedProxies = loopback })
	alice, below := user("alice"), withHeader("X-Forwarded-Prefix", "/registry")
	upload := s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", alice, below).Header.Get("Location")
	path, found := strings.CutPrefix(upload, "/registry/v2/")
	if !found {
		t.Fatalf("the upload is at %s", upload)
	}
	s.want(http.StatusAccepted, http.MethodPatch, "/v2/"+path, "blob", alice)
	digest := reference.DigestOf(reference.SHA256, []byte("blob"))
	if at := s.want(http.StatusCreated, http.MethodPut, "/v2/"+path+"?digest="+digest, "", alice, below).Header.Get("Location"); at != "/registry/v2/a/app/blobs/"+digest {
		t.Errorf("the blob is at %s", at)
	}
	s.push(alice, "a/app", "{}")
	for _, tag := range []string{"v1", "v2"} {
		if a := s.putManifest(alice, "a/app", tag); a.StatusCode != http.StatusCreated {
			t.Fatal(a.body)
		}
	}
	if link := s.want(http.StatusOK, http.MethodGet, "/v2/a/app/tags/list?n=1", "", alice, below).Header.Get("Link"); !strings.HasPrefix(link, "</registry/v2/a/app/tags/list?") {
		t.Errorf("the next page is at %s", link)
	}
}
