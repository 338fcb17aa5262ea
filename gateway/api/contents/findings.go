package contents

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Findings knows the vulnerabilities of images.
type Findings interface {
	// Overviews returns those of some images or indexes by digest, in a bounded time; nil without a feed that can be read.
	Overviews(ctx context.Context, repository string, manifests []*proto.Manifest) map[string]*vulnerabilities.Overview
}

// addFindings gives the tags of images their overviews. The items are in the order of their records.
func (c *Contents) addFindings(ctx context.Context, repository string, records []metadata.TagRecords, items []Tag) {
	var images []*proto.Manifest
	for i, item := range items {
		if item.Kind == "image" {
			images = append(images, records[i].Image.Manifest)
		}
	}
	overviews := c.findings.Overviews(ctx, repository, images)
	for i, item := range items {
		items[i].Vulnerabilities = overviews[item.Digest]
	}
}
