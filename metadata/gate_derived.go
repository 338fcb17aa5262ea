package metadata

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// maxLayerSets bounds the platforms of an image whose layers count, and maxOwnLayers those layers of each.
const (
	maxLayerSets = 32
	maxOwnLayers = 16
)

func isBadLayerSet(set *proto.LayerSet) bool {
	layers := set.GetLayers()
	return len(layers) == 0 || len(layers) > maxOwnLayers || slices.ContainsFunc(layers, func(layer string) bool { return !isName(layer) })
}

// platformsOf returns a manifest of a repository or its history, or the images that it lists, and counts those that it leaves out.
func (v view) platformsOf(repository, digest string) (platforms []*proto.Manifest, unknown int, _ error) {
	queue := []string{digest}
	for looks := 0; len(queue) > 0 && len(platforms) < maxLayerSets && looks < 2*maxLayerSets; looks++ {
		manifest, _, err := v.anyManifest(repository, queue[0])
		if err != nil {
			return nil, 0, err
		}
		queue = append(queue[1:], DirectParts(manifest)...)
		if manifest == nil {
			unknown++
		} else if len(manifest.GetBlobs()) > 0 && (looks == 0 || artifact.KindOf(manifest) == artifact.Image) {
			platforms = append(platforms, manifest)
		}
	}
	return platforms, unknown + len(queue), nil
}

func (v view) addPlatforms(c *gate.Case) (err error) {
	if c.Rulings.BansLayers() {
		c.Platforms, _, err = v.platformsOf(c.Repository, c.Digest)
	}
	return err
}

func (v view) banAmong(bans []*proto.Ruling, repository, digest string, now time.Time) (*proto.Ruling, error) {
	c := &gate.Case{Repository: repository, Digest: digest, Rulings: gate.NewRulings(bans), Now: now}
	err := v.addPlatforms(c)
	return c.Ban(), err
}

// LocalBanAmong returns one of some bans that is about a manifest of a repository or its history, or nil.
func (s *Store) LocalBanAmong(bans []*proto.Ruling, repository, digest string) (*proto.Ruling, error) {
	return s.readLocal(func(v view) (*proto.Ruling, error) { return v.banAmong(bans, repository, digest, s.cfg.Now()) })
}

// LayerSearch finds images by their layers, in this node's state.
type LayerSearch struct {
	Store *Store
	// Repository is searched first, also for layers that a cache has not fetched. Others are searched if Among returns true.
	Repository string
	Among      func(repository string) bool
	// Looks bounds the repositories and manifests that are read for one layer.
	Looks int
}

// FoundImage is a manifest that a LayerSearch has found, with one of its tags or of its index's.
type FoundImage struct{ Repository, Digest, Tag string }

// each visits the manifests with a layer until visit returns true, and reports whether it has run out of looks.
func (q LayerSearch) each(layer string, visit func(v view, repository string, manifest *proto.Manifest) (bool, error)) (cutShort bool, err error) {
	err = q.Store.machine.view(func(v view) error {
		others, more, err := v.Suffixes(bucketRepositoriesByBlob, span{Prefix: keyOf(layer, "")}, q.Looks)
		if err != nil {
			return err
		}
		others = slices.DeleteFunc(others, func(other string) bool { return other == q.Repository || !q.Among(other) })
		left, done := q.Looks, false
		for _, repository := range slices.Insert(others, 0, q.Repository) {
			err := v.Scan(bucketBlobReferences, span{Prefix: keyOf(repository, layer, "")}, func(digest, _ []byte) error {
				if left--; left < 0 || done {
					return errStop
				}
				manifest, _, err := v.anyManifest(repository, string(digest))
				if err == nil {
					done, err = visit(v, repository, manifest)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		cutShort = more || left < 0
		return nil
	})
	return cutShort, err
}

// OwnLayers returns the layers that each platform of an image in the Repository has beyond its base, and counts the parts that are not
// here. A set is empty if its platform has none. A layer of the base that is taken for an own one only makes fewer images match.
func (q LayerSearch) OwnLayers(digest string) (sets []*proto.LayerSet, unknown int, err error) {
	var platforms []*proto.Manifest
	err = q.Store.machine.view(func(v view) error {
		platforms, unknown, err = v.platformsOf(q.Repository, digest)
		return err
	})
	for _, platform := range platforms {
		own := slices.DeleteFunc(gate.LayersOf(platform), func(layer string) (inBase bool) {
			_, searchErr := q.each(layer, func(v view, repository string, other *proto.Manifest) (bool, error) {
				isSibling := slices.ContainsFunc(platforms, func(p *proto.Manifest) bool { return p.GetDigest() == other.GetDigest() })
				if isSibling || !gate.IsInBase(layer, platform, other, repository == q.Repository) {
					return false, nil
				}
				suspect, err := v.isSuspect(q.Store.LocalRulings(), repository, other.GetDigest())
				inBase = !suspect
				return inBase, err
			})
			err = cmp.Or(err, searchErr)
			return inBase
		})
		sets = append(sets, &proto.LayerSet{Layers: own[max(0, len(own)-maxOwnLayers):]})
	}
	return sets, unknown, err
}

// isSuspect reports whether a manifest or its index is banned or withdrawn. The images of one hijack share layers.
func (v view) isSuspect(rulings *gate.Rulings, repository, digest string) (bool, error) {
	indexes, err := v.indexesOf(repository, digest)
	suspect := rulings.Ban(repository, digest, time.Now()) != nil
	for _, image := range append(indexes, digest) {
		withdrawn, withdrawnErr := v.isWithdrawn(repository, image)
		suspect, err = suspect || withdrawn, cmp.Or(err, withdrawnErr)
	}
	return suspect, err
}

// Derived returns the manifests that have all layers of one of the sets, and whether there may be more.
func (q LayerSearch) Derived(sets []*proto.LayerSet) (found []FoundImage, more bool, _ error) {
	for _, own := range sets {
		layers := own.GetLayers()
		if len(layers) == 0 {
			continue
		}
		cutShort, err := q.each(layers[len(layers)-1], func(v view, repository string, manifest *proto.Manifest) (bool, error) {
			if !gate.HasLayers(gate.LayersOf(manifest), layers) {
				return false, nil
			}
			image := FoundImage{Repository: repository, Digest: manifest.GetDigest()}
			indexes, err := v.indexesOf(repository, image.Digest)
			for _, named := range slices.Insert(indexes, 0, image.Digest) {
				tags, _, tagsErr := v.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(repository, named, "")}, 1)
				image.Tag, err = cmp.Or(image.Tag, cmp.Or(tags...)), cmp.Or(err, tagsErr)
			}
			found = append(found, image)
			return false, err
		})
		if more = more || cutShort; err != nil {
			return nil, false, err
		}
	}
	slices.SortFunc(found, func(a, b FoundImage) int {
		return cmp.Or(strings.Compare(a.Repository, b.Repository), strings.Compare(a.Tag, b.Tag), strings.Compare(a.Digest, b.Digest))
	})
	return slices.Compact(found), more, nil
}

// LocalDerivedIn is LayerSearch.Derived for a single repository.
func (s *Store) LocalDerivedIn(repository string, sets []*proto.LayerSet) ([]FoundImage, error) {
	found, _, err := LayerSearch{Store: s, Repository: repository, Among: func(string) bool { return false }, Looks: pageRecords}.Derived(sets)
	return found, err
}
