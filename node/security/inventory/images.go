package inventory

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// maxShownTags bounds the tags of one image in a search.
const maxShownTags = 10

// Query says which images are wanted.
type Query struct {
	// May reports whether the asker may see a repository; nil for all.
	May func(repository string) bool
	// Prefix is what the names of repositories begin with, like "team/".
	Prefix string
	// Partial lets each page of a search count only the images that it has come to.
	Partial bool

	// wished are the keys of the package that is looked for, if any.
	wished []filterKey
}

// Image is one platform's manifest in a repository.
type Image struct {
	Repository, Digest string
	// Pulled is zero if it never was.
	Pushed, Pulled time.Time
	Running        bool
	State          packages.State

	place metadata.ImagePlace
	// revisions is the sum of those of its layers' states.
	revisions uint64
	// suspects are the layers whose filters have let the image through.
	suspects []suspect
}

type suspect struct {
	layer string
	list  *proto.StoredList
}

// ImageKey is equal for images with equal contents, also in different repositories, and changes when one of their layers is read.
type ImageKey struct {
	digest    string
	state     packages.State
	revisions uint64
}

// Key returns the image's key.
func (i Image) Key() ImageKey { return ImageKey{i.Digest, i.State, i.revisions} }

// Repositories returns the sorted names of those that a query is about. Error: metadata.ErrUnavailable.
func (i *Inventory) Repositories(ctx context.Context, query Query) ([]string, error) {
	names, err := i.store.RepositoryNames(ctx)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !strings.HasPrefix(name, query.Prefix) || query.May != nil && !query.May(name)
	}), err
}

// Each visits the images of a repository by digest, from this node's state. It ends at the first error of visit.
func (i *Inventory) Each(ctx context.Context, repository string, visit func(Image) error) error {
	judge := i.newJudge()
	for after := ""; ; {
		images, next, err := i.store.LocalLayeredImages(repository, after)
		for n := 0; n < len(images) && err == nil; n++ {
			err = visit(imageOf(judge, images[n], nil))
		}
		if err := cmp.Or(err, ctx.Err()); err != nil || next == "" {
			return err
		}
		after = next
	}
}

// ImageOf returns the image of a manifest that the caller has read itself.
func (i *Inventory) ImageOf(layered metadata.LayeredImage) Image {
	return imageOf(i.newJudge(), layered, nil)
}

func imageOf(judge judge, layered metadata.LayeredImage, wished []filterKey) Image {
	image := Image{
		Repository: layered.Repository, Digest: layered.Manifest.GetDigest(), State: packages.Examined,
		Pushed: time.UnixMilli(layered.Manifest.GetCreatedUnixMs()), Pulled: layered.Pulled, Running: layered.Running, place: layered.Place,
	}
	if len(layered.Layers) > maxImageLayers {
		image.State = packages.NotExamined
	}
	for _, layer := range layered.Layers {
		state, _ := judge.layer(layered.Repository, layer)
		image.State, image.revisions = worse(image.State, state), image.revisions+layer.State.GetRevision()
		list := layer.State.GetList()
		if wished != nil && mayHave(list.GetFilter(), wished) {
			image.suspects = append(image.suspects, suspect{layer.GetDigest(), list})
		}
	}
	return image
}

// Describe returns an image as people are shown it. Errors: those of Read, and metadata.ErrUnavailable.
func (i *Inventory) Describe(ctx context.Context, image Image) (packages.Image, error) {
	shown := packages.Image{Repository: image.Repository, Digest: image.Digest, Tags: []string{}, Pushed: image.Pushed.UTC(), Pulled: image.Pulled.UTC()}
	records, _, err := i.store.ImageRecords(ctx, image.Repository, image.Digest)
	if err != nil {
		return shown, err
	}
	if i.SeesPlaces != nil && i.SeesPlaces(ctx, image.Repository) {
		if shown.Running, err = i.store.LocalPlaces(image.Repository, image.Digest); err != nil {
			return shown, err
		}
	}
	tags, err := i.store.LocalTagsOf(image.Repository, image.Digest, maxShownTags)
	shown.Tags, shown.Platform = append(shown.Tags, tags...), platformOf(records.Config)
	return shown, err
}
