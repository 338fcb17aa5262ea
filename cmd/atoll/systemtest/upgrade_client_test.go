package systemtest

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// clientPatience bounds one request. It is longer than any wait that a node hides from
// its clients.
const clientPatience = time.Minute

// errNoAnswer: the connection was closed before an answer began.
var errNoAnswer = errors.New("no answer")

// registryClient does what docker, podman and the like do, one command after the other: each
// gets a token of its own, and a step whose connection was closed before any answer is done
// again, once. It is for one goroutine.
type registryClient struct {
	// host is HOST:PORT of a node, or of a balancer.
	host         string
	scheme       string
	name, secret string
	token        string
	http         http.Client
	// longest is the longest wait since it was last reset.
	longest wait
	// repeated counts the steps that were done again.
	repeated *atomic.Int64
	// anyBreak also does those steps again that broke off later, as clients do when a node has died.
	anyBreak func() bool
	// backOff stands for the pause before a step is done again.
	backOff func()
}

func newRegistryClient(host, name, secret string) *registryClient {
	return &registryClient{
		host: host, scheme: "http", name: name, secret: secret, repeated: &atomic.Int64{}, anyBreak: func() bool { return false }, backOff: func() {},
		http: http.Client{Timeout: clientPatience, Transport: &http.Transport{DisableCompression: true}},
	}
}

// trusting makes the client use TLS.
func (c *registryClient) trusting(roots *x509.CertPool) *registryClient {
	c.scheme = "https"
	c.http.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
	return c
}

func (c *registryClient) close() { c.http.CloseIdleConnections() }

// wait is how long a client got nothing of what it had asked for: neither an answer nor the next
// bytes of one.
type wait struct {
	what string
	took time.Duration
}

func (w wait) String() string { return w.took.Round(time.Millisecond).String() + " for " + w.what }

// or is the longer one.
func (w wait) or(other wait) wait {
	if other.took > w.took {
		return other
	}
	return w
}

// timedReader notes the longest wait for bytes.
type timedReader struct {
	io.Reader
	longest time.Duration
}

func (r *timedReader) Read(p []byte) (int, error) {
	began := time.Now()
	defer func() { r.longest = max(r.longest, time.Since(began)) }()
	return r.Reader.Read(p)
}

// stepError is an answer that is not the one that the step needs.
type stepError struct {
	status int
	text   string
}

func (e *stepError) Error() string { return e.text }

// statusOf is the status of the answer that an error tells of, 0 if there was none.
func statusOf(err error) int {
	if refused := new(stepError); errors.As(err, &refused) {
		return refused.status
	}
	return 0
}

// do sends a request and returns the answer with its body read. It fails if the answer has
// another status.
func (c *registryClient) do(want int, method, target string, header http.Header, sent []byte) (*http.Response, []byte, error) {
	if !strings.HasPrefix(target, "http") {
		target = c.scheme + "://" + c.host + target
	}
	request, err := http.NewRequest(method, target, bytes.NewReader(sent))
	if err != nil {
		return nil, nil, err
	}
	if header != nil {
		request.Header = header.Clone()
	}
	if request.Header.Get("Authorization") == "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	tries := 0
	request = request.WithContext(httptrace.WithClientTrace(request.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { tries++ }}))
	began := time.Now()
	response, err := c.http.Do(request)
	c.longest = c.longest.or(wait{method + " " + request.URL.Path, time.Since(began)})
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	defer response.Body.Close()
	if response.Request.Response != nil {
		tries-- // one was for the redirect
	}
	c.repeated.Add(int64(tries - 1)) // Go's client repeats a GET by itself
	body := &timedReader{Reader: response.Body}
	content, err := io.ReadAll(body)
	c.longest = c.longest.or(wait{"bytes of " + response.Request.URL.Host + request.URL.Path, body.longest})
	if err != nil {
		return nil, nil, fmt.Errorf("%s %s: read the answer: %w", method, target, err)
	}
	if response.StatusCode != want {
		return nil, nil, &stepError{response.StatusCode, fmt.Sprintf("%s %s: %s, want %d: %s", method, target, response.Status, want, content)}
	}
	return response, content, nil
}

// step does something that can be done again.
func (c *registryClient) step(do func() error) error {
	err := do()
	if errors.Is(err, errNoAnswer) || err != nil && statusOf(err) == 0 && c.anyBreak() {
		c.repeated.Add(1)
		c.backOff()
		if again := do(); again != nil {
			return fmt.Errorf("%w; and before: %w", again, err)
		}
		return nil
	}
	return err
}

// login gets a token for a repository.
func (c *registryClient) login(repository string) error {
	return c.step(func() error {
		basic := &http.Request{Header: http.Header{}}
		basic.SetBasicAuth(c.name, c.secret)
		query := url.Values{"service": {"atoll"}, "scope": {"repository:" + repository + ":pull,push"}}
		_, content, err := c.do(http.StatusOK, http.MethodGet, "/token?"+query.Encode(), basic.Header, nil)
		if err != nil {
			return err
		}
		var reply struct{ Token string }
		if err := json.Unmarshal(content, &reply); err != nil {
			return fmt.Errorf("token: %w: %s", err, content)
		}
		c.token = reply.Token
		return nil
	})
}

// begin begins an upload with its first bytes, and returns where it goes on.
func (c *registryClient) begin(repository string, content []byte) (location string, err error) {
	response, _, err := c.do(http.StatusAccepted, http.MethodPost, "/v2/"+repository+"/blobs/uploads/", nil, nil)
	if err != nil {
		return "", err
	}
	return c.resume(response.Header.Get("Location"), content)
}

// resume adds bytes to an upload.
func (c *registryClient) resume(location string, content []byte) (next string, err error) {
	response, _, err := c.do(http.StatusAccepted, http.MethodPatch, location, nil, content)
	if err != nil {
		return "", err
	}
	return response.Header.Get("Location"), nil
}

// finish ends an upload.
func (c *registryClient) finish(location, digest string) error {
	at, err := url.Parse(location)
	if err != nil {
		return err
	}
	query := at.Query()
	query.Set("digest", digest)
	at.RawQuery = query.Encode()
	_, _, err = c.do(http.StatusCreated, http.MethodPut, at.String(), nil, nil)
	return err
}

// pushBlob uploads a blob. What breaks off begins anew.
func (c *registryClient) pushBlob(repository string, content []byte) error {
	return c.step(func() error {
		location, err := c.begin(repository, content)
		if err != nil {
			return err
		}
		return c.finish(location, digestOf(content))
	})
}

// pushManifest puts a manifest by a tag or by its digest.
func (c *registryClient) pushManifest(repository, reference, mediaType string, content []byte) error {
	return c.step(func() error {
		_, _, err := c.do(http.StatusCreated, http.MethodPut, "/v2/"+repository+"/manifests/"+reference, http.Header{"Content-Type": {mediaType}}, content)
		return err
	})
}

// pushImage logs in and pushes an image under a tag.
func (c *registryClient) pushImage(repository, tag string, image libraryImage) error {
	if err := c.login(repository); err != nil {
		return err
	}
	for blob := range image.blobs() {
		if err := c.pushBlob(repository, *blob); err != nil {
			return err
		}
	}
	return c.pushManifest(repository, tag, ocispec.MediaTypeImageManifest, image.manifest)
}

// pull gets what a path below /v2/ names, and compares it with its digest.
func (c *registryClient) pull(path, digest string) error {
	return c.step(func() error {
		accept := http.Header{"Accept": {ocispec.MediaTypeImageManifest, ocispec.MediaTypeImageIndex}}
		_, content, err := c.do(http.StatusOK, http.MethodGet, "/v2/"+path, accept, nil)
		if err != nil {
			return err
		}
		if got := digestOf(content); got != digest {
			return fmt.Errorf("%s is %s, want %s", path, got, digest)
		}
		return nil
	})
}

// pullImage logs in and pulls an image by a tag.
func (c *registryClient) pullImage(repository, tag string, image libraryImage) error {
	if err := c.login(repository); err != nil {
		return err
	}
	if err := c.pull(repository+"/manifests/"+tag, digestOf(image.manifest)); err != nil {
		return err
	}
	for _, blob := range image.blobs() {
		if err := c.pull(repository+"/blobs/"+blob.Digest.String(), blob.Digest.String()); err != nil {
			return err
		}
	}
	return nil
}
