package gateway

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// TestRequiredIndexChildren: with the option, an index must follow what it lists, at every level. Children that are no
// manifests are blobs in any case.
func TestRequiredIndexChildren(t *testing.T) {
	r := newRegistry(t, Config{RequireIndexChildren: true})
	put := func(status int, content string) (digest, reply string) {
		t.Helper()
		response := r.want(status, http.MethodPut, "/v2/a/manifests/latest", strings.NewReader(content), "Content-Type", manifests.OCIIndexType)
		text, err := io.ReadAll(response.Body)
		if err != nil {
			t.Fatal(err)
		}
		return reference.DigestOf(reference.SHA256, []byte(content)), string(text)
	}
	list := func(descriptors ...string) string {
		return `{"schemaVersion":2,"manifests":[` + strings.Join(descriptors, ",") + `]}`
	}
	child := reference.DigestOf(reference.SHA256, []byte(list()))
	index := list(descriptorJSON(manifests.OCIIndexType, child), descriptorJSON(manifests.OCIManifestType, digestA))
	_, reply := put(http.StatusNotFound, index)
	if strings.Count(reply, errcode.ManifestBlobUnknown) != 2 || !strings.Contains(reply, child) || !strings.Contains(reply, digestA) {
		t.Errorf("got %s", reply)
	}
	put(http.StatusCreated, list())
	_, reply = put(http.StatusNotFound, index)
	if strings.Contains(reply, child) || !strings.Contains(reply, digestA) {
		t.Errorf("got %s", reply)
	}
	inner, _ := put(http.StatusCreated, list(descriptorJSON(manifests.DockerListType, child)))
	put(http.StatusCreated, list(descriptorJSON(manifests.OCIIndexType, inner), descriptorJSON(manifests.OCIIndexType, child)))

	blob := r.push("a", "a cache entry")
	put(http.StatusCreated, list(descriptorJSON("application/vnd.buildkit.cacheconfig.v0", blob)))
	put(http.StatusNotFound, list(descriptorJSON(manifests.OCIManifestType, blob)))
	put(http.StatusNotFound, list(descriptorJSON("application/vnd.buildkit.cacheconfig.v0", child)))
	// The subject may still be missing.
	put(http.StatusCreated, indexJSON(`,"subject":`+descriptorJSON("x", digestA)))
}

// TestTagsAtOnce: the most tags move in one step and are all reported; one more moves none.
func TestTagsAtOnce(t *testing.T) {
	r := newRegistry(t, Config{})
	content := indexJSON("")
	path := "/v2/a/manifests/" + reference.DigestOf(reference.SHA256, []byte(content))
	var tags []string
	for i := range maxTagsAtOnce {
		tags = append(tags, fmt.Sprintf("tag-%02d", i))
	}
	query := url.Values{"tag": append(slices.Clone(tags), "one-more")}
	r.want(http.StatusRequestURITooLong, http.MethodPut, path+"?"+query.Encode(), strings.NewReader(content), "Content-Type", manifests.OCIIndexType)
	r.want(http.StatusNotFound, http.MethodGet, "/v2/a/tags/list", nil)
	query["tag"] = tags
	response := r.want(http.StatusCreated, http.MethodPut, path+"?"+query.Encode(), strings.NewReader(content), "Content-Type", manifests.OCIIndexType)
	if got := response.Header.Values("OCI-Tag"); !slices.Equal(got, tags) {
		t.Errorf("OCI-Tag: %v", got)
	}
	for _, tag := range tags {
		r.want(http.StatusOK, http.MethodHead, "/v2/a/manifests/"+tag, nil)
	}
}

// TestLargestManifest: 4 MiB are accepted, with and without Content-Length, and served unchanged; a byte more is
// refused.
func TestLargestManifest(t *testing.T) {
	r := newRegistry(t, Config{})
	filler := MaxManifestBytes - len(indexJSON(`,"filler":""`))
	for extra, want := range map[int]int{0: http.StatusCreated, 1: http.StatusRequestEntityTooLarge} {
		content := indexJSON(`,"filler":"` + strings.Repeat("x", filler+extra) + `"`)
		for name, body := range map[string]io.Reader{"length": strings.NewReader(content), "chunked": io.MultiReader(strings.NewReader(content))} {
			response := r.want(want, http.MethodPut, "/v2/a/manifests/"+name, body, "Content-Type", manifests.OCIIndexType)
			if want != http.StatusCreated {
				if text, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(text), errcode.SizeInvalid) {
					t.Errorf("got %s, %v", text, err)
				}
				continue
			}
			response = r.want(http.StatusOK, http.MethodGet, "/v2/a/manifests/"+name, nil)
			if got, err := io.ReadAll(response.Body); err != nil || string(got) != content {
				t.Errorf("%s: %d bytes came back, %v", name, len(got), err)
			}
		}
	}
}
