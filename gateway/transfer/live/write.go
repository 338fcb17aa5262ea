package live

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

var errNeedsChunks = errors.New("the blob is too large for one request")

// mountRefusals are what Harbor and GitLab answer to a mount that they can't do, where they should begin an upload.
var mountRefusals = []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed}

// PutBlob mounts a blob, or else uploads it.
func (r *Registry) PutBlob(ctx context.Context, repository string, blob transfer.Blob) error {
	if r.cluster && blob.Anywhere {
		blob.From = "" // A named source would also be taken from a private project to an open one.
	}
	at := r.repository(repository)
	at.Client = ClientFunc(func(q *http.Request) (*http.Response, error) {
		// oras always names a repository to mount from. Without one this cluster looks in all; others may refuse that.
		if q.Method == http.MethodPost && blob.From == "" {
			if q.URL.RawQuery = ""; r.cluster && blob.Anywhere {
				q.URL.RawQuery = url.Values{"mount": {blob.Digest}}.Encode()
			}
		}
		return r.client.Do(q)
	})
	open := blob.Open
	if size := r.chunkBytes.Load(); size > 0 && blob.Size > size {
		open = func() (io.ReadCloser, error) { return nil, errNeedsChunks }
	}
	err := at.Mount(ctx, v1.Descriptor{Digest: digest.Digest(blob.Digest), Size: blob.Size}, blob.From, open)
	if blob.From != "" && !r.cluster && slices.Contains(mountRefusals, outbound.Status(err)) {
		blob.From = ""
		return r.PutBlob(ctx, repository, blob)
	}
	if errors.Is(err, errNeedsChunks) || outbound.Status(err) == http.StatusRequestEntityTooLarge {
		err = r.putInChunks(ctx, repository, blob)
	}
	return r.explain(err)
}

// PutManifest pushes a manifest. If it has a subject and the registry no API for referrers, oras lists it under sha256-HEX.
func (r *Registry) PutManifest(ctx context.Context, repository string, manifest transfer.Manifest, as transfer.Tagging) error {
	described := v1.Descriptor{MediaType: manifest.MediaType, Digest: digest.Digest(manifest.Digest), Size: int64(len(manifest.Content))}
	name := manifest.Digest
	if as.Tag != "" && described.Digest.Algorithm() == digest.SHA256 { // which is what a push by tag gets
		name = as.Tag
	}
	at := r.repository(repository)
	at.Client = ClientFunc(func(q *http.Request) (*http.Response, error) {
		if as.Copied && q.Method == http.MethodPut {
			q.Header.Set(headers.Copied, "true")
		}
		if r.cluster && !as.Use.Pushed.IsZero() && q.Method == http.MethodPut && path.Base(q.URL.Path) == name {
			headers.SetUsed(q.Header, &proto.SourceUse{PushedUnixMs: as.Use.Pushed.UnixMilli(), PulledUnixMs: as.Use.Pulled.UnixMilli()})
		}
		if as.Tag != "" && q.Method == http.MethodPut && path.Base(q.URL.Path) == name {
			if describeTag(q.Header, as); name != as.Tag {
				q.URL.RawQuery = url.Values{"tag": {as.Tag}}.Encode()
			}
		}
		return r.client.Do(q)
	})
	err := at.PushReference(ctx, described, bytes.NewReader(manifest.Content), name)
	if status := outbound.Status(err); status == http.StatusBadRequest || status == http.StatusNotFound {
		return transfer.Errorf(errors.Join(transfer.ErrRejected, err), "%v", r.explain(err))
	}
	if err != nil || as.Tag == "" || as.Tag == name {
		return r.explain(err)
	}
	tagged, err := r.Resolve(ctx, repository, as.Tag)
	if errors.Is(err, transfer.ErrMissing) || err == nil && tagged.Digest != name {
		return fmt.Errorf("%s gives no tag to a manifest with a sha512 digest", r.name)
	}
	return err
}

func describeTag(header http.Header, as transfer.Tagging) {
	if as.Previous == "" {
		header.Set("If-None-Match", "*")
	} else {
		header.Set("If-Match", strconv.Quote(as.Previous))
	}
	if as.Aged {
		headers.SetPushed(header, as.Pushed)
	}
	if as.Import {
		header.Set(headers.Import, "1")
		header.Set(headers.Earlier, strings.Join(as.Earlier[max(0, len(as.Earlier)-headers.MaxEarlier):], " "))
	}
}

// DeleteTag deletes a tag that points at a manifest, and leaves that. Errors: transfer.ErrMissing, transfer.ErrChanged.
func (r *Registry) DeleteTag(ctx context.Context, repository, tag, manifest string) error {
	at := r.repository(repository)
	at.Client = ClientFunc(func(q *http.Request) (*http.Response, error) {
		q.URL.Path = strings.TrimSuffix(q.URL.Path, manifest) + tag // oras deletes only by digest
		q.Header.Set("If-Match", strconv.Quote(manifest))
		return r.client.Do(q)
	})
	return r.explainRead(at.Manifests().Delete(ctx, v1.Descriptor{Digest: digest.Digest(manifest)}))
}
