package metadata

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// A cached repository has the records of any other, and is filled by the commands of a push. But a manifest comes before its
// blobs, which may never follow. References are indexed whether or not their blobs are there (gc_reference.go), so counts and usage
// are right in either order.

// cachedRestoreLevel is the level from which Apply refuses to restore history into a cached repository.
const cachedRestoreLevel = 3

// noRestoreInCache is the message of that refusal, for a repository and its upstream.
const noRestoreInCache = "%s comes from upstream %s, so nothing is restored there: pull the image again, or remove that upstream first"

// checkNotCached refuses such a restore at every level, and with that message.
func (s *Store) checkNotCached(repository string) error {
	if name, _, _ := strings.Cut(repository, "/"); s.LocalPolicy().Cached(repository) {
		return fmt.Errorf("%w: "+noRestoreInCache, ErrCached, repository, name)
	}
	return nil
}

// checkCached refuses pushes and restores to cached repositories, and what was fetched from an upstream that has changed since.
func (c *commandTx) checkCached(command *proto.Command) error {
	restored := cmp.Or(command.GetRestoreTag().GetRepository(), command.GetRestoreMissing().GetRepository())
	if name, _, _ := strings.Cut(restored, "/"); c.level >= cachedRestoreLevel && c.policy.Cached(restored) {
		return refuse(proto.Refusal_REFUSAL_CACHED, noRestoreInCache, restored, name)
	}
	repository := cmp.Or(command.GetCommitBlob().GetRepository(), command.GetMountBlob().GetRepository(), command.GetPutManifest().GetRepository())
	name, _, _ := strings.Cut(repository, "/")
	if repository == "" || command.GetUpstreamRevision() == 0 {
		if c.policy.Cached(repository) && !command.GetFromBackup() {
			return refuse(proto.Refusal_REFUSAL_CACHED, "%s comes from upstream %s: choose a name outside %[2]s/", repository, name)
		}
		return nil
	}
	var upstream proto.Upstream
	_, err := c.Record(upstreamTable.bucket, keyOf(name), &upstream)
	if err == nil && (upstream.GetRevision() != command.GetUpstreamRevision() || upstream.GetRemoving()) {
		err = refuse(proto.Refusal_REFUSAL_CHANGED, "upstream %s", name)
	}
	return err
}

// HasRepository reports whether a repository exists. Only a no asks other nodes, as CatchUpForContent does. Error: ErrUnavailable.
func (s *Store) HasRepository(ctx context.Context, repository string) (found bool, err error) {
	look := func(v view) (err error) {
		found, err = v.Has(bucketRepositories, keyOf(repository))
		return err
	}
	if err = s.machine.view(look); err == nil && !found {
		err = s.readContent(ctx, look)
	}
	return found, err
}

// SoundBlob is Blob, but a blob that is lost by the records counts as unknown.
func (s *Store) SoundBlob(ctx context.Context, repository, digest string) (*proto.Blob, error) {
	blob, _, err := s.linkedBlob(ctx, repository, digest, true)
	return blob, err
}

// RestOfImage returns the blobs that a repository lacks of the image with a layer. It returns none unless the layer belongs to
// exactly one image there. Error: ErrUnavailable.
func (s *Store) RestOfImage(ctx context.Context, repository, layer string) (missing []*proto.Descriptor, err error) {
	err = s.read(ctx, func(v view) error {
		images, several, err := v.Suffixes(bucketBlobReferences, span{Prefix: keyOf(repository, layer, "")}, 1)
		if err != nil || several || len(images) == 0 {
			return err
		}
		var image proto.Manifest
		if err := v.MustRecord(bucketManifests, keyOf(repository, images[0]), &image); err != nil {
			return err
		}
		for i, blob := range image.GetBlobs() {
			linked, err := v.Has(bucketLinks, keyOf(repository, blob.GetDigest()))
			if err != nil || i == 0 && blob.GetDigest() == layer { // That is the config.
				return err
			}
			if !linked {
				missing = append(missing, blob)
			}
		}
		return nil
	})
	return missing, err
}

const (
	// earlierImages bounds how far EarlierWhole looks back, and wholeDepth how deep into nested indexes.
	earlierImages = 8
	wholeDepth    = 2
)

// EarlierWhole returns the last image of a tag that serves most platforms without the upstream, and is neither withdrawn nor banned.
// It returns nil if none is better than the current one. Error: ErrUnavailable.
func (s *Store) EarlierWhole(ctx context.Context, repository, tag, current string) (earlier *proto.Manifest, err error) {
	err = s.readNamed(ctx, func(v view) error {
		now, nowErr := v.wholePlatforms(repository, current)
		best := worth(now, now)
		changes, err := s.tagChanges(v, repository, tag, lastPlace, earlierImages)
		for _, change := range changes {
			if err != nil || change.GetOldDigest() == "" {
				break
			}
			then, thenErr := v.wholePlatforms(repository, change.GetOldDigest())
			withdrawn, withdrawnErr := v.isWithdrawn(repository, change.GetOldDigest())
			banned := s.LocalRulings().Ban(repository, change.GetOldDigest(), s.cfg.Now()) != nil
			if err = cmp.Or(thenErr, withdrawnErr); err == nil && worth(then, now) > best && !withdrawn && !banned {
				best = worth(then, now)
				earlier, err = v.manifest(repository, change.GetOldDigest())
			}
		}
		return cmp.Or(nowErr, err)
	})
	return earlier, err
}

// worth counts the current image's platforms that are whole in an image. It is 0 if that would take a whole one away.
func worth(image, current map[string]bool) (rank int) {
	for named, whole := range current {
		if image[named] {
			rank++
		} else if whole {
			return 0
		}
	}
	return rank
}

// wholePlatforms says for each platform of an image whether it is whole, and under "any" whether one is. Attestations are left out.
func (v view) wholePlatforms(repository, digest string) (map[string]bool, error) {
	type part struct {
		Digest   string
		Platform struct{ OS, Architecture, Variant string }
	}
	index := struct{ Manifests []part }{[]part{{Digest: digest}}} // What has no list here is its own part, without a platform.
	content, _, err := v.Value(bucketManifestContents, keyOf(repository, digest))
	_ = json.Unmarshal(content, &index)
	whole := map[string]bool{}
	for _, part := range index.Manifests {
		if platform := fmt.Sprint(part.Platform); err == nil && part.Platform.OS != "unknown" && !whole[platform] {
			whole[platform], err = v.hasWholePlatform(repository, part.Digest, wholeDepth)
			whole["any"] = whole["any"] || whole[platform]
		}
	}
	return whole, err
}

// hasWholePlatform reports whether the repository has an image with all its blobs, or an index with such an image.
func (v view) hasWholePlatform(repository, digest string, depth int) (bool, error) {
	var manifest proto.Manifest
	if found, err := v.Record(bucketManifests, keyOf(repository, digest), &manifest); err != nil || !found || depth < 0 {
		return false, err
	}
	for _, part := range manifest.GetManifests() {
		if whole, err := v.hasWholePlatform(repository, part.GetDigest(), depth-1); err != nil || whole {
			return whole, err
		}
	}
	for _, blob := range manifest.GetBlobs() {
		if linked, err := v.Has(bucketLinks, keyOf(repository, blob.GetDigest())); err != nil || !linked {
			return false, err
		}
	}
	return len(manifest.GetManifests()) == 0, nil
}
