package gateway

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// keepingBlobs serves pulls from what was read before under the same digest and size, as a node's cache does.
type keepingBlobs struct {
	*memoryBlobs
	mu   sync.Mutex
	kept map[string][]*proto.Extent
}

func (b *keepingBlobs) Pull(ctx context.Context, digest string, extents []*proto.Extent, offset, length uint64, _ bool) (io.ReadCloser, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if was := b.kept[digest]; was != nil && sumSizes(was) == sumSizes(extents) {
		extents = was
	}
	b.kept[digest] = extents
	return b.Read(ctx, extents, offset, length)
}

func sumSizes(extents []*proto.Extent) (sum uint64) {
	for _, extent := range extents {
		sum += extent.GetSize()
	}
	return sum
}

// largeIndex is a manifest that is stored as a blob, with a subject and an annotation.
func largeIndex(filler string) string {
	return indexJSON(`,"artifactType":"a/b","subject":` + descriptorJSON("x", digestA) + `,"annotations":{"filler":"` + strings.Repeat(filler, metadata.MaxInlineManifest) + `"}`)
}

func (r *registry) pushManifest(tag, content string) {
	r.t.Helper()
	r.want(http.StatusCreated, http.MethodPut, "/v2/a/manifests/"+tag, strings.NewReader(content), "Content-Type", manifests.OCIIndexType)
}

// The first list of an image's signatures extends none, also if it is stored as a blob.
func TestLargeListOfSignaturesGetsANewTag(t *testing.T) {
	r := newRegistry(t, Config{})
	r.push("a", "hello")
	r.pushManifest(strings.Replace(digestA, ":", "-", 1)+".sig", largeIndex("a"))
}

// Manifests of equal size that are stored as blobs are not mixed up.
func TestManifestsOfEqualSize(t *testing.T) {
	r := newRegistry(t, Config{})
	r.gateway.blobs = &keepingBlobs{memoryBlobs: r.blobs, kept: map[string][]*proto.Extent{}}
	for _, tag := range []string{"a", "b", "c"} {
		r.pushManifest(tag, largeIndex(tag))
	}
	for range 2 {
		for _, tag := range []string{"a", "b", "c"} {
			r.wantBody(largeIndex(tag), "/v2/a/manifests/"+tag)
		}
	}
	_, list := r.get("/v2/a/referrers/" + digestA)
	for _, tag := range []string{"a", "b", "c"} {
		if !strings.Contains(list, `"filler":"`+tag+tag) {
			t.Errorf("the referrers lack the annotations of %s", tag)
		}
	}
}

// get returns the response to a GET.
func (r *registry) get(path string) (status int, body string) {
	r.t.Helper()
	response := r.do(http.MethodGet, path, nil)
	content, err := io.ReadAll(response.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return response.StatusCode, string(content)
}

// wantBody fails unless a GET brings exactly that.
func (r *registry) wantBody(want, path string) {
	r.t.Helper()
	if status, got := r.get(path); status != http.StatusOK || got != want {
		r.t.Errorf("GET %s: got %d with %d bytes that begin with %.300s", path, status, len(got), got)
	}
}

// mixedUpBlobs reads other bytes than requested.
type mixedUpBlobs struct {
	*memoryBlobs
	// wrong is the content served, to everybody or to pulls only.
	wrong    []*proto.Extent
	pullOnly bool
}

func (b *mixedUpBlobs) Pull(ctx context.Context, _ string, _ []*proto.Extent, offset, length uint64, _ bool) (io.ReadCloser, error) {
	return b.memoryBlobs.Read(ctx, b.wrong, offset, length)
}

func (b *mixedUpBlobs) Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error) {
	if !b.pullOnly {
		extents = b.wrong
	}
	return b.memoryBlobs.Read(ctx, extents, offset, length)
}

// Content without the manifest's digest is never served. If the shards have the right bytes, they are.
func TestManifestOfAnotherDigest(t *testing.T) {
	const small = `{"schemaVersion":2,"manifests":[]}`
	for name, test := range map[string]struct {
		content  string
		pullOnly bool
		status   int
	}{
		"in its record":            {small, false, http.StatusInternalServerError},
		"in shards":                {largeIndex("a"), false, http.StatusInternalServerError},
		"in the cache, not shards": {largeIndex("a"), true, http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			var log filetest.Log
			r := newRegistry(t, Config{Logger: zerolog.New(&log)})
			r.pushManifest("latest", test.content)
			r.gateway.blobs = &mixedUpBlobs{r.blobs, []*proto.Extent{r.blobs.store([]byte(largeIndex("b")))}, test.pullOnly}
			digest := reference.DigestOf(reference.SHA256, []byte(test.content))
			if test.content == small {
				r.gateway.metadata = alteredManifests{r.metadata}
			}
			paths := []string{"/v2/a/manifests/latest", "/v2/a/manifests/" + digest}
			if test.content != small {
				paths = append(paths, "/v2/a/referrers/"+digestA)
			}
			for _, path := range paths {
				status, body := r.get(path)
				if status != test.status || strings.Contains(body, "bbb") || strings.Contains(body, `"schemaVersion":3`) {
					t.Errorf("GET %s: got %d %.300s", path, status, body)
				}
				if status != http.StatusOK && !strings.Contains(body, "does not match its digest") {
					t.Errorf("GET %s: the error is %s", path, body)
				}
			}
			r.want(http.StatusOK, http.MethodHead, "/v2/a/manifests/latest", nil)
			gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { // all memory is released
				return r.gateway.pulledManifests.Taken() == 0
			})
			if !strings.Contains(log.String(), "not match") || !strings.Contains(log.String(), digest) {
				t.Errorf("the log does not tell: %s", log.String())
			}
		})
	}
}

// Nothing is served of a manifest that can be read only in part.
func TestManifestUnreadable(t *testing.T) {
	r := newRegistry(t, Config{})
	r.pushManifest("latest", largeIndex("a"))
	for _, after := range []int{-1, 0, 1000} {
		r.blobs.failReads(errors.New("a disk says no"), after)
		if status, body := r.get("/v2/a/manifests/latest"); status != http.StatusInternalServerError || strings.Contains(body, "aaa") {
			t.Errorf("got %d %.300s", status, body)
		}
	}
	r.blobs.failReads(nil, -1)
	r.wantBody(largeIndex("a"), "/v2/a/manifests/latest")
}

// Pulls of large manifests wait for memory without blocking pushes. Manifests in their records need none.
func TestPulledManifestsAreBounded(t *testing.T) {
	r := newRegistry(t, Config{LimitWait: 10 * time.Millisecond})
	r.pushManifest("large", largeIndex("a"))
	r.pushManifest("small", indexJSON(""))
	release, err := r.gateway.pulledManifests.Acquire(share.WithParty(t.Context(), share.Party{Name: "project a"}), r.gateway.cfg.ManifestBufferBytes)
	if err != nil {
		t.Fatal(err)
	}
	if status, body := r.get("/v2/a/manifests/large"); status != http.StatusServiceUnavailable || !strings.Contains(body, "bytes of manifests at once") {
		t.Errorf("got %d %.300s", status, body)
	}
	r.wantBody(indexJSON(""), "/v2/a/manifests/small")
	r.pushManifest("other", largeIndex("b"))
	release()
	r.wantBody(largeIndex("a"), "/v2/a/manifests/large")
}

// alteredManifests has one wrong digit in the content of each record.
type alteredManifests struct{ *testMetadata }

func (m alteredManifests) ManifestByTag(ctx context.Context, repository, tag string) (*proto.Manifest, error) {
	return alter(m.testMetadata.ManifestByTag(ctx, repository, tag))
}

func (m alteredManifests) Manifest(ctx context.Context, repository, digest string) (*proto.Manifest, error) {
	return alter(m.testMetadata.Manifest(ctx, repository, digest))
}

func alter(record *proto.Manifest, err error) (*proto.Manifest, error) {
	if err == nil {
		record.Content = bytes.Replace(record.Content, []byte("2"), []byte("3"), 1)
	}
	return record, err
}
