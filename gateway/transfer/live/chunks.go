package live

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// Some registries, and proxies before them, answer 413 to a large request. oras-go sends each blob in one, so chunks are sent here.

// A chunk is in memory while it is sent. Chunks are halved until the registry takes them; nginx allows 1 MiB unless it is told more.
const firstChunkBytes, leastChunkBytes = 16 << 20, 256 << 10

// putInChunks uploads a blob, and remembers which size of chunks works.
func (r *Registry) putInChunks(ctx context.Context, repository string, blob transfer.Blob) error {
	ctx = auth.AppendScopesForHost(ctx, r.base.Host, auth.ScopeRepository(repository, auth.ActionPull, auth.ActionPush))
	size := cmp.Or(r.chunkBytes.Load(), firstChunkBytes)
	for size >= blob.Size && size > leastChunkBytes { // That much was refused.
		size /= 2
	}
	for ; ; size /= 2 {
		err := r.uploadChunks(ctx, repository, blob, size)
		if err == nil {
			r.chunkBytes.Store(size)
		}
		// GHCR answers 416 to a chunk that is too large.
		status := outbound.Status(err)
		if status != http.StatusRequestEntityTooLarge && status != http.StatusRequestedRangeNotSatisfiable || size <= leastChunkBytes {
			return err
		}
	}
}

func (r *Registry) uploadChunks(ctx context.Context, repository string, blob transfer.Blob, size int64) error {
	content, err := blob.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	at, err := r.beginUpload(ctx, repository)
	chunk := make([]byte, size)
	for offset := int64(0); err == nil && offset < blob.Size; offset += size {
		chunk = chunk[:min(size, blob.Size-offset)]
		if _, err = io.ReadFull(content, chunk); err == nil {
			at, err = r.upload(ctx, http.MethodPatch, at, chunk, offset)
		}
	}
	if err == nil {
		_, err = io.Copy(io.Discard, content) // At its end, it is compared with its digest.
	}
	if err != nil {
		return err
	}
	query := at.Query()
	query.Set("digest", blob.Digest)
	at.RawQuery = query.Encode()
	_, err = r.upload(ctx, http.MethodPut, at, nil, 0)
	return err
}

// TryUpload begins an upload and cancels it, to see whether the registry allows pushes to a repository.
func (r *Registry) TryUpload(ctx context.Context, repository string) error {
	at, err := r.beginUpload(ctx, repository)
	if err == nil {
		_, _ = r.upload(ctx, http.MethodDelete, at, nil, 0) // Those that can't cancel one let it expire.
	}
	return r.explain(err)
}

func (r *Registry) beginUpload(ctx context.Context, repository string) (*url.URL, error) {
	return r.upload(ctx, http.MethodPost, &url.URL{Scheme: r.base.Scheme, Host: r.base.Host, Path: "/v2/" + repository + "/blobs/uploads/"}, nil, 0)
}

// upload sends one request of an upload, and returns where the next one goes.
func (r *Registry) upload(ctx context.Context, method string, at *url.URL, chunk []byte, offset int64) (next *url.URL, err error) {
	q, err := http.NewRequestWithContext(ctx, method, at.String(), bytes.NewReader(chunk))
	if err != nil {
		return nil, err
	}
	if q.Header.Set("Content-Type", "application/octet-stream"); len(chunk) > 0 {
		q.Header.Set("Content-Range", fmt.Sprintf("%d-%d", offset, offset+int64(len(chunk))-1))
	}
	response, err := r.client.Do(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return nil, outbound.ErrorOf(response)
	}
	if next, err = response.Location(); errors.Is(err, http.ErrNoLocation) {
		return at, nil
	} else if err == nil && (next.Scheme != r.base.Scheme || !strings.EqualFold(outbound.HostPort(next), outbound.HostPort(r.base))) {
		return nil, fmt.Errorf("it wants the upload to go on at %s://%s: check its external URL", next.Scheme, next.Host)
	}
	return next, err
}
