package diagnosis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

const (
	// sampleBytes is how much of a blob is read.
	sampleBytes = 1 << 20
	// maxManifests bounds the manifests that are asked for on the way from an index to an image.
	maxManifests = 8
)

// Pull tries to read an image by its tag or digest: a manifest, the start of its largest blob, and its referrers. Registries may serve
// small blobs themselves, and redirect only for large ones.
func (t *Trial) Pull(ctx context.Context, repository, name string) {
	var head transfer.Head
	var image *proto.Manifest
	t.Step(ctx, "manifest", func(ctx context.Context) (_ string, err error) {
		if head, err = t.Registry.Resolve(ctx, repository, name); err == nil {
			image, err = t.findImage(ctx, repository, head.Digest)
		}
		if err != nil {
			return "", fmt.Errorf("%s of %s: %w", name, repository, err)
		}
		return fmt.Sprintf("%s of %s is %s", name, repository, head.Digest), nil
	})
	t.Step(ctx, "blob", func(ctx context.Context) (string, error) {
		if len(image.GetBlobs()) == 0 {
			return "", NotChecked("not tried, since the manifest names none")
		}
		largest := slices.MaxFunc(image.GetBlobs(), func(a, b *proto.Descriptor) int { return cmp.Compare(a.GetSize(), b.GetSize()) })
		return t.sample(ctx, repository, largest)
	})
	t.Step(ctx, "referrers", func(ctx context.Context) (string, error) {
		found, err := t.Registry.ListedReferrers(ctx, repository, head.Digest)
		return cmp.Or(t.client.Caveat(), fmt.Sprintf("the image has %d", len(found))), err
	})
}

// Platforms tries whether the image of Pull has one of them.
func (t *Trial) Platforms(ctx context.Context, platforms transfer.Platforms) {
	t.Step(ctx, "platforms", func(context.Context) (string, error) { return "this image would be copied", platforms.Check(t.pulled) })
}

// findImage returns a manifest, or for an index the first image in it that the registry has.
func (t *Trial) findImage(ctx context.Context, repository, digest string) (image *proto.Manifest, err error) {
	queue := []string{digest}
	for i := 0; i < min(len(queue), maxManifests); i++ {
		var manifest transfer.Manifest
		if manifest, err = t.Registry.Manifest(ctx, repository, queue[i]); errors.Is(err, transfer.ErrMissing) {
			continue
		} else if err != nil {
			return nil, err
		}
		if i == 0 {
			t.pulled = manifest.Content
		}
		if image, err = transfer.Parse(manifest); err != nil || len(image.GetManifests()) == 0 {
			return image, err
		}
		for _, listed := range image.GetManifests() {
			queue = append(queue, listed.GetDigest())
		}
	}
	return image, err
}

func (t *Trial) sample(ctx context.Context, repository string, blob *proto.Descriptor) (string, error) {
	body, _, err := t.Registry.Blob(ctx, repository, blob.GetDigest())
	if err != nil {
		return "", err
	}
	defer body.Close()
	content, err := io.ReadAll(io.LimitReader(body, sampleBytes))
	if err == nil && len(content) < sampleBytes && !reference.HasDigest(content, blob.GetDigest()) {
		err = fmt.Errorf("what came for %s has another digest: check whether a proxy answers in the registry's place", blob.GetDigest())
	}
	return fmt.Sprintf("read %d of the %d bytes of %s", len(content), blob.GetSize(), blob.GetDigest()), err
}

// Push tries to begin an upload to a repository.
func (t *Trial) Push(ctx context.Context, repository string) {
	t.Step(ctx, "push", func(ctx context.Context) (string, error) {
		if err := t.Registry.TryUpload(ctx, repository); outbound.Status(err) == http.StatusMethodNotAllowed {
			return "", fmt.Errorf("upload to %s: %w: check that the registry is not read-only, or a cache", repository, err)
		} else if err != nil {
			return "", fmt.Errorf("upload to %s: %w", repository, err)
		}
		return "it accepts uploads to " + repository, nil
	})
}
