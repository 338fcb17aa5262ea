package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

// maxPlatformBytes bounds the name of a platform, which is what somebody has pushed.
const maxPlatformBytes = 64

// platformJSON is a platform, as configs and the entries of indexes have it.
type platformJSON struct{ OS, Architecture, Variant string }

func (p platformJSON) name() string {
	name := strings.Trim(p.OS+"/"+p.Architecture+"/"+p.Variant, "/")
	if len(name) > maxPlatformBytes {
		return ""
	}
	return name
}

// platformOf returns the platform in a config, or nothing.
func platformOf(config []byte) string {
	var platform platformJSON
	_ = json.Unmarshal(config, &platform) // Anything can be pushed as a config.
	return platform.name()
}

// Platforms returns the images that a tag or digest names: one, or those of an index that the repository has, without attestations and the like.
// Errors: metadata.ErrManifestUnknown, ErrRepositoryUnknown, ErrUnavailable.
func (i *Inventory) Platforms(ctx context.Context, repository, reference string) ([]packages.Platform, error) {
	records, _, err := i.store.ImageRecords(ctx, repository, reference)
	if err != nil {
		return nil, err
	}
	if len(records.Manifest.GetManifests()) == 0 {
		return []packages.Platform{{Name: platformOf(records.Config), Digest: records.Manifest.GetDigest()}}, nil
	}
	var index struct {
		Manifests []struct {
			Digest   string
			Platform platformJSON
		}
	}
	if err := i.parseManifest(ctx, repository, records.Manifest, &index); err != nil {
		return nil, fmt.Errorf("read index %s: %w", records.Manifest.GetDigest(), err)
	}
	var platforms []packages.Platform
	for _, entry := range index.Manifests {
		if part := records.Parts[entry.Digest]; part != nil && !onlyServes(part.Manifest) {
			platforms = append(platforms, packages.Platform{Name: entry.Platform.name(), Digest: entry.Digest})
		}
	}
	return platforms, nil
}

// onlyServes reports whether a part of an index is no platform. One that calls itself a cache may still be started.
func onlyServes(part *proto.Manifest) bool {
	kind := artifact.KindOf(part)
	return kind.IsStatement() || kind.IsAuxiliary() && !artifact.MayRun(part)
}
