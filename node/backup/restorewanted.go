package backup

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/node/access"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// wantedInterval is the pause between two looks at what clients have asked for.
	wantedInterval = time.Second
	// wantedAtOnce is how many of those are restored side by side, so that a large image holds up no other.
	wantedAtOnce = 4
)

// bringWanted restores the images that clients ask for, beside all others, until ctx ends. It reports nothing: each image still has its
// ordinary turn.
func (r *restore) bringWanted(ctx context.Context) {
	var group errgroup.Group
	group.SetLimit(wantedAtOnce)
	var begun sync.Map
	for r.listed && loop.Sleep(ctx, wantedInterval) == nil {
		answer, _ := r.askList(ctx, access.AwaitedRequest{After: &atoll.AwaitedName{Kind: metadata.AwaitedWanted}})
		for _, wanted := range answer.Names {
			name := wanted.GetRepository() + " " + wanted.GetName()
			if _, isBegun := begun.LoadOrStore(name, true); isBegun {
				continue
			}
			group.Go(func() error {
				defer begun.Delete(name)
				_ = r.bringOne(ctx, wanted.GetRepository(), wanted.GetName())
				_, _ = r.askList(ctx, access.AwaitedRequest{Drop: []*atoll.AwaitedName{wanted}})
				return nil
			})
		}
	}
	_ = group.Wait() // None fails.
}

func (r *restore) bringOne(ctx context.Context, repository, reference string) error {
	manifests, err := r.awaited(ctx, metadata.AwaitedManifest, repository)
	if err != nil {
		return err
	}
	manifest, err := r.archive.ManifestByTag(ctx, repository, reference)
	if strings.Contains(reference, ":") {
		manifest, err = r.archive.Manifest(ctx, repository, reference)
	}
	if err != nil {
		return err
	}
	r.bringAttached(ctx, repository, manifest.GetDigest(), manifests)
	return r.bringAs(ctx, repository, reference, manifest, manifests)
}

// bringAttached comes before the image, which would otherwise count as unsigned. What fails is left to its ordinary turn.
func (r *restore) bringAttached(ctx context.Context, repository, digest string, manifests awaited) {
	referrers, _, _ := r.archive.Referrers(ctx, repository, digest, "", listPage)
	for _, referrer := range referrers {
		_ = r.bringImage(ctx, repository, referrer.GetDigest(), manifests)
	}
	for _, tag := range attachment.Tags(digest) {
		if manifest, err := r.archive.ManifestByTag(ctx, repository, tag); err == nil {
			_ = r.bringAs(ctx, repository, tag, manifest, manifests)
		}
	}
}

// bringAs restores an image by a tag or by its digest.
func (r *restore) bringAs(ctx context.Context, repository, reference string, manifest *atoll.Manifest, manifests awaited) error {
	if err := r.bringImage(ctx, repository, manifest.GetDigest(), manifests); err != nil || reference == manifest.GetDigest() {
		return err
	}
	return r.put(ctx, repository, reference, manifest, http.Header{"If-None-Match": {"*"}})
}

// bringImage restores an awaited manifest after its parts and blobs.
func (r *restore) bringImage(ctx context.Context, repository, digest string, manifests awaited) error {
	read := func(digest string) (*atoll.Manifest, error) {
		if !manifests.has(digest) {
			return nil, nil
		}
		delete(manifests, digest)
		return r.archive.Manifest(ctx, repository, digest)
	}
	bring := func(manifest *atoll.Manifest) error { return r.bringWithBlobs(ctx, repository, manifest) }
	return partsFirst(read, metadata.DirectParts, bring)(digest)
}

func (r *restore) bringWithBlobs(ctx context.Context, repository string, manifest *atoll.Manifest) error {
	var group errgroup.Group
	group.SetLimit(backupConcurrency)
	for _, blob := range blobsOf(manifest) {
		group.Go(func() error {
			if _, err := r.archive.Blob(ctx, repository, blob); errors.Is(err, metadata.ErrBlobUnknown) {
				return nil // A cached image may lack layers.
			}
			return r.blob(ctx, repository, blob)
		})
	}
	if err := cmp.Or(group.Wait(), ctx.Err()); err != nil {
		return err
	}
	return r.putWithTimes(ctx, repository, manifest)
}

func blobsOf(manifest *atoll.Manifest) (digests []string) {
	for _, blob := range slices.Concat(manifest.GetBlobs(), manifest.GetOptionalBlobs()) {
		digests = append(digests, blob.GetDigest())
	}
	return digests
}
