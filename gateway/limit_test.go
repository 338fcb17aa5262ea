package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/proto"
)

func TestUploadLimit(t *testing.T) {
	registerer := prometheus.NewRegistry()
	r := newRegistry(t, Config{MaxConcurrentUploads: 1, LimitWait: 50 * time.Millisecond, Metrics: registerer})
	r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil)
	r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil)
	body := newHeldBody("hello")
	done := make(chan int, 1)
	go func() {
		response, err := r.try(http.MethodPatch, "/v2/a/blobs/uploads/upload-1", body)
		if err != nil {
			t.Error(err)
			done <- 0
			return
		}
		_ = response.Body.Close()
		done <- response.StatusCode
	}()
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return metricValue(t, registerer, "atoll_gateway_limit_in_use", "uploads") == 1 })
	refused := r.want(http.StatusServiceUnavailable, http.MethodPatch, "/v2/a/blobs/uploads/upload-2", strings.NewReader("hello"))
	if refused.Header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	if content, _ := io.ReadAll(refused.Body); !strings.Contains(string(content), errcode.Unavailable) {
		t.Errorf("got %s", content)
	}
	// Requests without a slot continue.
	r.want(http.StatusNoContent, http.MethodGet, "/v2/a/blobs/uploads/upload-2", nil)
	close(body.open)
	if status := <-done; status != http.StatusAccepted {
		t.Errorf("got %d", status)
	}
	r.want(http.StatusAccepted, http.MethodPatch, "/v2/a/blobs/uploads/upload-2", strings.NewReader("hello"))
	if got := metricValue(t, registerer, "atoll_gateway_limit_refused_total", "uploads"); got != 1 {
		t.Errorf("%v refusals counted", got)
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return metricValue(t, registerer, "atoll_gateway_requests_total", "503") == 1 })
}

func TestPullLimit(t *testing.T) {
	r := newRegistry(t, Config{MaxConcurrentPulls: 1, LimitWait: 50 * time.Millisecond})
	digest := r.push("a", "hello")
	release, err := r.gateway.pulls.Acquire(share.WithParty(context.Background(), share.Party{Name: "project a"}), 1)
	if err != nil {
		t.Fatal(err)
	}
	refused := r.want(http.StatusTooManyRequests, http.MethodGet, "/v2/a/blobs/"+digest, nil)
	if refused.Header.Get("Retry-After") == "" || refused.Header.Get("Docker-Content-Digest") != "" {
		t.Errorf("headers %v", refused.Header)
	}
	r.want(http.StatusOK, http.MethodHead, "/v2/a/blobs/"+digest, nil)
	r.want(http.StatusOK, http.MethodGet, "/v2/b/blobs/"+r.push("b", "of another team"), nil)
	release()
	r.want(http.StatusOK, http.MethodGet, "/v2/a/blobs/"+digest, nil)
}

func TestListsOfReferrersAreBounded(t *testing.T) {
	r := newRegistry(t, Config{LimitWait: 50 * time.Millisecond})
	digest := r.push("a", "hello")
	if _, err := r.gateway.referrerLists.Acquire(share.WithParty(t.Context(), share.Party{Name: "project a"}), maxReferrerLists); err != nil {
		t.Fatal(err)
	}
	r.want(http.StatusServiceUnavailable, http.MethodGet, "/v2/a/referrers/"+digest, nil)
	r.want(http.StatusOK, http.MethodGet, "/v2/b/referrers/"+digest, nil)
}

// metricValue adds up a metric's values that have the label value.
func metricValue(t *testing.T, gatherer prometheus.Gatherer, name, label string) (sum float64) {
	t.Helper()
	families, err := gatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() != name {
			continue
		}
		for _, metric := range family.GetMetric() {
			for _, pair := range metric.GetLabel() {
				if pair.GetValue() == label {
					sum += metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
				}
			}
		}
	}
	return sum
}

// panicking is Metadata that panics.
type panicking struct{ *testMetadata }

func (panicking) Repositories(context.Context, string, int) ([]string, bool, error) {
	panic("something impossible")
}

func TestPanicIsContained(t *testing.T) {
	var log filetest.Log
	handler := New(Config{Logger: zerolog.New(&log)}, panicking{newTestMetadata(t)}, newMemoryBlobs())
	r := &registry{t: t, gateway: handler.(*gateway), server: startServer(t, handler)}
	response := r.want(http.StatusInternalServerError, http.MethodGet, "/v2/_catalog", nil)
	content, _ := io.ReadAll(response.Body)
	if strings.Contains(string(content), "impossible") || !strings.Contains(string(content), response.Header.Get("X-Request-Id")) {
		t.Errorf("got %s", content)
	}
	if !strings.Contains(log.String(), "something impossible") || !strings.Contains(log.String(), `"level":"error"`) {
		t.Errorf("log: %s", log.String())
	}
	r.want(http.StatusOK, http.MethodGet, "/v2/", nil)
}

func TestAccessLog(t *testing.T) {
	var log filetest.Log
	r := newRegistry(t, Config{Logger: zerolog.New(&log)})
	r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil, "X-Request-Id", "from-the-balancer.1", "User-Agent", "test/1")
	r.want(http.StatusAccepted, http.MethodPatch, "/v2/a/blobs/uploads/upload-1", strings.NewReader("hello"), "X-Request-Id", "evil\tid")
	r.want(http.StatusNotFound, http.MethodGet, "/v2/a/manifests/latest", nil)
	r.want(http.StatusNoContent, http.MethodDelete, "/v2/a/blobs/uploads/upload-1", nil)
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return strings.Count(log.String(), "\n") == 4 })
	type line struct {
		Level, Message, Method, Path, Operation, Repository, Reference, Upload, Agent, Error string

		RequestID string `json:"request_id"`
		Status    int
		Received  int
	}
	var lines []line
	for text := range strings.Lines(log.String()) {
		var l line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		lines = append(lines, l)
	}
	if l := lines[0]; l.RequestID != "from-the-balancer.1" || l.Status != 202 || l.Method != "POST" || l.Upload != "upload-1" || l.Agent != "test/1" || l.Level != "info" {
		t.Errorf("first line: %+v", l)
	}
	if l := lines[1]; len(l.RequestID) < 20 || l.Received != 5 || l.Operation != "upload" || l.Repository != "a" || l.Reference != "upload-1" {
		t.Errorf("second line: %+v", l)
	}
	if l := lines[2]; l.Status != 404 || !strings.Contains(l.Error, "repository unknown") {
		t.Errorf("third line: %+v", l)
	}
	if l := lines[3]; l.Upload != "upload-1" {
		t.Errorf("fourth line: %+v", l)
	}
}

// TestPages: lists are complete for every page size.
func TestPages(t *testing.T) {
	r := newRegistry(t, Config{})
	const index = `{"schemaVersion":2,"manifests":[]}`
	want := map[string]bool{}
	for _, tag := range []string{"a", "b", "c", "d", "e", "f", "g"} {
		want[tag] = true
		r.want(http.StatusCreated, http.MethodPut, "/v2/a/manifests/"+tag, strings.NewReader(index), "Content-Type", manifests.OCIIndexType)
	}
	for _, n := range []string{"1", "2", "3", "7", "8"} {
		got := map[string]bool{}
		for next := "/v2/a/tags/list?n=" + n; next != ""; {
			response := r.want(http.StatusOK, http.MethodGet, next, nil)
			var page struct{ Tags []string }
			if err := json.NewDecoder(response.Body).Decode(&page); err != nil {
				t.Fatal(err)
			}
			for _, tag := range page.Tags {
				if got[tag] {
					t.Errorf("n=%s: %s twice", n, tag)
				}
				got[tag] = true
			}
			next = ""
			if link := response.Header.Get("Link"); link != "" {
				target, rel, _ := strings.Cut(strings.TrimPrefix(link, "<"), ">; ")
				if !strings.HasPrefix(target, "/v2/") || rel != `rel="next"` {
					t.Fatalf("Link: %s", link)
				}
				next = target
			}
		}
		if len(got) != len(want) {
			t.Errorf("n=%s: got %v", n, got)
		}
	}
}

// manyReferrers has a subject with very many referrers.
type manyReferrers struct {
	*testMetadata
	count, calls int
}

func manyDigest(i int) string { return fmt.Sprintf("sha256:%064x", i) }

func (m *manyReferrers) Referrers(_ context.Context, _, _, after string, limit int) (referrers []*proto.Manifest, more bool, err error) {
	m.calls++
	first := 0
	if after != "" {
		_, _ = fmt.Sscanf(after, "sha256:%x", &first)
		first++
	}
	for i := first; i < min(first+limit, m.count); i++ {
		kind := "a/common"
		if i == m.count-1 {
			kind = "a/rare"
		}
		referrers = append(referrers, &proto.Manifest{Digest: manyDigest(i), MediaType: manifests.OCIIndexType, ArtifactType: kind})
	}
	return referrers, first+limit < m.count, nil
}

// TestManyReferrers: one response does not examine all of them, and none is lost between pages.
func TestManyReferrers(t *testing.T) {
	for _, filter := range []string{"", "a/rare", "a/none"} {
		many := &manyReferrers{testMetadata: newTestMetadata(t), count: maxReferrersLooked + 3000}
		r := &registry{t: t, server: startServer(t, New(Config{}, many, newMemoryBlobs()))}
		var got []string
		pages := 0
		for next := "/v2/a/referrers/" + someDigest + "?artifactType=" + url.QueryEscape(filter); next != ""; pages++ {
			many.calls = 0
			response := r.want(http.StatusOK, http.MethodGet, next, nil)
			var page struct{ Manifests []struct{ Digest string } }
			if err := json.NewDecoder(response.Body).Decode(&page); err != nil {
				t.Fatal(err)
			}
			for _, d := range page.Manifests {
				got = append(got, d.Digest)
			}
			if many.calls > maxReferrersLooked/referrersAtOnce+1 {
				t.Errorf("%q: %d calls for one reply", filter, many.calls)
			}
			next, _, _ = strings.Cut(strings.TrimPrefix(response.Header.Get("Link"), "<"), ">")
		}
		want := map[string]int{"": many.count, "a/rare": 1}[filter]
		if len(got) != want || pages != 2 || !slices.IsSorted(got) || len(slices.Compact(got)) != want {
			t.Errorf("%q: %d referrers on %d pages, want %d on 2", filter, len(got), pages, want)
		}
	}
}

// largeReferrers has subjects with many large referrers that are stored as blobs.
type largeReferrers struct {
	*testMetadata
	digests []string // in order
	stored  map[string]*proto.Blob
	reads   int
}

func (m *largeReferrers) Referrers(_ context.Context, _, _, after string, limit int) (referrers []*proto.Manifest, more bool, err error) {
	from, found := slices.BinarySearch(m.digests, after)
	if found {
		from++
	}
	to := min(from+limit, len(m.digests))
	for _, digest := range m.digests[from:to] {
		referrers = append(referrers, &proto.Manifest{Digest: digest, MediaType: manifests.OCIIndexType, ArtifactType: "a/b", StoredAsBlob: true, Size: MaxManifestBytes})
	}
	return referrers, to < len(m.digests), nil
}

func (m *largeReferrers) ManifestBlob(_ context.Context, _, digest string) (*proto.Blob, error) {
	m.reads++
	return m.stored[digest], nil
}

// TestLargeReferrers: one response does not read all of many large manifests.
func TestLargeReferrers(t *testing.T) {
	blobs := newMemoryBlobs()
	large := &largeReferrers{testMetadata: newTestMetadata(t), stored: map[string]*proto.Blob{}}
	for i := range 50 {
		content := []byte(indexJSON(fmt.Sprintf(`,"artifactType":"a/b","number":%d`, i)))
		digest := reference.DigestOf(reference.SHA256, content)
		large.digests = append(large.digests, digest)
		large.stored[digest] = &proto.Blob{Size: uint64(len(content)), Extents: []*proto.Extent{blobs.store(content)}}
	}
	slices.Sort(large.digests)
	r := &registry{t: t, server: startServer(t, New(Config{}, large, blobs))}
	got := 0
	for next := "/v2/a/referrers/" + someDigest; next != ""; {
		large.reads = 0
		response := r.want(http.StatusOK, http.MethodGet, next, nil)
		var page struct{ Manifests []struct{ Digest string } }
		if err := json.NewDecoder(response.Body).Decode(&page); err != nil {
			t.Fatal(err)
		}
		got += len(page.Manifests)
		if large.reads > maxReferrersRead/MaxManifestBytes {
			t.Fatalf("%d manifests of %d bytes were read for one reply", large.reads, MaxManifestBytes)
		}
		next, _, _ = strings.Cut(strings.TrimPrefix(response.Header.Get("Link"), "<"), ">")
	}
	if got != len(large.digests) {
		t.Errorf("%d referrers, want %d", got, len(large.digests))
	}
}

// TestReferrersPages: a list larger than clients read at once is split into pages.
func TestReferrersPages(t *testing.T) {
	r := newRegistry(t, Config{})
	filler := strings.Repeat("x", 100<<10)
	const count = 50
	for i := range count {
		content := indexJSON(`,"artifactType":"a/b","subject":` + descriptorJSON("x", digestA) + `,"annotations":{"filler":"` + filler + strings.Repeat("y", i) + `"}`)
		r.want(http.StatusCreated, http.MethodPut, "/v2/a/manifests/"+reference.DigestOf(reference.SHA256, []byte(content)), strings.NewReader(content), "Content-Type", manifests.OCIIndexType)
	}
	got, pages := map[string]bool{}, 0
	for next := "/v2/a/referrers/" + digestA + "?artifactType=a%2Fb"; next != ""; pages++ {
		response := r.want(http.StatusOK, http.MethodGet, next, nil)
		content, err := io.ReadAll(response.Body)
		if err != nil || len(content) > MaxManifestBytes {
			t.Fatalf("%d bytes, %v", len(content), err)
		}
		var page struct{ Manifests []struct{ Digest string } }
		if err := json.Unmarshal(content, &page); err != nil {
			t.Fatal(err)
		}
		for _, d := range page.Manifests {
			got[d.Digest] = true
		}
		next, _, _ = strings.Cut(strings.TrimPrefix(response.Header.Get("Link"), "<"), ">")
	}
	if len(got) != count || pages < 2 {
		t.Errorf("%d referrers on %d pages", len(got), pages)
	}
}
