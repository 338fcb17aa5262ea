package gate

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// An image is derived from another if it has all own layers of one of that image's platforms.

// LayersOf returns the digests of a manifest's blobs, without its config.
func LayersOf(manifest *proto.Manifest) (layers []string) {
	blobs := manifest.GetBlobs()
	for _, blob := range slices.Concat(blobs[min(1, len(blobs)):], manifest.GetOptionalBlobs()) {
		layers = append(layers, blob.GetDigest())
	}
	return layers
}

// HasLayers reports whether some layers include all the wanted ones.
func HasLayers(layers, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(layer string) bool { return !slices.Contains(layers, layer) })
}

// IsBaseOf reports whether the layers that another image shares with an image belong to that image's base. They do if the image adds
// layers to the other, or if the other was here first and was not built on the image.
func IsBaseOf(other, image *proto.Manifest) bool {
	theirs, ours := LayersOf(other), LayersOf(image)
	if len(theirs) < len(ours) && slices.Equal(theirs, ours[:len(theirs)]) {
		return true
	}
	isBuiltOnIt := len(theirs) > len(ours) && slices.Equal(ours, theirs[:len(ours)])
	return other.GetCreatedUnixMs() < image.GetCreatedUnixMs() && !isBuiltOnIt
}

// BansLayers reports whether any ban is about derived images.
func (r *Rulings) BansLayers() bool { return len(r.byLayer) > 0 }

// BanOfLayers returns a ban that a manifest falls under as a derived image, or nil.
func (r *Rulings) BanOfLayers(repository string, manifest *proto.Manifest, now time.Time) *proto.Ruling {
	layers := LayersOf(manifest)
	isAmong := func(own *proto.LayerSet) bool { return HasLayers(layers, own.GetLayers()) }
	for _, layer := range layers {
		for _, ban := range r.byLayer[layer] {
			if InForce(ban.Ruling, now) && ban.scope.Has(repository) && slices.ContainsFunc(ban.GetDerived(), isAmong) {
				return ban.Ruling
			}
		}
	}
	return nil
}
