package findings

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/node/security/inventory"
	"github.com/atollregistry/atoll/proto"
)

// A list compares images that the survey lacks for listCompareTime, and gives up on all others after listTime. The rest is shown as
// waiting, and the next request goes on from there.
const (
	listCompareTime = time.Second
	listTime        = 1500 * time.Millisecond
)

// Overviews implements contents.Findings.
func (f *Finder) Overviews(ctx context.Context, repository string, manifests []*proto.Manifest) map[string]*vulnerabilities.Overview {
	ctx, cancel := context.WithTimeout(metadata.WithBarrier(ctx), listTime)
	defer cancel()
	by, err := f.activeFeed(ctx)
	if err != nil {
		return nil
	}
	l := lister{Finder: f, by: by, statements: true, repository: repository, compareUntil: time.Now().Add(listCompareTime)}
	overviews := map[string]*vulnerabilities.Overview{}
	for _, manifest := range manifests {
		if overviews[manifest.GetDigest()] == nil {
			overviews[manifest.GetDigest()] = l.overviewOf(ctx, manifest)
		}
	}
	return overviews
}

// lister makes the overviews of one page.
type lister struct {
	look
	repository   string
	compareUntil time.Time
}

func (l lister) overviewOf(ctx context.Context, manifest *proto.Manifest) *vulnerabilities.Overview {
	parts := manifest.GetManifests()
	if len(parts) == 0 {
		parts = []*proto.Descriptor{{Digest: manifest.GetDigest()}}
	}
	var platforms inventory.Counts
	if limit := 2 * maxPlatforms; len(parts) > limit { // Each platform may have an attestation.
		parts = parts[:limit]
		platforms.NotExamined++
	}
	var found []vulnerabilities.Finding
	var ecosystems []string
	for _, part := range parts {
		counted, err := l.countPart(ctx, part.GetDigest(), &platforms)
		if err != nil {
			platforms.Waiting++
		}
		found = append(found, l.by.survey.findingsOf(counted.flaws)...)
		ecosystems = append(ecosystems, counted.ecosystems...)
	}
	overview := &vulnerabilities.Overview{Counts: vulnerabilities.CountOf(found), Gaps: platforms.Partly > 0, Feed: *l.describeFor(l.by, ecosystems)}
	switch {
	case platforms.Waiting > 0:
		overview.State = vulnerabilities.Waiting
	case platforms.NotExamined > 0 || platforms.Examined == 0:
		overview.State = vulnerabilities.Unavailable
	default:
		overview.State = vulnerabilities.Complete
	}
	return overview
}

// countPart is countImage for whatever an index may list.
func (l lister) countPart(ctx context.Context, digest string, platforms *inventory.Counts) (summary, error) {
	if err := ctx.Err(); err != nil {
		return summary{}, err
	}
	layered, err := l.Store.LocalLayeredImage(l.repository, digest)
	switch {
	case metadata.IsAbsent(err): // A cache has only the platforms that were pulled.
		platforms.Partly++
		return summary{}, nil
	case err != nil:
		return summary{}, err
	case !layered.IsImage:
		if !artifact.KindOf(layered.Manifest).IsAuxiliary() {
			platforms.NotExamined++
		}
		return summary{}, nil
	}
	image := l.Inventory.ImageOf(layered)
	if l.by.survey.images.Contains(summaryKey{image: image.Key()}) {
		return l.countImage(ctx, image, platforms)
	}
	comparing, cancel := context.WithDeadline(ctx, l.compareUntil)
	defer cancel()
	return l.countImage(comparing, image, platforms)
}
