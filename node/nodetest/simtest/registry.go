package simtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// registryClient speaks the registry protocol about one repository, as docker does.
type registryClient struct {
	*world
	// server is the URL of a node or an edge.
	server, repository string
	login              *login
	// at is the node that gives out tokens.
	at *machine
	// bytesPerSecond, unless it is 0, makes the client a slow one.
	bytesPerSecond int
}

// answer is a successful one.
type answer struct {
	header http.Header
	body   []byte
}

// isStale reports whether the node has warned that it has no quorum, and so goes by what it last knew.
func (a answer) isStale() bool { return a.header.Get("Warning") != "" }

// do sends a request, with a token if the login uses those. It gets a new token if the one that it has is refused.
func (c registryClient) do(method, target string, body []byte, header ...string) (answer, error) {
	if strings.HasPrefix(target, "/") {
		target = c.server + target
	}
	if !c.login.usesTokens {
		return c.exchange(method, target, body, c.login.sign, header...)
	}
	var got answer
	err := error(&failure{status: http.StatusUnauthorized})
	for attempt := 0; attempt < 3 && statusOf(err) == http.StatusUnauthorized; attempt++ {
		token, known := c.login.tokens[c.repository]
		if !known || attempt > 0 {
			if token, got, err = c.newToken(); err != nil {
				return got, err
			}
		}
		got, err = c.exchange(method, target, body, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }, header...)
	}
	return got, err
}

func (c registryClient) newToken() (string, answer, error) {
	query := url.Values{"service": {"atoll"}, "scope": {"repository:" + c.repository + ":pull,push,delete"}}
	got, err := c.exchange(http.MethodGet, c.at.config.Registry.URL+"/token?"+query.Encode(), nil, c.login.sign)
	var issued struct{ Token string }
	if err == nil {
		err = json.Unmarshal(got.body, &issued)
	}
	if err == nil {
		c.login.tokens[c.repository] = issued.Token
	}
	return issued.Token, got, err
}

func (c registryClient) exchange(method, target string, body []byte, sign func(*http.Request), header ...string) (got answer, err error) {
	request, err := http.NewRequest(method, target, bytes.NewReader(body))
	c.must(err)
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	sign(request)
	client := *c.client
	pace := func(body io.ReadCloser) io.ReadCloser { return body }
	if c.bytesPerSecond > 0 {
		client.Timeout = slowRequestTimeout
		pace = func(body io.ReadCloser) io.ReadCloser { return pacedBody{body, c.bytesPerSecond} }
	}
	if len(body) > 0 {
		request.Body = pace(request.Body)
	}
	c.unlocked(func() {
		var response *http.Response
		if response, err = client.Do(request); err != nil {
			return
		}
		defer response.Body.Close()
		got.header = response.Header
		got.body, err = io.ReadAll(pace(response.Body))
		if response.StatusCode >= http.StatusMultipleChoices {
			err = &failure{response.StatusCode, string(got.body)}
		}
	})
	return got, err
}

func (c registryClient) path(kind, name string) string {
	return fmt.Sprintf("/v2/%s/%s/%s", c.repository, kind, name)
}

// pushBlobs sends the blobs of an image that the repository lacks.
func (c registryClient) pushBlobs(d dice, i *image) error {
	for _, content := range i.blobs {
		id := digest.FromBytes(content).String()
		if _, err := c.do(http.MethodHead, c.path("blobs", id), nil); err == nil {
			continue
		}
		mount := d.oneOf("", "?"+url.Values{"mount": {id}, "from": {d.oneOf(repositories...)}}.Encode())
		if err := c.upload(mount, id, content, d.oneOf(0, 1, 1, 1, 1, 3)); err != nil {
			return err
		}
	}
	return nil
}

// upload sends a blob in so many PATCH requests, or with none in the final PUT, unless the query in mount finds it.
func (c registryClient) upload(mount, id string, content []byte, chunks int) error {
	got, err := c.do(http.MethodPost, c.path("blobs", "uploads/"+mount), nil)
	if err == nil && got.header.Get("Docker-Content-Digest") == id {
		return nil
	}
	for sent := 0; err == nil && chunks > 0; chunks-- {
		size := len(content) / chunks
		got, err = c.do(http.MethodPatch, got.header.Get("Location"), content[:size], "Content-Range", fmt.Sprint(sent, "-", sent+size-1))
		sent += size
		content = content[size:]
	}
	if err != nil {
		return err
	}
	location, err := url.Parse(got.header.Get("Location"))
	if err != nil {
		return err
	}
	query := location.Query()
	query.Set("digest", id)
	location.RawQuery = query.Encode()
	_, err = c.do(http.MethodPut, location.String(), content)
	return err
}

func (c registryClient) putManifest(reference string, i *image) error {
	_, err := c.do(http.MethodPut, c.path("manifests", reference), i.manifest, "Content-Type", i.mediaType)
	return err
}

func (c registryClient) deleteManifest(reference string) error {
	_, err := c.do(http.MethodDelete, c.path("manifests", reference), nil)
	return err
}

// push sends a manifest with its blobs, and tells the ledger nothing.
func (c registryClient) push(d dice, tag string, i *image) error {
	if err := c.pushBlobs(d, i); err != nil {
		return err
	}
	return c.putManifest(tag, i)
}

// getManifest returns the image that a tag or a digest names, which must be one that somebody has made.
func (c registryClient) getManifest(reference string) (*image, answer, error) {
	got, err := c.do(http.MethodGet, c.path("manifests", reference), nil, "Accept", v1.MediaTypeImageManifest+", "+v1.MediaTypeImageIndex)
	if err != nil {
		return nil, got, err
	}
	served := c.images[digest.FromBytes(got.body).String()]
	if served == nil || isDigest(reference) && served.digest != reference {
		c.violate(acknowledgedIsServed, "%s serves a wrong manifest for %s %s: %.200q", c.server, c.repository, reference, got.body)
	}
	return served, got, nil
}

// blobError is the failure to read a blob.
type blobError struct {
	digest string
	error
}

func (e blobError) Error() string { return fmt.Sprintf("blob %s: %v", short(e.digest), e.error) }
func (e blobError) Unwrap() error { return e.error }

// getBlobs reads the blobs of an image, which must have the right bytes if they come at all.
func (c registryClient) getBlobs(i *image) error {
	var errs []error
	for _, content := range i.blobs {
		id := digest.FromBytes(content).String()
		got, err := c.do(http.MethodGet, c.path("blobs", id), nil)
		if !bytes.HasPrefix(content, got.body) && statusOf(err) == 0 || err == nil && len(got.body) != len(content) {
			c.violate(acknowledgedIsServed, "%s serves wrong bytes for the blob %s of %s", c.server, id, c.repository)
		}
		if err != nil {
			errs = append(errs, blobError{id, err})
		}
		if err != nil && statusOf(err) == 0 {
			break // The others would take as long.
		}
	}
	return errors.Join(errs...)
}

// pull is for images that the ledger does not follow.
func (c registryClient) pull(reference string) error {
	served, _, err := c.getManifest(reference)
	if err != nil {
		return err
	}
	return c.getBlobs(served)
}

func isDigest(reference string) bool { return strings.Contains(reference, ":") }

// short cuts a digest down to the digits that atoll's reports show, and leaves other names alone.
func short(name string) string {
	if _, hex, found := strings.Cut(name, "sha256:"); found {
		return hex[:12]
	}
	return name
}
