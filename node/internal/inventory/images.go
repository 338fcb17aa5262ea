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
	// Names, unless it is empty, leaves out most images that have no package of any of these names, or from a source of these names.
	// Case does not count.
	Names []string
}

// Image is one platform's manifest in a repository.
type Image struct {
	Repository, Digest string
	// Pulled is zero if it never was.
	Pushed, Pulled time.Time
	State          packages.State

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

// Images returns images, those that were pulled last first, and then those that were pushed last. The coverage counts all images of
// the repositories, whatever Names leaves out. It reads only the state. Error: metadata.ErrUnavailable.
func (i *Inventory) Images(ctx context.Context, query Query) ([]Image, packages.Coverage, error) {
	wishes := make([]wish, len(query.Names))
	for n, name := range query.Names {
		wishes[n] = newWish(name, "")
	}
	return i.images(ctx, query, wishes)
}

func (i *Inventory) images(ctx context.Context, query Query, wishes []wish) (images []Image, coverage packages.Coverage, err error) {
	repositories, err := i.store.RepositoryNames(ctx)
	if err != nil {
		return nil, coverage, err
	}
	repositories = slices.DeleteFunc(slices.Clone(repositories), func(name string) bool {
		return !strings.HasPrefix(name, query.Prefix) || query.May != nil && !query.May(name)
	})
	keys := make([][]filterKey, len(wishes))
	for n, w := range wishes {
		keys[n] = w.keys()
	}
	judge, counts := i.newJudge(), map[packages.State]int{}
	err = i.store.EachLayeredImage(ctx, repositories, func(layered metadata.LayeredImage) {
		image := imageOf(judge, layered, keys)
		if counts[image.State]++; len(wishes) == 0 || len(image.suspects) > 0 {
			images = append(images, image)
		}
	})
	slices.SortFunc(images, compareImages)
	return images, packages.Coverage{
		Examined: counts[packages.Examined], Waiting: counts[packages.Waiting], NotExamined: counts[packages.NotExamined], Off: judge.off != "",
	}, err
}

func imageOf(judge judge, layered metadata.LayeredImage, wished [][]filterKey) Image {
	image := Image{
		Repository: layered.Repository, Digest: layered.Manifest.GetDigest(), State: packages.Examined,
		Pushed: time.UnixMilli(layered.Manifest.GetCreatedUnixMs()), Pulled: layered.Pulled,
	}
	if len(layered.Layers) > maxImageLayers {
		image.State = packages.NotExamined
	}
	for _, layer := range layered.Layers {
		state, _ := judge.layer(layered.Repository, layer)
		image.State, image.revisions = worse(image.State, state), image.revisions+layer.State.GetRevision()
		list := layer.State.GetList()
		if slices.ContainsFunc(wished, func(keys []filterKey) bool { return mayHave(list.GetFilter(), keys) }) {
			image.suspects = append(image.suspects, suspect{layer.GetDigest(), list})
		}
	}
	return image
}

func compareImages(a, b Image) int {
	if order := cmp.Or(b.Pulled.Compare(a.Pulled), b.Pushed.Compare(a.Pushed)); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.Repository, b.Repository), strings.Compare(a.Digest, b.Digest))
}

// Describe returns an image as people are shown it. Errors: those of Read, and metadata.ErrUnavailable.
func (i *Inventory) Describe(ctx context.Context, image Image) (packages.Image, error) {
	shown := packages.Image{Repository: image.Repository, Digest: image.Digest, Tags: []string{}, Pushed: image.Pushed.UTC(), Pulled: image.Pulled.UTC()}
	records, _, err := i.store.ImageRecords(ctx, image.Repository, image.Digest)
	if err != nil {
		return shown, err
	}
	tags, err := i.store.LocalTagsOf(image.Repository, image.Digest, maxShownTags)
	shown.Tags, shown.Platform = append(shown.Tags, tags...), platformOf(records.Config)
	return shown, err
}
