package findings

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/inventory"
)

// feedToAsk returns the active feed for a request. Without one it returns nil, and the reason or an error.
func (f *Finder) feedToAsk(ctx context.Context) (by *feed, reason string, err error) {
	if err := f.Store.CatchUpForNames(ctx); err != nil {
		return nil, "", err
	}
	by, err = f.activeFeed(ctx)
	if ctx.Err() != nil || errors.Is(err, metadata.ErrUnavailable) {
		return nil, "", cmp.Or(err, ctx.Err())
	}
	if err != nil {
		_, reason = f.explain(err)
	}
	return by, reason, nil
}

// search returns a page of the images that have a vulnerability.
func (f *Finder) search(ctx context.Context, query inventory.Query, id string, asked api.Page) (*vulnerabilities.Search, error) {
	by, reason, err := f.feedToAsk(ctx)
	if by == nil {
		return &vulnerabilities.Search{Items: []vulnerabilities.Affected{}, Coverage: vulnerabilities.Coverage{Reason: reason}}, err
	}
	s := &searcher{Finder: f, by: by, id: id, items: []vulnerabilities.Affected{}}
	page, err := f.Inventory.Search(ctx, query, asked, s.lookInto)
	if err != nil {
		return nil, err
	}
	return &vulnerabilities.Search{Items: s.items, Next: page.Next, Total: page.Found, Coverage: s.coverage(page.Counts)}, nil
}

// searcher gathers the images of one page.
type searcher struct {
	look
	id    string
	items []vulnerabilities.Affected
}

// lookInto is an inventory.Look.
func (s *searcher) lookInto(ctx context.Context, images []inventory.Image, counts *inventory.Counts, onPage bool) error {
	for _, image := range images {
		numbers, err := s.flawsOf(ctx, image, counts)
		if err != nil {
			return err
		}
		flaws := s.by.survey.allFlaws()
		if !slices.ContainsFunc(numbers, func(number uint32) bool { return flaws[number].hasID(s.id) }) {
			continue
		}
		counts.Found++
		if !onPage {
			continue
		}
		if item, err := s.affected(ctx, s.by, image, s.id); err == nil {
			s.items = append(s.items, item)
		} else if !metadata.IsAbsent(err) {
			return err
		}
	}
	return nil
}

// affected returns an image with its findings of one id.
func (f *Finder) affected(ctx context.Context, by *feed, image inventory.Image, id string) (item vulnerabilities.Affected, err error) {
	contents, err := f.Inventory.Read(ctx, image)
	if err != nil {
		return item, err
	}
	result, err := f.compare(ctx, by, contents)
	if err != nil {
		return item, err
	}
	result.Findings = slices.DeleteFunc(result.Findings, func(finding vulnerabilities.Finding) bool {
		is := func(name string) bool { return strings.EqualFold(name, id) }
		return !is(finding.ID) && !slices.ContainsFunc(finding.Aliases, is)
	})
	mark, err := f.markOf(ctx, image.Repository, image.Digest)
	if err == nil && mark != 0 {
		err = f.applyStatements(ctx, result)
	}
	if item.Findings = append(append([]vulnerabilities.Finding{}, result.Findings...), result.Suppressed...); err == nil {
		item.Image, err = f.Inventory.Describe(ctx, image)
	}
	return item, err
}
