package metadata

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const (
	// layeredImagesPage is how many manifests one read transaction covers.
	layeredImagesPage = 500
	// maxSharedLayers bounds the states that EachLayeredImage keeps for further images with the same layers.
	maxSharedLayers = 10_000
	// maxNamingIndexes bounds the indexes in which LocalTagsOf looks for tags.
	maxNamingIndexes = 8
)

// LayeredImage is a manifest with the states of its layers.
type LayeredImage struct {
	Repository string
	Manifest   *proto.Manifest
	// IsImage is false for indexes, charts, signatures and all else that has no file system.
	IsImage bool
	// Pulled is zero if it never was.
	Pulled time.Time
	// Running says that a site reports it.
	Running bool
	// Layers has each layer once, in no order.
	Layers []ImageLayer
	// Place is its place in the order of LocalImagesByPull.
	Place ImagePlace
}

// ImageLayer is a layer of an image in a repository.
type ImageLayer struct {
	*proto.Descriptor
	// Linked says that the repository has the blob. A manifest can name any digest, so there is no State otherwise.
	Linked bool
	// State is nil if the layer was never queued. Callers must not change it.
	State *proto.LayerState
}

// layerStates reads the states of layers, and remembers them.
type layerStates struct {
	known map[string]*proto.LayerState
}

func newLayerStates() *layerStates {
	return &layerStates{known: map[string]*proto.LayerState{}}
}

func (l *layerStates) of(v view, digest string) (state *proto.LayerState, err error) {
	state, known := l.known[digest]
	if known {
		return state, nil
	}
	if len(l.known) == maxSharedLayers {
		clear(l.known)
	}
	if state, err = v.layer(digest); err == nil {
		l.known[digest] = state
	}
	return state, err
}

func (l *layerStates) image(v view, repository string, manifest *proto.Manifest) (image LayeredImage, err error) {
	layers, isImage := layersOf(manifest)
	image = LayeredImage{Repository: repository, Manifest: manifest, IsImage: isImage, Layers: make([]ImageLayer, len(layers))}
	for i, descriptor := range layers {
		layer := &image.Layers[i]
		layer.Descriptor = descriptor
		if layer.Linked, err = v.Has(bucketLinks, keyOf(repository, descriptor.GetDigest())); err == nil && layer.Linked {
			layer.State, err = l.of(v, descriptor.GetDigest())
		}
		if err != nil {
			return image, err
		}
	}
	image.Place, err = v.lastUse(repository, manifest.GetDigest())
	image.Pulled = timeOf(image.Place.PulledUnixMs)
	if err == nil {
		image.Running, err = v.runs(repository, manifest.GetDigest())
	}
	if image.Running {
		image.Place.PulledUnixMs = runningPlace
	}
	return image, err
}

// lastUse returns when a manifest was pulled last. A client that has a platform asks only for the index from then on, so that counts
// for each of its platforms.
func (v view) lastUse(repository, digest string) (ImagePlace, error) {
	activity, err := v.activity(repository, digest)
	last := ImagePlace{PulledUnixMs: activity.GetPulledUnixMs(), Repository: repository, Through: digest, Digest: digest}
	if err != nil {
		return last, err
	}
	indexes, err := v.indexesOf(repository, digest)
	for i := 0; i < len(indexes) && err == nil; i++ {
		activity, err = v.activity(repository, indexes[i])
		if activity.GetPulledUnixMs() > last.PulledUnixMs {
			last.PulledUnixMs, last.Through = activity.GetPulledUnixMs(), indexes[i]
		}
	}
	return last, err
}

// LocalLayeredImage returns a manifest from this node's state, with its bytes unless they are in a blob. Errors: ErrManifestUnknown,
// ErrRepositoryUnknown.
func (s *Store) LocalLayeredImage(repository, digest string) (image LayeredImage, err error) {
	states := newLayerStates()
	return s.readLocal(func(v view) (LayeredImage, error) {
		manifest, err := v.manifest(repository, digest)
		if err != nil {
			return LayeredImage{}, err
		}
		return states.image(v, repository, manifest)
	})
}

// EachLayeredImage visits the images of some repositories in this node's state, without their bytes. It leaves out all manifests
// that are no images. The state may change meanwhile.
func (s *Store) EachLayeredImage(ctx context.Context, repositories []string, visit func(LayeredImage)) error {
	states, page := newLayerStates(), []LayeredImage(nil)
	for _, repository := range repositories {
		keys := span{Prefix: keyOf(repository, "")}
		for more := true; more; {
			if err := ctx.Err(); err != nil {
				return err
			}
			err := s.machine.view(func(v view) (err error) {
				page, keys.After, err = states.page(v, repository, keys, page[:0])
				return err
			})
			if err != nil {
				return err
			}
			for _, image := range page {
				visit(image)
			}
			more = keys.After != nil
		}
	}
	return nil
}

// LocalLayeredImages is EachLayeredImage for the page of a repository that follows a digest. next is empty at the end.
func (s *Store) LocalLayeredImages(repository, after string) (images []LayeredImage, next string, err error) {
	states := newLayerStates()
	var last []byte
	err = s.machine.view(func(v view) error {
		images, last, err = states.page(v, repository, span{Prefix: keyOf(repository, ""), After: []byte(after)}, nil)
		return err
	})
	return images, string(last), err
}

// page appends the images among some manifests, and returns the digest to go on after; nil at the end.
func (l *layerStates) page(v view, repository string, keys span, images []LayeredImage) (_ []LayeredImage, next []byte, err error) {
	seen := 0
	err = v.scanRecords(bucketManifests, keys, func(_ []byte, manifest *proto.Manifest) error {
		if _, isImage := layersOf(manifest); isImage {
			image, err := l.image(v, repository, manifest)
			if err != nil {
				return err
			}
			images = append(images, image)
		}
		if seen++; seen < layeredImagesPage {
			return nil
		}
		next = []byte(manifest.GetDigest())
		return errStop
	})
	return images, next, err
}

// LocalTagsOf returns at most limit tags that point at a manifest, or at an index that lists it, from this node's state.
func (s *Store) LocalTagsOf(repository, digest string, limit int) ([]string, error) {
	return s.readLocal(func(v view) ([]string, error) { return v.tagsOf(repository, digest, limit) })
}

func (v view) tagsOf(repository, digest string, limit int) (tags []string, err error) {
	indexes, _, err := v.Suffixes(bucketManifestParents, span{Prefix: keyOf(repository, digest, "")}, maxNamingIndexes)
	if err != nil {
		return nil, err
	}
	for _, named := range append([]string{digest}, indexes...) {
		more, _, err := v.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(repository, named, "")}, limit-len(tags))
		if err != nil {
			return nil, err
		}
		tags = append(tags, more...)
	}
	return tags, nil
}
