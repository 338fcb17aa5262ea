package upstream

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/upstream/sighting"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Some images are fetched before a client asks, since the upstream may be away by then.

// maxManifests bounds those of one image, which an upstream can nest and repeat at will.
const maxManifests = 1000

type platform struct{ OS, Architecture, Variant string }

// FetchImage stores an image with all its platforms, and with its signatures where a gate may ask for them.
func (u *Upstreams) FetchImage(ctx context.Context, repository, name string) error {
	return u.fetchImage(ctx, repository, name, nil)
}

// fetchImage leaves out the named platforms that are not wanted, unless wanted is empty.
func (u *Upstreams) fetchImage(ctx context.Context, repository, name string, wanted map[platform]bool) (first error) {
	names := []string{name}
	for i := 0; i < len(names) && ctx.Err() == nil; i++ {
		if len(names) > maxManifests {
			return fmt.Errorf("it lists more than %d manifests: pull the platforms that you need through this registry", maxManifests)
		}
		manifest, _, err := u.Manifest(ctx, repository, names[i])
		if err == nil {
			err = u.FetchBlobs(ctx, repository, manifest)
		}
		if err == nil && len(u.Store.LocalPolicy().Gates(repository)) > 0 {
			err = u.FetchAttached(ctx, repository, manifest.GetDigest())
		}
		first = cmp.Or(first, err)
		platforms := platformsOf(manifest)
		for _, part := range manifest.GetManifests() {
			if named := platforms[part.GetDigest()]; len(wanted) == 0 || named.OS == "" || wanted[named] {
				names = append(names, part.GetDigest())
			}
		}
	}
	return cmp.Or(first, ctx.Err())
}

// platformsOf returns the platforms that an index names, by their digests.
func platformsOf(manifest *proto.Manifest) map[string]platform {
	var index struct {
		Manifests []struct {
			Digest   string
			Platform platform
		}
	}
	_ = json.Unmarshal(manifest.GetContent(), &index) // One that is stored as a blob names none.
	platforms := map[string]platform{}
	for _, part := range index.Manifests {
		platforms[part.Digest] = part.Platform
	}
	return platforms
}

// usedPlatforms says for each platform of an index whether a client has pulled it, which its config shows. In doubt one has.
func (u *Upstreams) usedPlatforms(ctx context.Context, repository string, index *proto.Manifest) map[platform]bool {
	used := map[platform]bool{}
	for digest, named := range platformsOf(index) {
		part, err := u.Store.Manifest(ctx, repository, digest)
		if blobs := part.GetBlobs(); len(blobs) > 0 {
			_, err = u.Store.Blob(ctx, repository, blobs[0].GetDigest())
		}
		used[named] = used[named] || !metadata.IsAbsent(err)
	}
	return used
}

// follow fetches those platforms of an index that were used in an earlier one, and tries again while that fails.
func (u *Upstreams) follow(ctx context.Context, index blobName, earlier *proto.Manifest) error {
	used := u.usedPlatforms(ctx, index.repository, earlier)
	pauses := loop.Backoff{First: time.Minute, Max: time.Hour}
	for failures := 1; len(used) > 0; failures++ {
		if err := u.fetchImage(ctx, index.repository, index.digest, used); err == nil {
			break
		}
		if err := loop.Sleep(ctx, pauses.After(failures)); err != nil {
			return err
		}
	}
	return nil
}

// leaveWithdrawn moves the cached tags on that the upstream has repaired.
func (u *Upstreams) leaveWithdrawn(ctx context.Context, q question, tags []string) (first error) {
	reading := metadata.WithBarrier(ctx)
	for _, q.reference = range tags {
		here, hereErr := u.stored(reading, q.repository, q.reference)
		withdrawn, withdrawnErr := u.Store.LocalIsWithdrawn(q.repository, here.GetDigest())
		seen, seenErr := u.Store.LocalSighting(q.repository, q.reference, sighting.OfUpstream(q.Upstream))
		if err := cmp.Or(hereErr, withdrawnErr, seenErr); err != nil {
			return err
		}
		if withdrawn && len(seen.GetDigests()) > 0 && u.Store.TakesImages() {
			err := u.moveToWhole(ctx, q, here)
			first = cmp.Or(first, err)
		}
	}
	return first
}

// moveToWhole moves a tag once its next image is here for the platforms in use. It could not fall back to a withdrawn one.
func (u *Upstreams) moveToWhole(ctx context.Context, q question, here *proto.Manifest) error {
	next, err := u.chooseImage(ctx, q, true)
	if err != nil || next.Digest == here.GetDigest() {
		return err
	}
	if err := u.fetchImage(ctx, q.repository, next.Digest, u.usedPlatforms(ctx, q.repository, here)); err != nil {
		return err
	}
	if now, err := u.chooseImage(ctx, q, true); err != nil || now.Digest != next.Digest { // The fetch may have taken long.
		return err
	}
	_, err = u.moveTag(ctx, q, here, next.Digest)
	return err
}
