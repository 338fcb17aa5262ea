package findings

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/inventory"
)

// maxRanked bounds the images and the vulnerabilities of a ranking.
const maxRanked = 10

var errRestUnused = errors.New("the other images are not in use")

// rank returns the worst images and the commonest vulnerabilities, at the cost of one page of a search.
func (f *Finder) rank(ctx context.Context, query inventory.Query) (*vulnerabilities.Ranking, error) {
	ranking := &vulnerabilities.Ranking{Images: []vulnerabilities.RankedImage{}, Vulnerabilities: []vulnerabilities.Spread{}}
	by, reason, err := f.feedToAsk(ctx)
	if by == nil {
		ranking.Coverage.Reason = reason
		return ranking, err
	}
	ctx = metadata.WithBarrier(ctx)
	r := &ranker{look: look{f, by, true}, spreads: map[string]vulnerabilities.Spread{}}
	query.Partial = true
	page, err := f.Inventory.Search(ctx, query, api.Page{Limit: math.MaxInt}, r.lookInto)
	if err != nil && !errors.Is(err, errRestUnused) {
		return nil, err
	}
	r.counts.Incomplete = page.Incomplete
	ranking.InUse = r.anyInUse
	ranking.Coverage = r.coverage(r.counts)
	ranking.Vulnerabilities = append(ranking.Vulnerabilities, r.commonest()...)
	for _, one := range r.worst {
		image, err := f.Inventory.Describe(ctx, one.image)
		if err == nil {
			ranking.Images = append(ranking.Images, vulnerabilities.RankedImage{Image: image, Counts: one.counts})
		} else if !metadata.IsAbsent(err) {
			return nil, err
		}
	}
	return ranking, nil
}

// ranker gathers a ranking.
type ranker struct {
	look
	anyInUse bool
	counts   inventory.Counts
	worst    []countedImage
	spreads  map[string]vulnerabilities.Spread
}

type countedImage struct {
	image  inventory.Image
	counts vulnerabilities.Counts
}

// lookInto is an inventory.Look. The images in use come first, and if there are some, it ends after them with errRestUnused.
func (r *ranker) lookInto(ctx context.Context, images []inventory.Image, _ *inventory.Counts, _ bool) error {
	for _, image := range images {
		if metadata.InUse(image.Running, image.Pulled, r.Now()) {
			r.anyInUse = true
		} else if r.anyInUse {
			return errRestUnused
		}
		numbers, err := r.flawsOf(ctx, image, &r.counts)
		if err != nil {
			return err
		}
		if len(numbers) > 0 {
			r.add(image, r.by.survey.findingsOf(numbers))
		}
	}
	return nil
}

func (r *ranker) add(image inventory.Image, findings []vulnerabilities.Finding) {
	counted := map[string]bool{}
	for _, finding := range findings {
		spread := r.spreads[finding.ID]
		spread.ID = finding.ID
		spread.Fixable = spread.Fixable || finding.Fix != ""
		if finding.Severity.Rank() >= spread.Severity.Rank() {
			spread.Severity = finding.Severity
		}
		if !counted[finding.ID] {
			counted[finding.ID] = true
			spread.Images++
		}
		r.spreads[finding.ID] = spread
	}
	r.worst = append(r.worst, countedImage{image, vulnerabilities.CountOf(findings)})
	slices.SortStableFunc(r.worst, func(a, b countedImage) int {
		switch {
		case a.image.Running == b.image.Running:
			return worseFirst(a.counts, b.counts)
		case a.image.Running:
			return -1
		}
		return 1
	})
	r.worst = r.worst[:min(len(r.worst), maxRanked)]
}

func worseFirst(a, b vulnerabilities.Counts) int {
	return cmp.Or(b.Critical-a.Critical, b.High-a.High, b.Medium-a.Medium, b.Total()-a.Total())
}

func (r *ranker) commonest() []vulnerabilities.Spread {
	all := slices.SortedFunc(maps.Values(r.spreads), func(a, b vulnerabilities.Spread) int {
		return cmp.Or(b.Images-a.Images, b.Severity.Rank()-a.Severity.Rank(), cmp.Compare(a.ID, b.ID))
	})
	return all[:min(len(all), maxRanked)]
}
