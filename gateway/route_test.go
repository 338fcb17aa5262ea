package gateway

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
)

func TestSplitPath(t *testing.T) {
	for path, want := range map[string]route{
		"":                                    {},
		"/":                                   {operation: opRoot},
		"//":                                  {operation: opRoot},
		"/token/":                             {operation: opToken},
		"/v2/token":                           {},
		"/v2":                                 {operation: opBase},
		"/v2/":                                {operation: opBase},
		"/v2//":                               {operation: opBase},
		"//v2/":                               {operation: opBase},
		"/v1/a/tags/list":                     {},
		"/v2/_catalog":                        {operation: opCatalog},
		"/v2/_catalog/":                       {operation: opCatalog},
		"/v2/tags/list":                       {},
		"/v2/manifests/latest":                {},
		"/v2/blobs/uploads/":                  {},
		"/v2/blobs/uploads/id":                {},
		"/v2/a/tags/list":                     {opTags, "a", ""},
		"/v2/a/b/c/tags/list":                 {opTags, "a/b/c", ""},
		"/v2/a/tags/list/":                    {opTags, "a", ""},
		"/v2/a/tags":                          {},
		"/v2/a/manifests/":                    {},
		"/v2/a/manifests/latest":              {opManifest, "a", "latest"},
		"/v2/a/manifests/" + someDigest:       {opManifest, "a", someDigest},
		"/v2/a/referrers/" + someDigest:       {opReferrers, "a", someDigest},
		"/v2/a/blobs/":                        {},
		"/v2/a/blobs/" + someDigest:           {opBlob, "a", someDigest},
		"/v2/a/blobs/uploads":                 {opUploads, "a", ""},
		"/v2/a/blobs/uploads/":                {opUploads, "a", ""},
		"/v2/a/blobs/uploads/id":              {opUpload, "a", "id"},
		"/v2/a/blobs/uploads/id/":             {opUpload, "a", "id"},
		"/v2/a/manifests//latest":             {opManifest, "a", "latest"},
		"/v2/a/blobs//uploads//":              {opUploads, "a", ""},
		"/v2/a/uploads/id":                    {},
		"/v2/blobs/blobs/uploads/":            {opUploads, "blobs", ""},
		"/v2/uploads/blobs/uploads/uploads":   {opUpload, "uploads", "uploads"},
		"/v2/blobs/uploads/blobs/uploads/x":   {opUpload, "blobs/uploads", "x"},
		"/v2/blobs/uploads/manifests/latest":  {opManifest, "blobs/uploads", "latest"},
		"/v2/manifests/manifests/manifests":   {opManifest, "manifests", "manifests"},
		"/v2/a/blobs/uploads/tags/list":       {opTags, "a/blobs/uploads", ""},
		"/v2/tags/list/tags/list":             {opTags, "tags/list", ""},
		"/v2/a/tags/list/manifests/list":      {opManifest, "a/tags/list", "list"},
		"/v2/a/tags/manifests/list":           {opManifest, "a/tags", "list"},
		"/v2//a/tags/list":                    {opTags, "a", ""},
		"/v2/a//tags/list":                    {opTags, "a", ""},
		"/v2/a/../b/tags/list":                {opTags, "a/../b", ""},
		"/v2/_oci/ext/discover":               {},
		"/v2/a/blobs/uploads/manifests/blobs": {opManifest, "a/blobs/uploads", "blobs"},
	} {
		if got := splitPath(path); got != want {
			t.Errorf("%s: got %v %q %q, want %v %q %q", path,
				got.operation, got.repository, got.reference, want.operation, want.repository, want.reference)
		}
	}
}

func TestRouteCheck(t *testing.T) {
	for _, test := range []struct {
		method string
		route  route
		want   error
	}{
		{http.MethodGet, route{opBase, "", ""}, nil},
		{http.MethodGet, route{opTags, "a", ""}, nil},
		{http.MethodGet, route{opTags, "A", ""}, refusal.ErrNameInvalid},
		{http.MethodGet, route{opBlob, "a", someDigest}, nil},
		{http.MethodGet, route{opBlob, "a", "latest"}, refusal.ErrDigestInvalid},
		{http.MethodGet, route{opReferrers, "a", "latest"}, refusal.ErrDigestInvalid},
		{http.MethodGet, route{opManifest, "a", strings.Repeat("a", 128)}, nil},
		{http.MethodGet, route{opManifest, "a", strings.Repeat("a", 129)}, metadata.ErrTagUnknown},
		{http.MethodDelete, route{opManifest, "a", ".a"}, metadata.ErrTagUnknown},
		{http.MethodPut, route{opManifest, "a", ".a"}, refusal.ErrTagInvalid},
		{http.MethodPut, route{opManifest, "a", "_a.b-C"}, nil},
		{http.MethodPut, route{opManifest, "a", "sha256:a"}, refusal.ErrDigestInvalid},
		{http.MethodPut, route{opManifest, "a", "a\nb"}, refusal.ErrTagInvalid},
		{http.MethodPatch, route{opUpload, "a", "0190-ab"}, nil},
		{http.MethodPatch, route{opUpload, "a", "a b"}, metadata.ErrUploadUnknown},
		{http.MethodPatch, route{opUpload, "a", strings.Repeat("a", 65)}, metadata.ErrUploadUnknown},
	} {
		if err := test.route.check(test.method); !errors.Is(err, test.want) {
			t.Errorf("%s %v %q: got %v, want %v", test.method, test.route.operation, test.route.reference, err, test.want)
		}
	}
}

var doubledSlashes = regexp.MustCompile(`/+`)

// FuzzSplitPath: an accepted path can be rebuilt from its parts, up to redundant slashes, so it has only one reading.
func FuzzSplitPath(f *testing.F) {
	f.Add("/v2/a/blobs/uploads/manifests/latest")
	f.Add("/v2/a/blobs/uploads/")
	f.Add("/v2/blobs/uploads/blobs/uploads/x")
	f.Add("/v2//tags/list")
	f.Fuzz(func(t *testing.T, path string) {
		r := splitPath(path)
		base := "/v2/" + r.repository
		whole := ""
		switch r.operation {
		case opUnknown:
			return
		case opRoot:
		case opToken:
			whole = tokenPath
		case opBase:
			whole = "/v2"
		case opCatalog:
			whole = "/v2/_catalog"
		case opTags:
			whole = base + "/tags/list"
		case opReferrers:
			whole = base + "/referrers/" + r.reference
		case opBlob:
			whole = base + "/blobs/" + r.reference
		case opUploads:
			whole = base + "/blobs/uploads"
		case opUpload:
			whole = base + "/blobs/uploads/" + r.reference
		case opManifest:
			whole = base + "/manifests/" + r.reference
		}
		if strings.Trim(doubledSlashes.ReplaceAllString(path, "/"), "/") == strings.Trim(whole, "/") {
			_ = r.check(http.MethodPut)
			return
		}
		t.Errorf("%q was read as %v %q %q", path, r.operation, r.repository, r.reference)
	})
}
