package registrytest

import (
	"crypto/sha256"
	"encoding/json"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

type repository struct {
	blobs, manifests map[digest.Digest]v1.Descriptor // with Data
	referrers        map[digest.Digest][]v1.Descriptor
	tags             map[string]digest.Digest
}

var version = specs.Versioned{SchemaVersion: 2}

func (r *Registry) change(name string, change func(*repository)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.repositories[name] == nil {
		r.repositories[name] = &repository{
			map[digest.Digest]v1.Descriptor{}, map[digest.Digest]v1.Descriptor{}, map[digest.Digest][]v1.Descriptor{}, map[string]digest.Digest{},
		}
	}
	change(r.repositories[name])
}

func describe(mediaType string, data []byte) v1.Descriptor {
	return v1.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(data), Size: int64(len(data)), Data: data}
}

// Blob adds a blob to a repository.
func (r *Registry) Blob(name, mediaType string, data []byte) v1.Descriptor {
	d := describe(mediaType, data)
	r.change(name, func(in *repository) { in.blobs[d.Digest] = d })
	d.Data = nil
	return d
}

// Manifest adds any bytes as a manifest. Here and below, the tag may be empty.
func (r *Registry) Manifest(name, tag, mediaType string, data []byte) v1.Descriptor {
	d := describe(mediaType, data)
	r.change(name, func(in *repository) {
		_, known := in.manifests[d.Digest]
		in.manifests[d.Digest] = d
		d.Data = nil
		var parsed v1.Manifest
		if json.Unmarshal(data, &parsed) == nil && parsed.Subject != nil && !known {
			d.ArtifactType = parsed.ArtifactType
			in.referrers[parsed.Subject.Digest] = append(in.referrers[parsed.Subject.Digest], d)
		}
	})
	if tag != "" {
		r.Tag(name, tag, d.Digest)
	}
	return d
}

// Tag sets or moves a tag.
func (r *Registry) Tag(name, tag string, to digest.Digest) {
	r.change(name, func(in *repository) { in.tags[tag] = to })
}

// Delete removes a tag, or what has a digest.
func (r *Registry) Delete(name, reference string) {
	r.change(name, func(in *repository) {
		delete(in.tags, reference)
		delete(in.manifests, digest.Digest(reference))
		delete(in.blobs, digest.Digest(reference))
	})
}

// Image describes a manifest, and its blobs.
type Image struct {
	v1.Descriptor
	Config v1.Descriptor
	Layers []v1.Descriptor
}

// Image adds an image for this machine's platform. Real clients can unpack it if its layers are made by Layer.
func (r *Registry) Image(name, tag string, layers ...[]byte) Image {
	config := v1.Image{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}}
	image := Image{Layers: []v1.Descriptor{}}
	for _, layer := range layers {
		d := r.Blob(name, v1.MediaTypeImageLayer, layer)
		image.Layers, config.RootFS.DiffIDs = append(image.Layers, d), append(config.RootFS.DiffIDs, d.Digest)
	}
	image.Config = r.Blob(name, v1.MediaTypeImageConfig, encode(config))
	image.Descriptor = r.Manifest(name, tag, v1.MediaTypeImageManifest, encode(v1.Manifest{
		Versioned: version, MediaType: v1.MediaTypeImageManifest, Config: image.Config, Layers: image.Layers,
	}))
	image.Platform = &config.Platform
	return image
}

// For returns an image's descriptor for another platform, like linux/arm/v7.
func (i Image) For(platform string) v1.Descriptor {
	parts := append(strings.Split(platform, "/"), "")
	i.Platform = &v1.Platform{OS: parts[0], Architecture: parts[1], Variant: parts[2]}
	return i.Descriptor
}

// Index adds an index.
func (r *Registry) Index(name, tag string, children ...v1.Descriptor) v1.Descriptor {
	return r.Manifest(name, tag, v1.MediaTypeImageIndex, encode(index(children)))
}

func index(children []v1.Descriptor) v1.Index {
	return v1.Index{Versioned: version, MediaType: v1.MediaTypeImageIndex, Manifests: append([]v1.Descriptor{}, children...)}
}

// Referrer adds an artifact with one layer that refers to subject.
func (r *Registry) Referrer(name string, subject v1.Descriptor, artifactType string, data []byte) Image {
	image := Image{Config: r.Blob(name, v1.MediaTypeEmptyJSON, []byte("{}")), Layers: []v1.Descriptor{r.Blob(name, artifactType, data)}}
	image.Descriptor = r.Manifest(name, "", v1.MediaTypeImageManifest, encode(v1.Manifest{
		Versioned: version, MediaType: v1.MediaTypeImageManifest, ArtifactType: artifactType, Config: image.Config, Layers: image.Layers,
		Subject: &v1.Descriptor{MediaType: subject.MediaType, Digest: subject.Digest, Size: subject.Size},
	}))
	return image
}

// Layer returns a tar archive with one file of so many random bytes, always the same for a name.
func Layer(file string, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(file))).Read(data)
	return filetest.Tar(file, string(data))
}

// DeleteReferrer is Delete for a manifest that also leaves the list of its subject's referrers.
func (r *Registry) DeleteReferrer(name, referrer string) {
	r.Delete(name, referrer)
	r.change(name, func(in *repository) {
		for subject, referrers := range in.referrers {
			in.referrers[subject] = slices.DeleteFunc(referrers, func(d v1.Descriptor) bool { return d.Digest.String() == referrer })
		}
	})
}
