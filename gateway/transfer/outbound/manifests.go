package outbound

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"path"
	"slices"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

const (
	digestHeader = "Docker-Content-Digest"
	// maxManifestBytes is more than any manifest that atoll stores.
	maxManifestBytes = 2 * manifests.MaxBytes
	unknownType      = "application/octet-stream"
)

var manifestTypes = []string{manifests.OCIManifestType, manifests.OCIIndexType, manifests.DockerManifestType, manifests.DockerListType}

// tolerateManifest gives an answer the length, media type and digest that it lacks. GET may count against a rate limit, so it
// takes the place of a HEAD only if that tells no digest.
func (c *Client) tolerateManifest(r *http.Request, response *http.Response) (_ *http.Response, err error) {
	name, status := path.Base(r.URL.Path), response.StatusCode
	digest := response.Header.Get(digestHeader)
	if reference.CheckDigest(name) == nil { // The caller compares the content with that.
		digest = name
	} else if reference.CheckDigest(digest) != nil {
		digest = ""
	}
	switch head := r.Method == http.MethodHead; {
	case head && (status == http.StatusOK && (digest == "" || response.ContentLength < 0) || status != http.StatusUnauthorized && c.doubtsHead(status)):
		response.Body.Close()
		get := r.Clone(r.Context())
		get.Method = http.MethodGet
		if response, err = c.send(get); err != nil {
			return nil, err
		}
		return c.tolerate(get, response)
	case status != http.StatusOK:
		return response, nil
	case head:
		response.Header.Set("Content-Type", sentType(response))
	default:
		var content []byte
		if response, content, err = described(response); err != nil {
			return nil, err
		}
		digest = cmp.Or(digest, reference.DigestOf(reference.SHA256, content))
	}
	response.Header.Set(digestHeader, digest)
	return response, nil
}

// described reads a manifest, and returns an answer with its length and media type. Of one that is too large, it reads enough for
// the caller to see that.
func described(response *http.Response) (*http.Response, []byte, error) {
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, maxManifestBytes))
	if err != nil {
		return nil, nil, err
	}
	whole := *response
	whole.Body, whole.ContentLength = io.NopCloser(bytes.NewReader(content)), int64(len(content))
	whole.Header.Set("Content-Type", typeOf(content, sentType(response)))
	return &whole, content, nil
}

func sentType(response *http.Response) string {
	sent, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type")) // empty if it is missing or malformed
	return cmp.Or(sent, unknownType)
}

// typeOf returns the media type of a manifest. Its own word counts first, since the digest covers that.
func typeOf(content []byte, sent string) string {
	var shape struct {
		SchemaVersion int
		MediaType     string
		Config        *struct{}
		Manifests     []struct{}
	}
	switch err := json.Unmarshal(content, &shape); {
	case err != nil || shape.SchemaVersion != 2:
	case slices.Contains(manifestTypes, shape.MediaType):
		return shape.MediaType
	case slices.Contains(manifestTypes, sent):
	case shape.Manifests != nil:
		return manifests.OCIIndexType
	case shape.Config != nil:
		return manifests.OCIManifestType
	}
	return sent
}
