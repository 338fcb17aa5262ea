package contents

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

// The state has the configs of most images, and indexes say for which platforms their images are. What is left are images with large
// configs, which are read here. A digest names the same bytes forever, so each is read once.

const (
	// knownPlatforms is how many platforms are remembered, of some 150 bytes each.
	knownPlatforms = 20_000
	// platformsAtOnce is how many configs one answer reads at a time, and platformsWait how long it waits for them: a list of tags must
	// not wait for shards that are lost.
	platformsAtOnce = 8
	platformsWait   = time.Second
)

// newKnownPlatforms returns where platforms are remembered, by the config's digest.
func newKnownPlatforms() *lru.Cache[string, string] {
	return bounded.Cache[string, string](knownPlatforms)
}

// platformsOfTags returns the platforms of each tag's image, never nil.
func (c *Contents) platformsOfTags(ctx context.Context, repository string, tags []metadata.TagRecords) map[*metadata.ImageRecords][]string {
	platforms, unread := map[*metadata.ImageRecords][]string{}, map[*metadata.ImageRecords]*proto.Descriptor{}
	for _, tag := range tags {
		if _, described := platforms[tag.Image]; described {
			continue
		}
		platforms[tag.Image] = platformsOf(tag.Image)
		if config := configElsewhere(tag.Image); config != nil {
			unread[tag.Image] = config
		}
	}
	configs := slices.Collect(maps.Values(unread))
	c.readPlatforms(ctx, repository, configs)
	for image, config := range unread {
		if name, _ := c.platforms.Get(config.GetDigest()); name != "" {
			platforms[image] = []string{name}
		}
	}
	return platforms
}

// readPlatforms has c.platforms know the configs, as far as they can be read quickly.
func (c *Contents) readPlatforms(ctx context.Context, repository string, configs []*proto.Descriptor) {
	ctx, cancel := context.WithTimeout(ctx, platformsWait)
	defer cancel()
	var reading errgroup.Group
	reading.SetLimit(platformsAtOnce)
	left := uint64(readBytes)
	for _, config := range configs {
		if c.platforms.Contains(config.GetDigest()) || config.GetSize() > min(left, maxConfigBytes) {
			continue
		}
		left -= config.GetSize()
		reading.Go(func() error {
			content, err := c.newReader(repository).file(ctx, "config", config.GetDigest())
			if err != nil {
				return nil // The image's own page says what is wrong with it.
			}
			var platform platformJSON
			_ = json.Unmarshal(content, &platform) // What is no JSON has no platform.
			c.platforms.Add(config.GetDigest(), platform.name())
			return nil
		})
	}
	_ = reading.Wait() // None returns an error.
}

// configElsewhere returns the config of an image to run that the state does not have; nil for none.
func configElsewhere(image *metadata.ImageRecords) *proto.Descriptor {
	blobs := image.Manifest.GetBlobs()
	if image.Config != nil || len(blobs) == 0 || !artifact.IsImageConfig(image.Manifest.GetArtifactType()) {
		return nil
	}
	return blobs[0]
}
