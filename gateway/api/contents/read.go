package contents

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// readBytes bounds what one answer reads from blobs: manifests and configs that are too large for the state.
const readBytes = 8 << 20

// maxManifestValues bounds the values in the manifests of one answer: small ones take many times their size in memory. The most
// descriptors, with ten annotations each, need 54,000.
const maxManifestValues = 65_000

var errManyValues = &api.Error{Status: http.StatusUnprocessableEntity, Code: "invalid",
	Message: fmt.Sprintf("this is not shown, since the image's manifests have more than %d values: pull the manifest to read it", maxManifestValues)}

// errLeftOut: an answer has read enough.
var errLeftOut = errors.New("this is left out, since the image has so much of it: ask for this platform by its digest")

// reader reads what the state does not have of a repository's images. It may do so in several goroutines at once.
type reader struct {
	*Contents
	repository string
	left       atomic.Int64
	values     atomic.Int64
}

func (c *Contents) newReader(repository string) *reader {
	r := &reader{Contents: c, repository: repository}
	r.left.Store(readBytes)
	return r
}

// manifest returns a manifest's bytes, if the answer can afford to parse them.
func (r *reader) manifest(ctx context.Context, manifest *proto.Manifest) ([]byte, error) {
	content, err := r.manifestBytes(ctx, manifest)
	if err != nil {
		return nil, err
	}
	values := int64(bytes.Count(content, []byte(",")))
	if r.values.Add(values) > maxManifestValues {
		r.values.Add(-values)
		return nil, errManyValues
	}
	return content, nil
}

func (r *reader) manifestBytes(ctx context.Context, manifest *proto.Manifest) ([]byte, error) {
	switch {
	case !manifest.GetStoredAsBlob() && len(manifest.GetContent()) == 0:
		return nil, errLeftOut // as the state has read enough of the index
	case !manifest.GetStoredAsBlob():
		return manifest.GetContent(), nil
	}
	blob, err := r.store.ManifestBlob(ctx, r.repository, manifest.GetDigest())
	if err != nil {
		return nil, err
	}
	return r.read(ctx, blob)
}

// file returns the bytes of a config or another small file that is in the repository. name is what it is called in errors.
func (r *reader) file(ctx context.Context, name, digest string) ([]byte, error) {
	blob, err := r.store.Blob(ctx, r.repository, digest)
	if err != nil {
		return nil, err
	}
	if blob.GetSize() > maxConfigBytes {
		return nil, fmt.Errorf("the %s has %d bytes, and is not shown: only up to %d are read", name, blob.GetSize(), maxConfigBytes)
	}
	return r.read(ctx, blob)
}

// errDamaged: a blob's bytes do not have its digest.
var errDamaged = errors.New("its bytes are damaged on this node: pull it to have them repaired")

func (r *reader) read(ctx context.Context, blob *proto.Blob) ([]byte, error) {
	size := int64(blob.GetSize()) // a few MiB at most
	if r.left.Add(-size) < 0 {
		r.left.Add(size)
		return nil, errLeftOut
	}
	content := make([]byte, blob.GetSize())
	from, err := r.blobs.Pull(ctx, blob.GetDigest(), blob.GetExtents(), 0, blob.GetSize(), false)
	if err != nil {
		return nil, err
	}
	defer from.Close() // It has nothing to say about what was read.
	if _, err := io.ReadFull(from, content); err != nil {
		return nil, err
	}
	if !reference.HasDigest(content, blob.GetDigest()) {
		return nil, errDamaged
	}
	return content, nil
}

// isOurs reports whether an error is the cluster's, not the image's: it ends the request.
func isOurs(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, metadata.ErrUnavailable)
}
