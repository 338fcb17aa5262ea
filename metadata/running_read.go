package metadata

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

// These reads answer from this node's state. Below RunningLevel, nothing runs.

const (
	// maxPlacesShown bounds the places that LocalPlaces names.
	maxPlacesShown = 10
	// maxWithConfig bounds the manifests that one ID of an image stands for.
	maxWithConfig = 1000
)

// LocalRunning returns the images on all lists that follow one, which may be nil, by repository, reference and reporter. It has only the
// wanted repositories that begin with a prefix.
func (s *Store) LocalRunning(prefix string, after *proto.RunningImage, wanted func(repository string) bool) iter.Seq2[*proto.RunningImage, error] {
	return func(yield func(*proto.RunningImage, error) bool) {
		rest := span{Prefix: []byte(prefix), After: bytes.TrimPrefix(runningKey(after), []byte(prefix))}
		for {
			var page []*proto.RunningImage
			err := s.machine.view(func(v view) error {
				return v.scanRecords(bucketRunning, rest, func(_ []byte, image *proto.RunningImage) error {
					if page = append(page, image); len(page) == runningAtOnce {
						return errStop
					}
					return nil
				})
			})
			if err != nil {
				yield(nil, err)
			}
			if err != nil || len(page) == 0 {
				return
			}
			for _, image := range page {
				rest.After = runningKey(image)[len(prefix):]
				if !wanted(image.GetRepository()) {
					rest.After = behindKeysOf(image.GetRepository()[len(prefix):])
				} else if !yield(image, nil) {
					return
				}
			}
		}
	}
}

// LocalReportedNames returns a tag or digest, and those under which its image is on lists. With earlier, a tag's former images count too.
func (s *Store) LocalReportedNames(repository, reference string, earlier bool) ([]string, error) {
	return s.readLocal(func(v view) ([]string, error) {
		current, err := v.digestOf(repository, reference)
		digests := []string{current}
		if err == nil && earlier {
			err = s.eachTagChange(v, repository, reference, func(change RecordedChange) bool {
				digests = append(digests, change.GetOldDigest())
				return true
			})
		}
		names := []string{reference}
		for i := 0; i < len(digests) && err == nil; i++ {
			var more []string
			more, err = v.reportedNames(repository, digests[i])
			names = append(names, more...)
		}
		return names, err
	})
}

// LocalPlaces returns where a manifest runs, like "prod: shop/deployment/web". A list that is cut short ends with "and more".
func (s *Store) LocalPlaces(repository, digest string) ([]string, error) {
	return s.readLocal(func(v view) (places []string, _ error) {
		names, err := v.reportedNames(repository, digest)
		for i := 0; i < len(names) && err == nil; i++ {
			err = v.scanRecords(bucketRunning, span{Prefix: keyOf(repository, names[i], "")}, func(_ []byte, image *proto.RunningImage) error {
				if len(image.GetPlaces()) == 0 {
					places = append(places, image.GetReporter())
				}
				for _, place := range image.GetPlaces() {
					places = append(places, image.GetReporter()+": "+place)
				}
				slices.Sort(places)
				if places = slices.Compact(places); len(places) > maxPlacesShown {
					return errStop
				}
				return nil
			})
		}
		if len(places) > maxPlacesShown {
			places = append(places[:maxPlacesShown], "and more")
		}
		return places, err
	})
}

// LocalHoldsTag reports whether reports keep a tag from rules.
func (s *Store) LocalHoldsTag(repository, tag string) (bool, error) {
	return s.readLocal(func(v view) (bool, error) { return v.holdsTag(repository, tag) })
}

// LocalManifestsOf returns the manifests of a repository and its history that a tag, a digest or an engine's ID of an image stands for.
// Most engines take the digest of the config for that ID.
func (s *Store) LocalManifestsOf(repository, name string) (digests []string, err error) {
	err = s.machine.view(func(v view) error {
		digest, err := v.digestOf(repository, name)
		if err != nil || digest == "" {
			return err
		}
		if manifest, _, err := v.anyManifest(repository, digest); err != nil || manifest != nil {
			digests = []string{digest}
			return err
		}
		live, _, liveErr := v.Suffixes(bucketBlobReferences, span{Prefix: keyOf(repository, digest, "")}, maxWithConfig)
		deleted, _, err := v.Suffixes(bucketBlobClaims, span{Prefix: keyOf(digest, historyClaim+repository+"/", "")}, maxWithConfig)
		if digests = live; len(live) == 0 {
			digests = deleted
		}
		return cmp.Or(liveErr, err)
	})
	return digests, err
}

// LocalConfigs returns the digests of the configs of an image's platforms.
func (s *Store) LocalConfigs(repository, digest string) ([]string, error) {
	return s.readLocal(func(v view) (configs []string, _ error) {
		manifests, err := v.manifestWithParts(repository, digest)
		for _, manifest := range manifests {
			if blobs := manifest.GetBlobs(); len(blobs) > 0 && artifact.KindOf(manifest) == artifact.Image {
				configs = append(configs, blobs[0].GetDigest())
			}
		}
		return configs, err
	})
}

// Stock says how much of an image a repository has.
type Stock struct {
	// Manifest has no content, and is nil if the repository lacks it.
	Manifest *proto.Manifest
	// These count its platforms: with all their blobs, without some, and without a manifest.
	Whole, Partial, Absent int
}

// LocalStock returns how much a repository has of the image with a tag or digest.
func (s *Store) LocalStock(repository, reference string) (Stock, error) {
	return s.readLocal(func(v view) (stock Stock, _ error) {
		digest, digestErr := v.digestOf(repository, reference)
		manifests, err := v.manifestWithParts(repository, digest)
		stock.Manifest = manifests[digest]
		for _, manifest := range manifests {
			missing, err := v.missingOf(bucketLinks, repository, manifest.GetBlobs())
			switch {
			case err != nil:
				return stock, err
			case manifest == nil:
				stock.Absent++
			case len(missing) > 0:
				stock.Partial++
			case len(manifest.GetManifests()) == 0:
				stock.Whole++
			}
		}
		return stock, cmp.Or(digestErr, err)
	})
}
