package gateway

import (
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// TestHeadKeeps: HEAD keeps a blob, since a client that is told it exists does not push it. GET does not.
func TestHeadKeeps(t *testing.T) {
	r := newRegistry(t, Config{})
	digest := r.push("a", "hello")
	const index = `{"schemaVersion":2,"manifests":[]}`
	manifest := reference.DigestOf(reference.SHA256, []byte(index))
	r.want(http.StatusCreated, http.MethodPut, "/v2/a/manifests/latest", strings.NewReader(index), "Content-Type", manifests.OCIIndexType)
	for _, test := range []struct {
		line, called string
	}{
		{"HEAD /v2/a/blobs/" + digest, "RetainBlob"},
		{"GET /v2/a/blobs/" + digest, "Blob"},
		{"POST /v2/a/blobs/uploads/?mount=" + digest, "RetainBlob"},
		{"HEAD /v2/a/manifests/" + manifest, "RetainManifest"},
		{"GET /v2/a/manifests/" + manifest, "Manifest"},
		{"HEAD /v2/a/manifests/latest", "ManifestByTag"},
	} {
		method, path, _ := strings.Cut(test.line, " ")
		before := map[string]int{}
		methods := []string{"RetainBlob", "Blob", "RetainManifest", "Manifest", "ManifestByTag"}
		for _, name := range methods {
			before[name] = r.metadata.count(name)
		}
		if response := r.do(method, path, nil); response.StatusCode > 299 {
			t.Fatalf("%s: %d", test.line, response.StatusCode)
		}
		for _, name := range methods {
			want := 0
			if name == test.called {
				want = 1
			}
			if got := r.metadata.count(name) - before[name]; got != want {
				t.Errorf("%s: %s was called %d times", test.line, name, got)
			}
		}
	}
}
