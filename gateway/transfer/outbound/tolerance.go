package outbound

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
)

// Real registries differ from the specification in ways that docker and skopeo never notice. The functions here turn their answers
// into those of the specification. They decide nothing about content: the callers compare all of it with its digest.

// route is what a request is about. Its kind is "manifests", "blobs", "blobs/uploads", "referrers", "tags", or empty.
type route struct{ repository, kind string }

var routeForm = regexp.MustCompile(`^/v2/(.+?)/(manifests|blobs/uploads|blobs|referrers|tags)/[^/]*$`)

func (c *Client) routeOf(r *http.Request) route {
	match := routeForm.FindStringSubmatch(strings.TrimPrefix(r.URL.Path, c.base.Path))
	if match == nil || !sameOrigin(r.URL, c.base) {
		return route{}
	}
	return route{match[1], match[2]}
}

// notOffered has the statuses by which registries say that they don't do something. Harbor before 2.8 answers 401 to everybody who
// asks for referrers, and Amazon's public registry to each HEAD of a blob.
var notOffered = []int{
	http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusNotAcceptable, http.StatusNotImplemented,
}

// tolerate returns the answer that a registry should have given.
func (c *Client) tolerate(r *http.Request, response *http.Response) (*http.Response, error) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return response, nil
	}
	kind := c.routeOf(r).kind
	if r.Method == http.MethodGet && (kind == "manifests" || kind == "tags" || strings.HasSuffix(r.URL.Path, "/v2/_catalog")) && isWebPage(response) {
		response.Body.Close()
		return nil, errWebPage
	}
	switch kind {
	case "blobs":
		return c.tolerateBlob(r, response)
	case "manifests":
		return c.tolerateManifest(r, response)
	case "referrers":
		return c.tolerateReferrers(response)
	case "tags":
		mendLink(r, response)
	}
	return response, nil
}

var errWebPage = errors.New("it answers with a web page, not as a registry: check the URL, and whether a proxy or a login page answers in its place")

// isWebPage looks at the first byte of an answer, since registries send JSON as text/html too. It leaves the body to be read.
func isWebPage(response *http.Response) bool {
	if response.StatusCode != http.StatusOK || sentType(response) != "text/html" {
		return false
	}
	body := bufio.NewReader(response.Body)
	first, _ := body.Peek(1) // The next read has the error.
	response.Body = struct {
		io.Reader
		io.Closer
	}{body, response.Body}
	return string(first) == "<"
}

// doubtsHead reports whether a GET may bring what a HEAD was refused. Nexus and Artifactory say 404 for what they cache, until they
// are asked for the bytes. At a target, 404 is the usual answer.
func (c *Client) doubtsHead(status int) bool {
	return c.role != 0 && (slices.Contains(notOffered, status) || status == http.StatusNotFound && c.role != Target)
}

func (c *Client) tolerateBlob(r *http.Request, response *http.Response) (*http.Response, error) {
	found := response.StatusCode == http.StatusOK
	response.Header.Del(digestHeader) // A blob is compared with the digest that was asked for.
	switch {
	case r.Method == http.MethodGet && found && r.Header.Get("Range") == "":
		response.Body = &continuing{client: c, request: r, body: response.Body}
	case r.Method == http.MethodHead && (c.doubtsHead(response.StatusCode) || found && response.ContentLength < 0):
		response.Body.Close()
		return c.sizeByGet(r)
	}
	return response, nil
}

// tolerateReferrers answers 404 for a registry that lacks the API. The caller looks under the tag then.
func (c *Client) tolerateReferrers(response *http.Response) (_ *http.Response, err error) {
	switch status := response.StatusCode; {
	case status == http.StatusOK:
		if response.Header.Get("Content-Type") != manifests.OCIIndexType {
			if response, _, err = described(response); err != nil {
				return nil, err
			}
		}
		if response.Header.Get("Content-Type") == manifests.OCIIndexType {
			c.hasReferrers.Store(true)
		}
	case c.role == 0 || c.hasReferrers.Load():
	case slices.Contains(notOffered, status), status == http.StatusNotFound && c.role != Upstream:
		if status == http.StatusUnauthorized || status == http.StatusForbidden {
			c.deniesReferrers.Store(true)
		}
		response.Body.Close()
		response.StatusCode, response.Body = http.StatusNotFound, http.NoBody
	}
	return response, nil
}

var nextTags = regexp.MustCompile(`^<?[^>?]*/tags/list(\?[^>;]*)(?:>|;|$)`)

// mendLink keeps the next page of tags at the address of the first. Artifactory and Nexus name paths that only work behind their proxy,
// and old versions of Quay leave the angle brackets out.
func mendLink(r *http.Request, response *http.Response) {
	if link := nextTags.FindStringSubmatch(response.Header.Get("Link")); link != nil {
		first := url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: r.URL.Path}
		response.Header.Set("Link", "<"+first.String()+link[1]+`>; rel="next"`)
	}
}

// sizeByGet answers a HEAD of a blob by asking for its first byte.
func (c *Client) sizeByGet(head *http.Request) (*http.Response, error) {
	r := head.Clone(head.Context())
	r.Method = http.MethodGet
	r.Header.Set("Range", "bytes=0-0")
	response, err := c.send(r)
	if err == nil && (response.StatusCode == http.StatusRequestedRangeNotSatisfiable || response.StatusCode == http.StatusPartialContent && wholeSize(response) < 0) {
		response.Body.Close()
		r.Header.Del("Range")
		response, err = c.send(r)
	}
	if err != nil || response.StatusCode != http.StatusOK && response.StatusCode != http.StatusPartialContent {
		return response, err
	}
	defer response.Body.Close()
	size := response.ContentLength
	if response.StatusCode == http.StatusPartialContent {
		size = wholeSize(response)
	} else if size < 0 {
		if size, err = io.Copy(io.Discard, response.Body); err != nil {
			return nil, err
		}
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, ContentLength: size, Body: http.NoBody, Request: head}, nil
}

// wholeSize returns the size of what a range is from; -1 if the answer does not tell.
func wholeSize(response *http.Response) int64 {
	_, text, _ := strings.Cut(response.Header.Get("Content-Range"), "/")
	if size, err := strconv.ParseInt(text, 10, 64); err == nil {
		return size
	}
	return -1
}
