package inventory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// findTime is the time after which a search returns what it has, with the place to go on from.
	findTime = 2 * time.Second
	// findBatch is how many images are looked into between two looks at the clock.
	findBatch = 32
	// maxMatchPackages bounds the packages that are shown of one image.
	maxMatchPackages = 20
)

// Find returns images that have a package, those that were pulled last first. Errors: packages.ErrPlace, metadata.ErrUnavailable.
func (i *Inventory) Find(ctx context.Context, search packages.Search) (*packages.Matches, error) {
	began, w := time.Now(), newWish(search.Name, search.Version)
	images, coverage, err := i.images(ctx, Query{May: search.May}, []wish{w})
	if err == nil {
		images, err = After(images, search.After)
	}
	if err != nil {
		return nil, err
	}
	found := &packages.Matches{Items: []packages.Match{}, Coverage: coverage}
	for len(images) > 0 {
		batch := images[:min(len(images), findBatch, search.Limit-len(found.Items))]
		images = images[len(batch):]
		if err := i.match(ctx, batch, w, found); err != nil {
			return nil, err
		}
		if len(images) > 0 && (len(found.Items) == search.Limit || time.Since(began) > findTime) {
			found.Next = batch[len(batch)-1].Place()
			break
		}
	}
	return found, nil
}

// match adds those of some images that have a package.
func (i *Inventory) match(ctx context.Context, images []Image, w wish, found *packages.Matches) error {
	all := make([]*packages.Contents, len(images))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(foldsAtOnce)
	for n, image := range images {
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
			continue
		}
		if coverage := &found.Coverage; images[n].State == packages.Examined && contents.State != packages.Examined {
			if coverage.Examined--; contents.State == packages.Waiting { // A list can't be read.
				coverage.Waiting++
			} else { // It is too large to fold.
				coverage.NotExamined++
			}
		}
		if len(contents.Packages) == 0 {
			continue
		}
		described, err := i.Describe(ctx, images[n])
		if err == nil {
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
	if err := i.folds.Acquire(ctx, 1); err != nil {
		return true
	}
	defer i.folds.Release(1)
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

// Place returns the image's place in the order of Images, for After.
func (i Image) Place() string {
	return fmt.Sprintf("%d,%d,%s,%s", i.Pulled.UnixMilli(), i.Pushed.UnixMilli(), i.Repository, i.Digest)
}

// After returns those results of Images that follow a place; all for an empty one. Error: packages.ErrPlace.
func After(images []Image, place string) ([]Image, error) {
	if place == "" {
		return images, nil
	}
	parts := strings.Split(place, ",")
	if len(parts) != 4 {
		return nil, packages.ErrPlace
	}
	pulled, pulledErr := strconv.ParseInt(parts[0], 10, 64)
	pushed, pushedErr := strconv.ParseInt(parts[1], 10, 64)
	if pulledErr != nil || pushedErr != nil {
		return nil, packages.ErrPlace
	}
	last := Image{Pulled: time.UnixMilli(pulled), Pushed: time.UnixMilli(pushed), Repository: parts[2], Digest: parts[3]}
	at, there := slices.BinarySearchFunc(images, last, compareImages)
	if there {
		at++
	}
	return images[at:], nil
}
