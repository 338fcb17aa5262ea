package gateway

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
)

// TestLimitsOfRequests compares the first table of docs/limits.md with the code.
func TestLimitsOfRequests(t *testing.T) {
	content := filetest.Read(t, "../docs/limits.md")
	_, rest, found := strings.Cut(content, "| in one request | at most | beyond that |\n|-|-|-|\n")
	if !found {
		t.Fatal("docs/limits.md has no table of what one request may have")
	}
	got, _, _ := strings.Cut(rest, "\n\n")
	refused := func(err error) string {
		row := errcode.Find(err)
		return fmt.Sprintf("%d `%s`", row.Status, row.Code)
	}
	var want []string
	for _, row := range []struct {
		what   string
		most   int
		beyond string
	}{
		{"bytes of a manifest", MaxManifestBytes, refused(refusal.ErrManifestSize)},
		{"descriptors in a manifest, beside config and subject", manifests.MaxReferences, refused(refusal.ErrManifestInvalid)},
		{"levels of nesting in a manifest", manifests.MaxDepth, refused(refusal.ErrManifestInvalid)},
		{"names, values and brackets in a manifest", manifests.MaxTokens, refused(refusal.ErrManifestInvalid)},
		{"bytes of a media type", manifests.MaxMediaTypeBytes, refused(refusal.ErrManifestInvalid)},
		{"bytes of a repository's name", reference.MaxRepositoryBytes, refused(refusal.ErrNameInvalid)},
		{"bytes of a tag", reference.MaxTagBytes, refused(refusal.ErrTagInvalid)},
		{"tags that a PUT of a manifest by digest moves", maxTagsAtOnce, refused(refusal.ErrTooManyTags)},
		{"digests in `If-Match` or `If-None-Match`", headers.MaxETags, refused(refusal.ErrPreconditionInvalid)},
		{"ranges of a blob", headers.MaxRanges, refused(refusal.ErrTooManyRanges)},
		{"extents of a blob: a chunk makes one, and small ones are merged", metadata.MaxExtents, refused(metadata.ErrTooManyExtents)},
		{"entries of a page of tags or repositories", maxPageEntries, "the page has so many, and a `Link` to the next"},
		{"bytes of a page of referrers", maxReferrersBytes, "the page has fewer, and a `Link` to the next"},
		{"repositories that are looked at for a blob to mount, without `from`", maxMountSources, "the client pushes the blob"},
		{"bytes of a request's header", connection.MaxHeaderBytes, fmt.Sprint(http.StatusRequestHeaderFieldsTooLarge)},
		{"lines of a request's header", connection.MaxHeaderLines, fmt.Sprint(http.StatusRequestHeaderFieldsTooLarge)},
		{"bytes of a form that asks for a token", maxTokenFormBytes, refused(refusal.ErrTokenRequest)},
		{"bytes of the scopes in a token", maxAccessBytes, "it covers their repositories by common prefixes, as far as the account may use them"},
	} {
		want = append(want, fmt.Sprintf("| %s | %d | %s |", row.what, row.most, row.beyond))
	}
	if table := strings.Join(want, "\n"); got != table {
		t.Errorf("the table in docs/limits.md should be:\n%s", table)
	}
}

// TestRefusalsQuoteLittle: a refusal quotes at most a line of what the client sent, and names the limit.
func TestRefusalsQuoteLittle(t *testing.T) {
	r := newRegistry(t, Config{})
	upload := r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location")
	long := strings.Repeat("x", 20_000)
	manifest := func(contentType string) []string { return []string{"Content-Type", contentType} }
	for _, c := range []struct {
		method, path, body string
		header             []string
		says               string
	}{
		{method: http.MethodGet, path: "/v2/" + long + "/tags/list", says: fmt.Sprint(reference.MaxRepositoryBytes)},
		{method: http.MethodPut, path: "/v2/a/manifests/" + long, body: "{}", says: fmt.Sprint(reference.MaxTagBytes)},
		{method: http.MethodPut, path: "/v2/a/manifests/" + digestA + "?tag=" + long, body: "{}", says: fmt.Sprint(reference.MaxTagBytes)},
		{method: http.MethodGet, path: "/v2/a/manifests/" + long},
		{method: http.MethodGet, path: "/v2/a/blobs/sha256:" + long},
		{method: http.MethodGet, path: "/v2/a/blobs/uploads/" + long},
		{method: http.MethodGet, path: "/v2/a/referrers/sha256:" + long},
		{method: http.MethodGet, path: "/v2/_catalog?n=" + long},
		{method: http.MethodPost, path: "/v2/a/blobs/uploads/?digest-algorithm=" + long},
		{method: http.MethodPost, path: "/v2/a/blobs/uploads/?digest=" + long},
		{method: http.MethodPatch, path: upload, body: "x", header: []string{"Content-Range", long}},
		{method: http.MethodPut, path: "/v2/a/manifests/v1", body: "{}", header: manifest(long)},
		{method: http.MethodPut, path: "/v2/a/manifests/v1", body: "{}", header: manifest("a/" + long)},
		{method: http.MethodPut, path: "/v2/a/manifests/v1", body: `{"` + long + `":1,"` + long + `":2}`, header: manifest(manifests.OCIManifestType)},
		{method: http.MethodPut, path: "/v2/a/manifests/v1", body: `{"mediaType":"` + long + `"}`, header: manifest(manifests.OCIManifestType), says: fmt.Sprint(manifests.MaxMediaTypeBytes)},
		{method: http.MethodPut, path: "/v2/a/manifests/v1", body: imageJSON(`,"layers":[{"mediaType":"a","size":1,"digest":"` + long + `"}]`), header: manifest(manifests.OCIManifestType)},
		{method: http.MethodPut, path: "/v2/a/manifests/v1", body: `{"schemaVersion":` + strings.Repeat("7", 20_000) + `}`, header: manifest(manifests.OCIManifestType)},
	} {
		response := r.do(c.method, c.path, strings.NewReader(c.body), c.header...)
		answer := make([]byte, 2048)
		n, _ := response.Body.Read(answer)
		text := string(answer[:n])
		if response.StatusCode < 400 || response.StatusCode >= 500 || n > 1024 || strings.Count(text, "x") > errcode.MaxQuotedBytes+50 || !strings.Contains(text, c.says) {
			t.Errorf("%s %.60s: %d, %d bytes: %.300s", c.method, c.path, response.StatusCode, n, text)
		}
	}
}
