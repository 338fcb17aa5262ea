package systemtest

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// weightsPeriod is a prime, so that misplaced cells, pieces and chunks show.
const weightsPeriod = 262_147

// weights is a blob of any size that repeats a pattern, and so takes neither memory nor time to make.
type weights struct {
	pattern []byte
	size    int64
	digest  string
}

func newWeights(size int64) *weights {
	w, sum := &weights{pattern: randomBytes(weightsPeriod), size: size}, sha256.New()
	_, _ = io.Copy(sum, w.part(0, size)) // which can't fail
	w.digest = fmt.Sprintf("sha256:%x", sum.Sum(nil))
	return w
}

func (w *weights) ReadAt(p []byte, offset int64) (n int, _ error) {
	for n < len(p) {
		n += copy(p[n:], w.pattern[(offset+int64(n))%weightsPeriod:])
	}
	return n, nil
}

func (w *weights) part(from, to int64) io.Reader { return io.NewSectionReader(w, from, to-from) }

// modelClient streams blobs to and from a cluster with TLS and logins. It chooses its nodes itself.
type modelClient struct {
	*devCluster
	http  http.Client
	urls  []string
	token string
}

func newModelClient(c *devCluster) *modelClient {
	authority := filetest.ReadBytes(c.t, filepath.Join(c.dir, "registry", "trust", "ca.crt"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	m := &modelClient{devCluster: c, urls: []string{c.node("n1").Registry, c.node("n2").Registry, c.node("n3").Registry}}
	m.http.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: parallelRanges}
	c.t.Cleanup(m.http.CloseIdleConnections)
	m.logIn()
	return m
}

// logIn gets a new token. Requests that are running need none.
func (m *modelClient) logIn() {
	q := m.request(http.MethodGet, 0, "/token?scope=repository:model:pull,push", nil, 0)
	q.SetBasicAuth("admin", shownPassword.FindStringSubmatch(m.out.String())[1])
	response, err := m.do(q)
	must(m.t, err)
	defer response.Body.Close()
	var answer struct{ Token string }
	must(m.t, json.NewDecoder(response.Body).Decode(&answer))
	m.token = answer.Token
}

func (m *modelClient) request(method string, node int, path string, body io.Reader, length int64) *http.Request {
	q, err := http.NewRequestWithContext(m.t.Context(), method, m.urls[node]+path, body)
	must(m.t, err)
	q.ContentLength = length
	q.Header.Set("Authorization", "Bearer "+m.token)
	return q
}

func (m *modelClient) do(q *http.Request) (*http.Response, error) {
	response, err := m.http.Do(q)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return nil, fmt.Errorf("%s %s: %s: %s", q.Method, q.URL, response.Status, text)
	}
	return response, err
}

// upload makes a step of a push at the first node, and returns the location of the next.
func (m *modelClient) upload(method, path string, body io.Reader, length int64) string {
	response, err := m.do(m.request(method, 0, path, body, length))
	must(m.t, err)
	response.Body.Close()
	return response.Header.Get("Location")
}

const modelUploads = "/v2/model/blobs/uploads/"

// pushInOneRequest returns a function that sends the next bytes of a blob. The last ones complete the push.
func (m *modelClient) pushInOneRequest(w *weights) func(from, to int64) {
	body, feed := io.Pipe()
	q, result := m.request(http.MethodPost, 0, modelUploads+"?digest="+w.digest, body, w.size), make(chan error, 1)
	go func() {
		response, err := m.do(q)
		if err == nil {
			response.Body.Close()
		}
		result <- err
	}()
	return func(from, to int64) {
		if _, err := io.CopyBuffer(feed, w.part(from, to), make([]byte, 1<<20)); err != nil || to == w.size {
			feed.Close()
			must(m.t, errors.Join(err, <-result))
		}
	}
}

// pushInChunks is pushInOneRequest with chunks of 100 MB, the smallest that ollama sends.
func (m *modelClient) pushInChunks(w *weights) func(from, to int64) {
	location := m.upload(http.MethodPost, modelUploads, nil, 0)
	return func(from, to int64) {
		for from < to {
			length := min(to-from, 100_000_000)
			location = m.upload(http.MethodPatch, location, w.part(from, from+length), length)
			from += length
		}
		if to == w.size {
			m.upload(http.MethodPut, location+"&digest="+w.digest, nil, 0)
		}
	}
}

// download is a running pull of a blob, or of a range of it.
type download struct {
	io.ReadCloser
	weights       *weights
	position, end int64
}

var errWrongBytes = errors.New("wrong bytes")

func (m *modelClient) download(node int, w *weights, from, to int64) (*download, error) {
	q := m.request(http.MethodGet, node, "/v2/model/blobs/"+w.digest+"?redirect=0", nil, 0)
	if to-from < w.size {
		q.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, to-1))
	}
	response, err := m.do(q)
	if err != nil {
		return nil, err
	}
	return &download{response.Body, w, from, to}, nil
}

// readTo reads and compares the bytes up to an offset.
func (d *download) readTo(offset int64) error {
	for buffer := make([]byte, weightsPeriod); d.position < offset; {
		want := d.weights.pattern[d.position%weightsPeriod:]
		n, err := io.ReadFull(d, buffer[:min(int64(len(want)), offset-d.position)])
		if !bytes.Equal(buffer[:n], want[:n]) {
			err = errWrongBytes
		}
		if err != nil {
			return fmt.Errorf("after byte %d: %w", d.position, err)
		}
		d.position += int64(n)
	}
	return nil
}

func (m *modelClient) pull(node int, w *weights, from, to int64) error {
	d, err := m.download(node, w, from, to)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.readTo(to)
}
