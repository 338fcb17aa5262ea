package outbound

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// withoutHeader drops a header from a registry's answers. Without a length, they come in chunks.
type withoutHeader struct {
	http.ResponseWriter
	name string
}

func (w withoutHeader) WriteHeader(status int) {
	w.Header().Del(w.name)
	w.ResponseWriter.WriteHeader(status)
	_ = http.NewResponseController(w.ResponseWriter).Flush() // The client tells if it fails.
}

func (w withoutHeader) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestHeadIsRefused(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	image, empty := r.Image("app", "v1", registrytest.Layer("a", 1000)), r.Blob("app", "text/plain", nil)
	for _, status := range append([]int{http.StatusNotFound}, notOffered...) {
		mend := r.Inject(t, "HEAD ", registrytest.Status(status))
		app := newClient(t, Config{URL: r.URL, Role: Source}).Repository("app")
		for _, blob := range []v1.Descriptor{image.Layers[0], empty} {
			if found, err := app.Blobs().Resolve(t.Context(), blob.Digest.String()); err != nil || found.Size != blob.Size {
				t.Errorf("%d: a blob of %d bytes has %d: %v", status, blob.Size, found.Size, err)
			}
		}
		if found, err := app.Resolve(t.Context(), "v1"); status != http.StatusUnauthorized && found.Digest != image.Digest {
			t.Errorf("%d: the tag is at %q: %v", status, found.Digest, err)
		}
		mend()
	}
}

func TestHeadersAreMissing(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	content := registrytest.Layer("a", 1000)
	image := r.Image("app", "v1", content)
	for name, fault := range map[string]registrytest.Fault{"Accept-Ranges": registrytest.Cut(100), "Content-Length": nil} {
		mend := func() {}
		if fault != nil {
			mend = r.Inject(t, "GET .*/blobs/", fault)
		}
		address := serve(t, func(w http.ResponseWriter, q *http.Request) { r.ServeHTTP(withoutHeader{w, name}, q) })
		app := newClient(t, Config{URL: address, Role: Upstream}).Repository("app")
		found, manifest, err := app.FetchReference(t.Context(), "v1")
		if err != nil || manifest.Close() != nil || found.Size != image.Size {
			t.Errorf("without %s, the manifest has %d bytes: %v", name, found.Size, err)
		}
		found, body, err := app.Blobs().FetchReference(t.Context(), image.Layers[0].Digest.String())
		if err != nil {
			t.Fatalf("without %s: %v", name, err)
		}
		if got, err := io.ReadAll(body); errors.Join(err, body.Close()) != nil || !bytes.Equal(got, content) || found.Size != int64(len(content)) {
			t.Errorf("without %s, %d of %d bytes came: %v", name, len(got), found.Size, err)
		}
		mend()
	}
}

func TestReferrersAreRefused(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	image := r.Image("app", "v1")
	signature := r.Referrer("app", image.Descriptor, "application/signature", []byte("signed"))
	r.Index("app", "sha256-"+image.Digest.Encoded(), signature.Descriptor)
	for _, status := range notOffered {
		mend := r.Inject(t, "/referrers/", registrytest.Status(status))
		var found []v1.Descriptor
		err := newClient(t, Config{URL: r.URL, Role: Upstream}).Repository("app").Referrers(t.Context(), image.Descriptor, "", func(page []v1.Descriptor) error {
			found = append(found, page...)
			return nil
		})
		if mend(); err != nil || len(found) != 1 {
			t.Errorf("%d: the referrers are %v: %v", status, found, err)
		}
	}
}

func TestRefusalOfReferrersThatExist(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	client, path := newClient(t, Config{URL: r.URL, Role: Source}), "/v2/app/referrers/"+r.Image("app", "v1").Digest.String()
	first := statusOf(t, client, http.MethodGet, path)
	r.On("/referrers/", registrytest.Status(http.StatusForbidden))
	if second := statusOf(t, client, http.MethodGet, path); first != http.StatusOK || second != http.StatusForbidden {
		t.Errorf("the answers are %d and %d", first, second)
	}
}

func TestAMissingTokenServiceIsNoMissingImage(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	r.On("", registrytest.Status(http.StatusUnauthorized, "Www-Authenticate", `Bearer realm="`+serve(t, http.NotFound)+`"`))
	if _, err := newClient(t, Config{URL: r.URL, Role: Source}).Repository("app").Resolve(t.Context(), "v1"); err == nil || Status(err) != 0 {
		t.Errorf("the error is %v, with the status %d", err, Status(err))
	}
}

func TestASourceIsLeftAloneAfter429(t *testing.T) {
	for role, asked := range map[Role]int{Source: 1, Upstream: 2} {
		r := registrytest.New(t, registrytest.Options{})
		r.On("", registrytest.Status(http.StatusTooManyRequests, "Retry-After", "600"))
		client := newClient(t, Config{URL: r.URL, Role: role})
		_ = client.Registry().Ping(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), map[Role]time.Duration{Source: 100 * time.Millisecond, Upstream: time.Minute}[role])
		err := client.Registry().Ping(ctx)
		if cancel(); r.Count("") != asked || errors.Is(err, context.DeadlineExceeded) != (role == Source) {
			t.Errorf("role %d: %d requests, and %v", role, r.Count(""), err)
		}
	}
}

func TestLinksToTheNextTags(t *testing.T) {
	const mended = `<https://registry.test/v2/key/app/tags/list?last=b>; rel="next"`
	for sent, want := range map[string]string{
		`</v2/app/tags/list?last=b>; rel="next"`:                mended,
		`https://inner/v2/key/app/tags/list?last=b; rel="next"`: mended,
		`</v2/key/app/pages/2>; rel="next"`:                     `</v2/key/app/pages/2>; rel="next"`,
	} {
		response := &http.Response{Header: http.Header{"Link": {sent}}}
		if mendLink(httptest.NewRequest(http.MethodGet, "https://registry.test/v2/key/app/tags/list?n=2", nil), response); response.Header.Get("Link") != want {
			t.Errorf("%s became %s", sent, response.Header.Get("Link"))
		}
	}
}
