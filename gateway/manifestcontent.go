package gateway

import (
	"context"
	"fmt"
	"io"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// manifestContent returns the bytes of a manifest, verified against its digest. The caller must call release when done
// with them. Fails with ErrManifestDamaged.
func (g *gateway) manifestContent(ctx context.Context, repository string, manifest *proto.Manifest) (content []byte, release func(), err error) {
	digest := manifest.GetDigest()
	if !manifest.GetStoredAsBlob() {
		if !reference.HasDigest(manifest.GetContent(), digest) {
			return nil, nil, fmt.Errorf("manifest %s in its record: %w", digest, refusal.ErrManifestDamaged)
		}
		return manifest.GetContent(), func() {}, nil
	}
	blob, err := g.metadata.ManifestBlob(ctx, repository, digest)
	if err != nil {
		return nil, nil, fmt.Errorf("look up content of manifest %s: %w", digest, err)
	}
	if blob.GetSize() > MaxManifestBytes {
		return nil, nil, fmt.Errorf("manifest %s has %d bytes by its record: %w", digest, blob.GetSize(), refusal.ErrManifestDamaged)
	}
	release, err = g.pulledManifests.Acquire(ctx, int64(blob.GetSize()))
	if err != nil {
		return nil, nil, err
	}
	content, err = g.readManifestBlob(ctx, digest, blob)
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("read manifest %s: %w", digest, err)
	}
	return content, release, nil
}

// readManifestBlob reads a manifest that is stored as a blob. Pull may serve it from a cached file that was never
// checked against a digest: on a mismatch it is read from the shards.
func (g *gateway) readManifestBlob(ctx context.Context, digest string, blob *proto.Blob) ([]byte, error) {
	content := make([]byte, blob.GetSize())
	reader, err := g.blobs.Pull(ctx, digest, blob.GetExtents(), 0, blob.GetSize(), false)
	if err := fill(content, reader, err); err != nil {
		return nil, err
	}
	if reference.HasDigest(content, digest) {
		return content, nil
	}
	g.cfg.Logger.Warn().Str("digest", digest).Msg("manifest does not match its digest; reading it from the shards again")
	reader, err = g.blobs.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
	if err := fill(content, reader, err); err != nil {
		return nil, err
	}
	if !reference.HasDigest(content, digest) {
		return nil, refusal.ErrManifestDamaged
	}
	return content, nil
}

// fill reads content from a reader that was just opened with err, and closes it.
func fill(content []byte, from io.ReadCloser, err error) error {
	if err != nil {
		return err
	}
	defer from.Close() // errors of Close say nothing about what was read
	_, err = io.ReadFull(from, content)
	return err
}

// noteExtended names the lists of signatures that a manifest adds to, if it is stored as a blob. The metadata compares all others.
func (g *gateway) noteExtended(ctx context.Context, put *proto.PutManifest, content []byte) error {
	if !put.GetManifest().GetStoredAsBlob() {
		return nil
	}
	for _, tag := range put.GetTags() {
		if attachment.NamedAfter(tag) == "" {
			continue
		}
		current, err := g.metadata.ManifestByTag(ctx, put.GetRepository(), tag)
		if metadata.IsAbsent(err) {
			continue
		} else if err != nil {
			return err
		}
		earlier, release, err := g.manifestContent(ctx, put.GetRepository(), current)
		if err != nil {
			return err
		}
		if attachment.Extends(content, earlier) {
			put.Extends = append(put.Extends, current.GetDigest())
		}
		release()
	}
	return nil
}
