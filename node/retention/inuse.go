package retention

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/retention"
)

// This file has what a plan says beside its deletions: which of them are in use, and what a rule can't take.

// lastPulls returns the last pull of each tag that is in use. A pull by its image's digest counts, since nobody knows which tag was meant.
func (v *verdict) lastPulls() map[string]time.Time {
	byDigest := make(map[string]time.Time, len(v.inventory.Images))
	for _, image := range v.inventory.Images {
		byDigest[image.Digest] = image.Pulled.LastByDigest
	}
	pulls := map[string]time.Time{}
	for _, tag := range v.inventory.Tags {
		last := slices.MaxFunc([]time.Time{tag.Pulled.Last, byDigest[tag.Digest]}, time.Time.Compare)
		if metadata.InUse(false, last, v.inventory.Now) {
			pulls[tag.Name] = last
		}
	}
	return pulls
}

// findImmutable finds the tags that the rules would take if they were not immutable.
func (v *verdict) findImmutable(tags []retention.Tag, images []retention.Image) {
	isImmutable := map[string]bool{}
	tags = slices.Clone(tags)
	for i, tag := range tags {
		if tag.Immutable {
			isImmutable[tag.Name] = true
			tags[i].Immutable = false
		}
	}
	if len(isImmutable) == 0 {
		return
	}
	for _, d := range retention.DecideBy(v.inventory.Outages.Due, v.rules, tags, images, v.inventory.Now) {
		if isImmutable[d.Tag] {
			addToSample(&v.immutable, d.Tag)
		}
	}
}

func addToSample(sample *projects.TagSample, tag string) {
	sample.Count++
	if sample.Count <= sampledTags {
		sample.Names = append(sample.Names, tag)
	}
}
