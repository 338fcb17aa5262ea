package inventory

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// maxMatchPackages bounds the packages that are shown of one image.
const maxMatchPackages = 20

// Find returns images that have a package, those that were pulled last first. Errors: packages.ErrPlace, metadata.ErrUnavailable.
func (i *Inventory) Find(ctx context.Context, search packages.Search) (*packages.Matches, error) {
	w := newWish(search.Name, search.Version)
	found := &packages.Matches{Items: []packages.Match{}}
	look := func(ctx context.Context, images []Image, counts *Counts, onPage bool) error {
		if onPage {
			return i.match(ctx, images, w, found, counts)
		}
		for _, image := range images {
			counts.Add(image.State)
			if len(image.suspects) > 0 { // That is reason enough for another page.
				counts.Found++
			}
		}
		return nil
	}
	query := Query{May: search.May, Partial: search.Partial, wished: w.keys()}
	page, err := i.Search(ctx, query, api.Page{After: search.After, Limit: search.Limit}, look)
	if err != nil {
		return nil, err
	}
	found.Next = page.Next
	found.Coverage = packages.Coverage{
		Examined: page.Examined, Waiting: page.Waiting, NotExamined: page.NotExamined, Off: i.whyOff() != "", Incomplete: page.Incomplete,
	}
	return found, nil
}

// match counts some images, and adds those that have a package.
func (i *Inventory) match(ctx context.Context, images []Image, w wish, found *packages.Matches, counts *Counts) error {
	all := make([]*packages.Contents, len(images))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(foldsAtOnce)
	for n, image := range images {
		if len(image.suspects) == 0 {
			continue
		}
		group.Go(func() (err error) {
			if slices.ContainsFunc(image.suspects, func(s suspect) bool { return i.confirms(groupCtx, s, w) }) {
				all[n], err = i.contents(groupCtx, image.Repository, image.Digest, w.matches)
			}
			return unlessGone(err)
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for n, contents := range all {
		if contents == nil {
			counts.Add(images[n].State)
			continue
		}
		counts.Add(contents.State) // It is worse if a list can't be read, or the image is too large to fold.
		if len(contents.Packages) == 0 {
			continue
		}
		described, err := i.Describe(ctx, images[n])
		if err == nil {
			counts.Found++
			shown := min(len(contents.Packages), maxMatchPackages)
			found.Items = append(found.Items, packages.Match{Image: described, State: contents.State, Packages: contents.Packages[:shown], Omitted: len(contents.Packages) - shown})
		}
		if err := unlessGone(err); err != nil {
			return err
		}
	}
	return nil
}

// confirms reports whether a layer's list has a package, or can't be read. Many images share a layer, so this is cheaper than folding.
func (i *Inventory) confirms(ctx context.Context, s suspect, w wish) bool {
	turn, err := i.folds.Acquire(ctx, 1)
	if err != nil {
		return true
	}
	defer turn.Release()
	list, err := i.list(ctx, s.layer, s.list)
	return err != nil || slices.ContainsFunc(list.GetFiles(), func(file *proto.ListedFile) bool { return slices.ContainsFunc(file.GetPackages(), w.matches) })
}

// unlessGone drops the error of an image that was deleted during a search.
func unlessGone(err error) error {
	if errors.Is(err, metadata.ErrManifestUnknown) || errors.Is(err, metadata.ErrRepositoryUnknown) {
		return nil
	}
	return err
}
