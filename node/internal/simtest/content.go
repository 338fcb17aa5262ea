package simtest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// sitePolicy makes tags that begin with v immutable, and has retention delete in repositories that are called builds.
const sitePolicy = `rules:
  - {repositories: ["**"], subjects: ["group:admins"], rights: [admin]}
immutable:
  - {repositories: ["red/**", "blue/**"], tags: ["v*"]}
retention:
  - {repositories: ["*/builds"], keep: {newest: 2}, untagged-after: 3m}
`

// minConfigBytes keeps the sizes of configurations apart from those of the thirds in which any blob may be uploaded.
const minConfigBytes = 600

var (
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
	// hijacked has the digests that the hub has withdrawn, with whether they were young then.
	hijacked map[string]bool
}

// image has its configuration as the last of its blobs.
type image struct {
	digest   string
	manifest []byte
	blobs    [][]byte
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
	own := w.newLayer(d, oneOf(d, 8<<10, 100<<10, 300<<10, 300<<10, 300<<10, 1500<<10))
	if d.chance(60) {
		return w.newImage(own)
	}
	if len(w.bases) < 3 {
		w.bases = append(w.bases, w.newLayer(d, 400<<10))
	}
	return w.newImage(oneOf(d, w.bases...), own)
}

func (w *world) newImage(layers ...[]byte) *image {
	describe := func(mediaType string, blob []byte) v1.Descriptor {
		return v1.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(blob), Size: int64(len(blob))}
	}
	config := w.newConfig()
	manifest := v1.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: v1.MediaTypeImageManifest}
	manifest.Config = describe(v1.MediaTypeImageConfig, config)
	for _, layer := range layers {
		manifest.Layers = append(manifest.Layers, describe(v1.MediaTypeImageLayer, layer))
	}
	text, err := json.Marshal(manifest)
	w.must(err)
	made := &image{digest: digest.FromBytes(text).String(), manifest: text, blobs: append(layers, config)}
	w.images[made.digest] = made
	return made
}
