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

// IsInBase reports whether another image shows that a layer which it shares with an image belongs to that image's base. No two
// images are each other's base, whether they are in the same repository or not.
func IsInBase(layer string, image, other *proto.Manifest, _ bool) bool {
	ours, theirs := LayersOf(image), LayersOf(other)
	shorter := min(len(ours), len(theirs))
	wasFirst := other.GetCreatedUnixMs() < image.GetCreatedUnixMs()
	switch {
	case !slices.Equal(ours[:shorter], theirs[:shorter]):
		return wasFirst
	case len(theirs) < len(ours): // The image is built on the other.
		return true
	case len(theirs) == len(ours): // They differ only in their configs.
		return wasFirst
	}
	return wasFirst && layer == ours[0] // The other may have been built on a copy of the image from elsewhere.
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
