package nodetest

import (
	"bytes"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// byRange has one fault answer the requests for a whole blob, and another those for a range.
func byRange(whole, ranged registrytest.Fault) registrytest.Fault {
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		if q.Header.Get("Range") == "" {
			whole(w, q, next)
		} else {
			ranged(w, q, next)
		}
	}
}

func answerRightly(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) { next(w, q) }

func ignoreRange(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
	q.Header.Del("Range")
	next(w, q)
}

// readRanges asks for ranges, given as pairs of offset and end, in one request, and compares them.
func (r cachedRegistry) readRanges(blob []byte, bounds ...int) error {
	var ranges []string
	var want []byte
	for pair := range slices.Chunk(bounds, 2) {
		ranges = append(ranges, fmt.Sprintf("%d-%d", pair[0], pair[1]-1))
		want = append(want, blob[pair[0]:pair[1]]...)
	}
	response, got, err := r.m.Do("GET", "/v2/"+r.name+"/app/blobs/"+Digest(blob), nil, http.Header{"Range": {"bytes=" + strings.Join(ranges, ",")}})
	if err != nil {
		return err
	}
	if _, parameters, _ := mime.ParseMediaType(response.Header.Get("Content-Type")); parameters["boundary"] != "" {
		parts := multipart.NewReader(bytes.NewReader(got), parameters["boundary"])
		got = nil
		for part, err := parts.NextPart(); err == nil; part, err = parts.NextPart() {
			content, _ := io.ReadAll(part) // The comparison tells.
			got = append(got, content...)
		}
	}
	caching := response.Header.Get("Cache-Control")
	if response.StatusCode != http.StatusPartialContent || !bytes.Equal(got, want) || !strings.Contains(caching, "no-store") {
		return fmt.Errorf("ranges %v: %s with %d bytes and %q", ranges, response.Status, len(got), caching)
	}
	return nil
}

// heldBlob is one of which the upstream sends only the beginning until release is called.
type heldBlob struct {
	cachedRegistry
	content []byte
	release func()
}

// hangUp asks for the blob, and leaves when the first bytes have come.
func (b heldBlob) hangUp(ranges string) {
	request, err := http.NewRequest("GET", b.m.URL()+"/v2/"+b.name+"/app/blobs/"+Digest(b.content), nil)
	b.must(nil, err)
	request.Header.Set("Range", ranges)
	response, err := http.DefaultClient.Do(request)
	b.must(nil, err)
	response.Body.Close()
}

func TestRangesThroughAColdCache(t *testing.T) {
	t.Parallel()
	const size, arrived = 1 << 20, 100_000
	m := Start(t, 1).Members[0]
	var cases sync.WaitGroup // They mostly wait, so they run at once.
	defer cases.Wait()
	run := func(name string, size int, ranged registrytest.Fault, test func(heldBlob)) {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				released := make(chan struct{})
				b := heldBlob{m.addUpstream(t, name, "1h", registrytest.Options{}), Bytes(1, size), sync.OnceFunc(func() { close(released) })}
				defer b.release()
				copy(b.content, name)
				layer := b.Blob("app", "text/plain", b.content)
				b.On("GET", byRange(registrytest.Stall(arrived, released), ranged))
				b.hangUp("") // Once the transfer is under way, the requests that follow don't depend on timing.
				test(b)
				b.release()
				m.cluster.Eventually(FormTimeout, "the blob is cached", func() error {
					_, err := m.node.Metadata().Blob(t.Context(), name+"/app", layer.Digest.String())
					return err
				})
				b.wantContent("app/blobs/"+layer.Digest.String(), layer)
			})
		})
	}
	run("plain", size, answerRightly, func(b heldBlob) {
		b.must(nil, b.readRanges(b.content, 0, 2))
		b.want(200, "HEAD app/blobs/"+Digest(b.content), fmt.Sprint(size))
		b.wantRequests("GET", 1)
		b.must(nil, b.readRanges(b.content, 500, 1500, 2000, 2*arrived, size-50, size))
		b.wantRequests("GET", 3)
	})
	run("corrupt", size, registrytest.Corrupt(), func(b heldBlob) {
		if b.readRanges(b.content, size-50, size) == nil {
			b.t.Error("the range is not the one that the upstream has sent")
		}
	})
	for name, fault := range map[string]registrytest.Fault{"cut-once": registrytest.Cut(10), "fails-once": registrytest.Status(503)} {
		run(name, size, registrytest.Times(1, fault), func(b heldBlob) {
			b.must(nil, b.readRanges(b.content, size-50, size))
			b.wantRequests("GET", 3)
		})
	}
	shift := func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		q.Header.Set("Range", "bytes=0-49")
		next(w, q)
	}
	for name, fault := range map[string]registrytest.Fault{"ignores": ignoreRange, "shifts": shift, "fails": registrytest.Status(500)} {
		run(name, size, fault, func(b heldBlob) {
			done := make(chan error, 1)
			go func() { done <- b.readRanges(b.content, size-50, size) }()
			result := map[bool]string{true: "failed", false: "unusable"}[name == "fails"]
			tries := map[bool]int{true: 3, false: 1}[name == "fails"]
			m.cluster.Eventually(FormTimeout, "the node has given up on ranges", func() error {
				return m.wantMetric(fmt.Sprintf(`atoll_upstream_requests_total{kind="range",result=%q,upstream=%q} %d`, result, name, tries))
			})
			b.release()
			b.must(nil, <-done)
		})
	}
	run("hangs", size, registrytest.Hang(), func(b heldBlob) {
		b.On("GET", byRange(answerRightly, registrytest.Before(b.release)))
		b.must(nil, b.readRanges(b.content, size-50, size))
		b.wantRequests("GET", 2)
	})
	run("crowd", 5*size, answerRightly, func(b heldBlob) {
		b.must(nil, b.readRanges(b.content, 1, 5*size))
		b.hangUp("bytes=1-")
		b.wantRequests("GET", 2) // The second large range has come from the transfer.
	})
}

// passesRangesOn is about a blob that has no room on the disk.
func passesRangesOn(t *testing.T, r cachedRegistry) {
	content := Bytes(1, 5<<20)
	path := "/v2/full/app/blobs/" + r.Blob("app", "text/plain", content).Digest.String()
	r.must(nil, r.readRanges(content, 0, 2, 4<<20, 5<<20))
	mend := r.On("GET", registrytest.Corrupt())
	if _, _, err := r.m.Do("GET", path, nil, http.Header{"Range": {"bytes=0-"}}); err == nil {
		t.Error("a wrong blob was passed on whole")
	}
	mend()
	r.On("GET", ignoreRange)
	if _, body, err := r.m.Do("GET", path, nil, http.Header{"Range": {"bytes=5-9"}}); err != nil || !bytes.Equal(body, content) {
		t.Errorf("without ranges at the upstream: %d bytes, %v", len(body), err)
	}
}
