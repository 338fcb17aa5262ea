package simtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// sitePolicy makes tags that begin with v immutable, and has retention delete in repositories that are called builds or ci.
const sitePolicy = `rules:
  - {repositories: ["**"], subjects: ["group:admins"], rights: [admin]}
immutable:
  - {repositories: ["red/**", "blue/**"], tags: ["v*"]}
retention:
  - {repositories: ["*/builds"], keep: {newest: 2}, untagged-after: 3m}
  - {repositories: ["*/ci"], keep: {newest: 1}}
`

// minConfigBytes keeps the sizes of configurations apart from those of the thirds in which any blob may be uploaded.
const minConfigBytes = 600

// The media types of the layers of BuildKit's attestations, and of the signatures of cosign 2 and 3.
const (
	attestationType = "application/vnd.in-toto+json"
	signatureType   = "application/vnd.dev.cosign.simplesigning.v1+json"
	bundleType      = "application/vnd.dev.sigstore.bundle.v0.3+json"
)

var (
	schema       = specs.Versioned{SchemaVersion: 2}
	projectNames = []string{"red", "blue"}
	// repositories are those that the ledger follows. blue/tool gets no immutable tags, so that it can be deleted.
	repositories = []string{"red/app", "red/builds", "blue/app", "blue/tool"}
)

func isImmutable(tag string) bool { return strings.HasPrefix(tag, "v") }

func hasRetention(repository string) bool { return strings.HasSuffix(repository, "/builds") }

func projectOf(repository string) string {
	project, _, _ := strings.Cut(repository, "/")
	return project
}

// content has all that anybody has pushed, or has tried to.
type content struct {
	// images are by digest.
	images map[string]*image
	// layerOfSize has the digests of layers and configurations. No two have one size, so the size in a shard's file tells its blob.
	layerOfSize map[uint64]string
	// bases are layers that several images share.
	bases [][]byte
	// releases has the last index of each repository, and large the images with a large layer.
	releases map[string]*image
	large    []key
	// wants has what clients rely on, by its tag or digest.
	wants map[key]want
	// hijacked has the digests that the hub has withdrawn, with whether they were young then.
	hijacked map[string]bool
	// unrepaired says that the hub has refused the release that was to replace a hijacked image, so its tag is gone.
	unrepaired bool
}

// image is a manifest or an index.
type image struct {
	digest, mediaType string
	manifest          []byte
	// blobs has the configuration last.
	blobs [][]byte
	// parts are what an index lists. helpers are the indexes that the jobs of a matrix build have pushed, each with its own parts.
	parts, helpers, signatures []*image
	// owners are the images that have it as a member.
	owners []*image
	// pulls counts those that have read one member, so that each reads the next.
	pulls int
	// tag is that of a signature which is no referrer.
	tag string
	// architecture is what indexes state for a platform.
	architecture           string
	isPlatform, isReferrer bool
	// tagsPlatforms says that its build gives each platform a tag.
	tagsPlatforms bool
	// banNamesParts says that its ban, if it has one, refuses its parts also where the index is not.
	banNamesParts bool
}

func (i *image) members() []*image { return slices.Concat(i.parts, i.helpers, i.signatures) }

// reference returns the name under which clients push and pull a member.
func (i *image) reference() string { return cmp.Or(i.tag, i.digest) }

func (i *image) descriptor() v1.Descriptor {
	return v1.Descriptor{MediaType: i.mediaType, Digest: digest.Digest(i.digest), Size: int64(len(i.manifest))}
}

func (i *image) String() string {
	if len(i.members()) == 0 {
		return short(i.digest)
	}
	return fmt.Sprintf("%s (parts %s, with own tags %t, indexes of jobs %d, signatures %s)",
		short(i.digest), i.parts, i.tagsPlatforms, len(i.helpers), i.signatures)
}

// newLayer returns bytes that go into the metadata, into full copies or into stripes.
func (w *world) newLayer(d dice, upTo int) []byte {
	size := w.unusedSize(upTo/2 + d.IntN(upTo/2))
	layer := make([]byte, size)
	var seed [32]byte
	copy(seed[:], fmt.Sprint(size, d.Uint64()))
	_, _ = rand.NewChaCha8(seed).Read(layer) // It never fails.
	w.layerOfSize[uint64(size)] = digest.FromBytes(layer).String()
	return layer
}

// newConfig returns an image's configuration. It goes into the metadata, or into full copies while a node is short of space.
func (w *world) newConfig() []byte {
	text := fmt.Sprintf(`{"architecture":"amd64","os":"linux","config":{"Labels":{"name":%q}}}`, w.name("image"))
	size := w.unusedSize(minConfigBytes)
	config := fmt.Appendf(nil, "%-*s", size, text)
	w.layerOfSize[uint64(size)] = digest.FromBytes(config).String()
	return config
}

// unusedSize returns the first size from this one on that no blob has.
func (w *world) unusedSize(size int) int {
	for w.layerOfSize[uint64(size)] != "" {
		size++
	}
	return size
}

// drawImage returns a new image, which may share its first layer.
func (w *world) drawImage(d dice) *image {
	own := w.newLayer(d, d.oneOf(8<<10, 100<<10, 300<<10, 300<<10, 300<<10, 1500<<10))
	if d.chance(60) {
		return w.newImage(own)
	}
	if len(w.bases) < 3 {
		w.bases = append(w.bases, w.newLayer(d, 400<<10))
	}
	return w.newImage(d.oneOf(w.bases...), own)
}

func describe(mediaType string, blob []byte) v1.Descriptor {
	return v1.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(blob), Size: int64(len(blob))}
}

func (w *world) newImage(layers ...[]byte) *image {
	config := w.newConfig()
	manifest := v1.Manifest{Versioned: schema, MediaType: v1.MediaTypeImageManifest, Config: describe(v1.MediaTypeImageConfig, config)}
	for _, layer := range layers {
		manifest.Layers = append(manifest.Layers, describe(v1.MediaTypeImageLayer, layer))
	}
	return w.enter(manifest, &image{mediaType: manifest.MediaType, blobs: append(layers, config), isPlatform: true})
}

// newArtifact returns an attestation or a signature, which refers to a subject unless that is nil. One small blob is its layer and
// its configuration.
func (w *world) newArtifact(layerType string, subject *image) *image {
	blob := w.newConfig()
	manifest := v1.Manifest{Versioned: schema, MediaType: v1.MediaTypeImageManifest, Config: describe(v1.MediaTypeImageConfig, blob)}
	manifest.Layers = []v1.Descriptor{describe(layerType, blob)}
	if subject != nil {
		manifest.ArtifactType = layerType
		manifest.Subject = new(subject.descriptor())
	}
	return w.enter(manifest, &image{mediaType: manifest.MediaType, blobs: [][]byte{blob}, isReferrer: subject != nil})
}

// newIndex lists platforms as BuildKit does, each before its attestation.
func (w *world) newIndex(parts []*image) *image {
	index := v1.Index{Versioned: schema, MediaType: v1.MediaTypeImageIndex, Annotations: map[string]string{"build": w.name("job")}}
	for at, part := range parts {
		listed := part.descriptor()
		if part.isPlatform {
			listed.Platform = &v1.Platform{OS: "linux", Architecture: part.architecture}
		} else {
			listed.Platform = &v1.Platform{OS: "unknown", Architecture: "unknown"}
			listed.Annotations = map[string]string{"vnd.docker.reference.type": "attestation-manifest", "vnd.docker.reference.digest": parts[at-1].digest}
		}
		index.Manifests = append(index.Manifests, listed)
	}
	return w.enter(index, &image{mediaType: index.MediaType, parts: parts})
}

// enter gives an image its manifest, and adds it to those that exist.
func (w *world) enter(manifest any, made *image) *image {
	text, err := json.Marshal(manifest)
	w.must(err)
	made.manifest = text
	made.digest = digest.FromBytes(text).String()
	w.images[made.digest] = made
	return made
}
