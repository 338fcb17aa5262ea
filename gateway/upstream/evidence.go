package upstream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// A gate judges a cached image before any client has asked for its signatures or layers, so it has them fetched.

const (
	// maxAttachedBytes bounds the blobs that are fetched for the attachments of one image.
	maxAttachedBytes = 64 << 20
	// storeTimeout bounds the wait between a blob's last byte and its record.
	storeTimeout = time.Minute
)

var storePauses = loop.Backoff{First: 10 * time.Millisecond, Max: time.Second}

// FetchAttached stores the signatures and attestations that the upstream has for a manifest. It goes on after an error, and
// returns the first.
func (u *Upstreams) FetchAttached(ctx context.Context, repository, digest string) (failure error) {
	note := func(err error) {
		if failure == nil && err != nil && !metadata.IsAbsent(err) {
			failure = err
		}
	}
	tag := attachment.Tags(digest)[0]
	names := []string{tag + ".sig", tag + ".att"}
	referrers, warning, err := u.Referrers(ctx, repository, digest)
	if note(err); warning != "" {
		note(errors.New(warning))
	}
	chosen := chooseReferrers(referrers)
	if len(chosen) < len(referrers) {
		note(fmt.Errorf("the upstream has %d referrers for it, of which only %d are fetched", len(referrers), len(chosen)))
	}
	left := uint64(maxAttachedBytes)
	for _, name := range append(names, chosen...) {
		manifest, _, err := u.Manifest(ctx, repository, name)
		if note(err); err != nil || !manifest.GetStoredAsBlob() && !gate.IsEvidence(manifest.GetContent()) {
			continue
		}
		for _, blob := range manifest.GetBlobs() {
			if blob.GetSize() > left {
				note(fmt.Errorf("its attachments have more than %d bytes", maxAttachedBytes))
				continue
			}
			left -= blob.GetSize()
			note(u.fetchBlob(ctx, repository, blob))
		}
	}
	return failure
}

// FetchEvidence is FetchBlobs for a manifest that claims to hold signatures, attestations or SBOMs, and bounds their size.
func (u *Upstreams) FetchEvidence(ctx context.Context, repository string, manifest *proto.Manifest) error {
	left := uint64(maxAttachedBytes)
	for _, blob := range manifest.GetBlobs() {
		if blob.GetSize() > left {
			return fmt.Errorf("it has more than %d bytes", maxAttachedBytes)
		}
		left -= blob.GetSize()
	}
	return u.FetchBlobs(ctx, repository, manifest)
}

// FetchBlobs stores the config and the layers of a manifest.
func (u *Upstreams) FetchBlobs(ctx context.Context, repository string, manifest *proto.Manifest) error {
	for _, blob := range manifest.GetBlobs() {
		if err := u.fetchBlob(ctx, repository, blob); err != nil {
			return err
		}
	}
	return nil
}

// fetchBlob returns once the cluster has a blob.
func (u *Upstreams) fetchBlob(ctx context.Context, repository string, blob *proto.Descriptor) error {
	has := func() error {
		_, err := u.Store.SoundBlob(metadata.WithBarrier(ctx), repository, blob.GetDigest())
		return err
	}
	if err := has(); !metadata.IsAbsent(err) {
		return err
	}
	if err := u.Store.RequireTakesImages(ctx); err != nil {
		return err
	}
	if u.exceedsQuota(repository, blob.GetSize()) {
		return metadata.ErrQuota
	}
	if from, err := u.sourceOf(repository); err == nil { // The transfer itself keeps no pace, since clients may join it.
		if err := from.client.AwaitTurn(ctx); err != nil {
			return err
		}
	}
	if err := u.awaitBlob(ctx, blobName{repository, blob.GetDigest()}); err != nil {
		return err
	}
	return awaitStored(ctx, blob.GetDigest(), has)
}

// awaitStored waits for the record of a blob whose last byte has arrived. Another node may be the one that stores it.
func awaitStored(ctx context.Context, digest string, has func() error) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for pause := storePauses.First; ; pause = storePauses.Next(pause) {
		if err := has(); !metadata.IsAbsent(err) {
			return err
		}
		if loop.Sleep(ctx, pause) != nil {
			return fmt.Errorf("blob %s has arrived, but was not stored", digest)
		}
	}
}
