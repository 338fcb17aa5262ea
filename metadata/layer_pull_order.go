package metadata

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Searches begin with the images that run, and go on with those that were pulled last. Only a manifest that has been pulled has a record
// in that order. The other images follow by repository and digest, as bucketManifests has them.

// pullOrderLevel is the level from which the state has that order.
const pullOrderLevel = 4

var (
	// bucketManifestsByPull has an empty value for the negated time of the last pull, repository 0 digest.
	bucketManifestsByPull = declareRawBucket("manifests-by-pull", pullOrderLevel, leftOut(ofIndexes))
	// keyPullOrder says how far its backfill has come.
	keyPullOrder = declareRawKey("pull-order", pullOrderLevel, leftOut(ofIndexes))
)

func pullOrderKey(pulled int64, repository, digest string) []byte {
	return timeKey(-pulled, string(keyOf(repository, digest)))
}

// movePull follows a change of the time of a last pull, where 0 is never. Tags have no place in the order.
func (c *commandTx) movePull(repository, reference string, from, to int64) error {
	if c.level < pullOrderLevel || from == to || !isDigest(reference) {
		return nil
	}
	if err := c.Remove(bucketManifestsByPull, pullOrderKey(from, repository, reference)); err != nil || to == 0 {
		return err
	}
	return c.PutValue(bucketManifestsByPull, pullOrderKey(to, repository, reference), nil)
}

func (c *commandTx) sortOldPull(repository, reference string) error {
	activity, err := c.activity(repository, reference)
	if err != nil {
		return err
	}
	return c.movePull(repository, reference, 0, activity.GetPulledUnixMs())
}

// HasPullOrder reports whether this node's state has all that LocalImagesByPull needs.
func (s *Store) HasPullOrder() (bool, error) {
	pending, err := s.readLocal(func(v view) (bool, error) { return v.Has(bucketCluster, []byte(keyPullOrder)) })
	return !pending, err
}

// ImagePlace is a place in the order of LocalImagesByPull.
type ImagePlace struct {
	// PulledUnixMs is 0 among the images that were never pulled, and later than any pull among those that run.
	PulledUnixMs int64
	Repository   string
	// Through is the manifest that was pulled then: the image itself, or an index above it.
	Through, Digest string
}

// runningPlace is ImagePlace.PulledUnixMs among the images that run.
const runningPlace = math.MaxInt64

// FirstImagePlace returns the place before all images.
func FirstImagePlace() ImagePlace { return ImagePlace{PulledUnixMs: runningPlace} }

// behindDigests sorts after every digest.
const behindDigests = "~"

// ImageSlice is a part of the images of some repositories. It may be empty though more follow.
type ImageSlice struct {
	Images []LayeredImage
	// Read is about how many manifests were read for it.
	Read int
	// Next is the place to go on from, or nil at the end. It names no other repository than those that were asked for.
	Next *ImagePlace
}

// LocalImagesByPull returns the images that follow a place in this node's state, first those that run, and then those that were
// pulled last. The repositories must be sorted.
func (s *Store) LocalImagesByPull(ctx context.Context, repositories []string, after ImagePlace) (slice ImageSlice, _ error) {
	if after.PulledUnixMs == 0 {
		return s.neverPulled(repositories, after)
	}
	states := newLayerStates()
	if after.PulledUnixMs == runningPlace {
		running, err := states.running(s, repositories, after)
		if err != nil || running.Next != nil {
			return running, err
		}
		after = ImagePlace{PulledUnixMs: runningPlace - 1}
	}
	for slice.Next == nil { // All pulls so far were in other repositories.
		err := s.machine.view(func(v view) (err error) {
			slice, after, err = states.pulled(v, repositories, after)
			return err
		})
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return ImageSlice{}, err
		}
	}
	return slice, nil
}

// running reads a page of the next repository with images that run. The slice has no Next if there are no more.
func (l *layerStates) running(s *Store, repositories []string, after ImagePlace) (slice ImageSlice, _ error) {
	done := ""
	wanted := func(repository string) bool {
		_, found := slices.BinarySearch(repositories, repository)
		return found && repository != done
	}
	for listed, err := range s.LocalRunning("", &proto.RunningImage{Repository: after.Repository}, wanted) {
		if done = listed.GetRepository(); done != after.Repository {
			after = ImagePlace{PulledUnixMs: runningPlace, Repository: done}
		}
		if err == nil {
			err = s.machine.view(func(v view) error { return l.addRunning(v, after, &slice) })
		}
		if err != nil || slice.Next != nil {
			return slice, err
		}
	}
	return slice, nil
}

// addRunning adds the running images that follow a place in its repository.
func (l *layerStates) addRunning(v view, after ImagePlace, slice *ImageSlice) error {
	digests, err := v.mayRun(after.Repository)
	digests = slices.DeleteFunc(digests, func(digest string) bool { return digest <= after.Digest })
	for _, digest := range digests[:min(len(digests), layeredImagesPage)] {
		slice.Read++
		slice.Next = &ImagePlace{PulledUnixMs: runningPlace, Repository: after.Repository, Digest: digest}
		manifest, err := v.findRecord[*proto.Manifest](bucketManifests, keyOf(after.Repository, digest))
		var image LayeredImage
		if manifest != nil {
			image, err = l.image(v, after.Repository, manifest)
		}
		if err != nil {
			return err
		}
		if image.IsImage && image.Running {
			slice.Images = append(slice.Images, image)
		}
	}
	return err
}

// pulled reads a page of bucketManifestsByPull, and returns how far it has come.
func (l *layerStates) pulled(v view, repositories []string, after ImagePlace) (slice ImageSlice, reached ImagePlace, _ error) {
	rest := span{After: pullOrderKey(after.PulledUnixMs, after.Repository, after.Through)}
	keys, more, err := v.Suffixes(bucketManifestsByPull, rest, layeredImagesPage)
	if err != nil {
		return slice, reached, err
	}
	var places []ImagePlace
	if after.Digest != behindDigests { // An index may have further parts.
		places = append(places, after)
	}
	for _, key := range keys {
		negated, name, err := splitTimeKey([]byte(key))
		if err != nil {
			return slice, reached, err
		}
		repository, digest := splitRepositoryKey(name)
		places = append(places, ImagePlace{PulledUnixMs: -negated, Repository: repository, Through: digest})
	}
	for _, place := range places {
		reached = place
		reached.Digest = behindDigests
		if _, wanted := slices.BinarySearch(repositories, place.Repository); !wanted {
			continue
		}
		slice.Next = new(reached)
		if err := l.addPulledThrough(v, place, &slice); err != nil || slice.Read >= layeredImagesPage {
			return slice, reached, err
		}
	}
	if !more {
		slice.Next = &ImagePlace{}
	}
	return slice, reached, nil
}

// addPulledThrough adds the images whose last use was the pull of a place, and whose digests follow that of the place.
func (l *layerStates) addPulledThrough(v view, after ImagePlace, slice *ImageSlice) error {
	manifests, err := v.manifestWithParts(after.Repository, after.Through)
	if err != nil {
		return err
	}
	slice.Read += len(manifests)
	for _, digest := range slices.Sorted(maps.Keys(manifests)) {
		if _, isImage := layersOf(manifests[digest]); !isImage || digest <= after.Digest {
			continue
		}
		image, err := l.image(v, after.Repository, manifests[digest])
		if err != nil {
			return err
		}
		if image.Place.Through == after.Through && image.Place.PulledUnixMs == after.PulledUnixMs {
			slice.Images = append(slice.Images, image)
		}
	}
	return nil
}

// manifestWithParts returns a manifest and all below it by their digests, with nil for those that are missing.
func (v view) manifestWithParts(repository, top string) (map[string]*proto.Manifest, error) {
	found := map[string]*proto.Manifest{}
	err := v.eachPart(repository, top, func(digest string, manifest *proto.Manifest, live bool) error {
		found[digest] = nil
		if live {
			found[digest] = manifest
		}
		return nil
	})
	return found, err
}

// neverPulled reads a page of one repository.
func (s *Store) neverPulled(repositories []string, after ImagePlace) (ImageSlice, error) {
	at, begun := slices.BinarySearch(repositories, after.Repository)
	if at == len(repositories) {
		return ImageSlice{}, nil
	}
	if !begun {
		after.Digest = ""
	}
	images, next, err := s.LocalLayeredImages(repositories[at], after.Digest)
	slice := ImageSlice{Read: 1 + len(images)}
	slice.Images = slices.DeleteFunc(images, func(image LayeredImage) bool { return image.Place.PulledUnixMs != 0 })
	switch {
	case next != "":
		slice.Read = layeredImagesPage
		slice.Next = &ImagePlace{Repository: repositories[at], Digest: next}
	case at+1 < len(repositories):
		slice.Next = &ImagePlace{Repository: repositories[at+1]}
	}
	return slice, err
}
