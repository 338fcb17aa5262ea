package gateway

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
)

// FuzzRequests sends arbitrary sequences of requests. Every response is valid, none is a 500, and no digest has other
// content.
//
// Requests are separated by NUL. Each has a first line METHOD TARGET, headers, an empty line and a body. In its header
// @D stands for the digest of its body, @P for that of the previous request, @L for the last Location.
func FuzzRequests(f *testing.F) {
	const start, octets = "POST /v2/a/blobs/uploads/\n\n\x00", "Content-Type: application/octet-stream\n"
	config := "POST /v2/a/blobs/uploads/?digest=@D\n\n{}\x00"
	image := `{"schemaVersion":2,"mediaType":"` + manifests.OCIManifestType + `","config":{"mediaType":"a/b","digest":"` +
		reference.DigestOf(reference.SHA256, []byte("{}")) + `","size":2},"layers":[]`
	subject := `,"subject":{"mediaType":"` + manifests.OCIManifestType + `","digest":"` + reference.DigestOf(reference.SHA256, []byte(image+"}")) + `","size":9}}`
	push := func(reference, header, content string) string {
		return "PUT /v2/a/manifests/" + reference + "\nContent-Type: " + manifests.OCIManifestType + "\n" + header + "\n" + content + "\x00"
	}
	f.Add(start + "PATCH @L\n" + octets + "\nsome bytes\x00PUT @L?digest=@P\n\n\x00GET @L\nRange: bytes=2-4\n\n\x00GET @L\nRange: bytes=0-1,4-5\n\n\x00")
	f.Add(start + "PATCH @L\nContent-Range: 0-3\n\nsome\x00PATCH @L\nContent-Range: 4-5\nTransfer-Encoding: chunked\n\nby\x00GET @L\n\n\x00DELETE @L\n\n")
	f.Add(start + "PUT @L?digest=@D\nContent-Range: 0-3\n\nsome\x00DELETE @L\n\n\x00POST /v2/b/blobs/uploads/?mount=@P&from=a\n\n")
	f.Add(config + "HEAD @L\nIf-None-Match: \"@P\"\n\n\x00POST /v2/b/blobs/uploads/?mount=@P\n\n\x00GET /v2/_catalog?n=1&last=a\n\n")
	f.Add(config + push("t", "If-None-Match: *\n", image+"}") + push("@D?tag=u&tag=v", "", image+subject) +
		"GET /v2/a/manifests/t\n\n\x00GET /v2/a/tags/list?n=2\n\n\x00GET /v2/a/referrers/@P?artifactType=a/b\n\n\x00DELETE /v2/a/manifests/u\nIf-Match: \"@P\"\n\n")
	f.Add(config + push("t", "Content-Length: 9999\n", image+"}") + "GET /v2/a/manifests/t\nForwarded: for=\"[::1]\";host=b\nAccept: */*\n\n")
	f.Fuzz(func(t *testing.T, input string) {
		requests := strings.Split(input, "\x00")
		if len(requests) > 20 {
			return
		}
		records, blobs := newTestMetadata(t), newMemoryBlobs()
		blobs.extentBytes = 8
		s := fuzzedServer{t: t, handler: New(Config{Logger: zerolog.Nop()}, records, blobs)}
		for _, text := range requests {
			s.serve(text)
		}
		checkDigests(t, records, blobs)
	})
}

// fuzzedServer passes requests to a gateway as net/http does.
type fuzzedServer struct {
	t       *testing.T
	handler http.Handler
	// last is the digest of the last body, location the last Location.
	last, location string
}

func (s *fuzzedServer) serve(text string) {
	r := s.request(text)
	if r == nil {
		return
	}
	w := httptest.NewRecorder()
	cut := s.run(w, r)
	if location := w.Header().Get("Location"); location != "" {
		s.location = location
	}
	what := r.Method + " " + r.RequestURI
	body := w.Body.Bytes()
	switch {
	case w.Code >= http.StatusInternalServerError:
		s.t.Errorf("%s: %d %s", what, w.Code, body)
	case cut:
		s.t.Errorf("%s: the connection was cut", what)
	case r.Method == http.MethodHead && len(body) > 0:
		s.t.Errorf("%s: a body of %d bytes", what, len(body))
	case w.Code >= http.StatusBadRequest && r.Method != http.MethodHead:
		s.checkError(what, w.Header(), body)
	}
	if length := w.Header().Get("Content-Length"); length != "" && r.Method != http.MethodHead && length != strconv.Itoa(len(body)) {
		s.t.Errorf("%s: Content-Length %s of %d bytes", what, length, len(body))
	}
	if digest := w.Header().Get("Docker-Content-Digest"); r.Method == http.MethodGet && w.Code == http.StatusOK && digest != "" {
		if algorithm, _, _ := reference.SplitDigest(digest); reference.DigestOf(algorithm, body) != digest {
			s.t.Errorf("%s: other bytes than those of %s", what, digest)
		}
	}
}

// run reports whether the handler has cut the connection.
func (s *fuzzedServer) run(w http.ResponseWriter, r *http.Request) (cut bool) {
	defer func() {
		if value := recover(); value != nil {
			if err, ok := value.(error); !ok || !errors.Is(err, http.ErrAbortHandler) {
				panic(value)
			}
			cut = true
		}
	}()
	s.handler.ServeHTTP(w, r)
	return false
}

func (s *fuzzedServer) checkError(what string, header http.Header, body []byte) {
	var failure errcode.Body
	if err := json.Unmarshal(body, &failure); err != nil || len(failure.Errors) == 0 || header.Get("Content-Type") != "application/json" {
		s.t.Errorf("%s: no errors in %q: %v", what, body, err)
	}
	for _, entry := range failure.Errors {
		if entry.Code == "" || entry.Message == "" {
			s.t.Errorf("%s: an error says nothing: %s", what, body)
		}
	}
}

// request parses a request; nil for what net/http would refuse.
func (s *fuzzedServer) request(text string) *http.Request {
	head, body, _ := strings.Cut(text, "\n\n")
	digest := reference.DigestOf(reference.SHA256, []byte(body))
	head = strings.NewReplacer("@D", digest, "@P", s.last, "@L", s.location).Replace(head)
	lines := strings.Split(head, "\n")
	method, target, ok := strings.Cut(lines[0], " ")
	parsed, err := url.ParseRequestURI(target)
	if !ok || err != nil || strings.ContainsFunc(method+target, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return nil
	}
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Method, r.URL, r.RequestURI, r.ContentLength = method, parsed, target, int64(len(body))
	for _, line := range lines[1:] {
		name, value, ok := strings.Cut(line, ": ")
		if !ok || strings.ContainsFunc(line, func(r rune) bool { return r < ' ' || r >= 0x7f }) {
			return nil
		}
		r.Header.Add(name, value)
	}
	switch announced, err := strconv.Atoi(r.Header.Get("Content-Length")); {
	case r.Header.Get("Transfer-Encoding") != "":
		r.ContentLength, r.TransferEncoding = -1, []string{"chunked"}
		r.Body = io.NopCloser(strings.NewReader(body))
	case err == nil && announced > len(body):
		r.ContentLength = int64(announced)
		r.Body = io.NopCloser(io.MultiReader(strings.NewReader(body), failingReader{io.ErrUnexpectedEOF}))
	case body == "":
		r.Body = http.NoBody
	default:
		r.Body = io.NopCloser(strings.NewReader(body))
	}
	if body != "" {
		s.last = digest
	}
	return r
}

// checkDigests checks that everything stored has its digest, and everything referred to exists.
func checkDigests(t *testing.T, records *testMetadata, blobs *memoryBlobs) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check := func(digest string, content []byte) {
		if algorithm, _, ok := reference.SplitDigest(digest); !ok || reference.DigestOf(algorithm, content) != digest {
			t.Errorf("%d other bytes are kept as %q", len(content), digest)
		}
	}
	for _, commit := range records.commits {
		blob, err := records.Store.Blob(t.Context(), commit.Repository, commit.Digest)
		if metadata.IsAbsent(err) {
			continue // It was refused, or has been deleted.
		}
		must(err)
		content := []byte{}
		for _, extent := range blob.Extents {
			content = append(content, blobs.extents[string(extent.Id)]...)
		}
		check(commit.Digest, content)
	}
	const all = 100
	repositories, _, err := records.Store.Repositories(t.Context(), "", all)
	must(err)
	for _, name := range repositories {
		listed, _, err := records.ListManifests(t.Context(), name, "", all)
		must(err)
		for _, entry := range listed {
			digest := entry.Manifest.Digest
			manifest, err := records.Store.Manifest(t.Context(), name, digest)
			must(err)
			if !manifest.GetStoredAsBlob() {
				check(digest, manifest.GetContent())
			}
		}
		tags, _, err := records.Store.Tags(t.Context(), name, "", all)
		must(err)
		for _, tag := range tags {
			if _, err := records.Store.ManifestByTag(t.Context(), name, tag); err != nil {
				t.Errorf("tag %s of %s: %v", tag, name, err)
			}
		}
	}
}
