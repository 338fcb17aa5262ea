// Package smallblob reads stored blobs that fit into memory, such as configs, signatures and large manifests.
package smallblob

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/proto"
)

// ErrDamaged says that the bytes of a blob don't match its digest.
var ErrDamaged = errors.New("damaged on this node: pull it to have it repaired")

// Source reads the bytes of blobs. *blobstore.Store is one.
type Source interface {
	Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error)
}

// Read returns the bytes of a blob, if it has at most limit and they match its digest.
func Read(ctx context.Context, source Source, blob *proto.Blob, limit uint64) ([]byte, error) {
	if blob.GetSize() > limit {
		return nil, fmt.Errorf("blob %s has %d bytes, and only up to %d are read", blob.GetDigest(), blob.GetSize(), limit)
	}
	content, err := Head(ctx, source, blob, limit)
	if err == nil && !reference.HasDigest(content, blob.GetDigest()) {
		return nil, fmt.Errorf("blob %s is %w", blob.GetDigest(), ErrDamaged)
	}
	return content, err
}

// Head returns up to limit bytes from the start of a blob. It does not check the digest.
func Head(ctx context.Context, source Source, blob *proto.Blob, limit uint64) ([]byte, error) {
	content := make([]byte, min(blob.GetSize(), limit))
	body, err := source.Read(ctx, blob.GetExtents(), 0, uint64(len(content)))
	if err != nil {
		return nil, err
	}
	defer body.Close()
	if _, err := io.ReadFull(body, content); err != nil {
		return nil, err
	}
	return content, nil
}

// Records finds the blob of a manifest that is too large for its record. *metadata.Store is one.
type Records interface {
	ManifestBlob(ctx context.Context, repository, digest string) (*proto.Blob, error)
}

// Manifest returns the bytes of a manifest: from its record, or else by Read.
func Manifest(ctx context.Context, records Records, source Source, repository string, manifest *proto.Manifest) ([]byte, error) {
	if !manifest.GetStoredAsBlob() {
		return manifest.GetContent(), nil
	}
	blob, err := records.ManifestBlob(ctx, repository, manifest.GetDigest())
	if err != nil {
		return nil, err
	}
	return Read(ctx, source, blob, manifests.MaxBytes)
}
