// Package seeded makes up the content of a large site: images, their signatures, a policy and a feed of advisories.
// An image depends only on its number, so every cluster and every run gets the same ones.
package seeded

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	// activeRepositories take turns at getting an image, until each has buildsPerRepository. Then the next ones begin.
	activeRepositories  = 50
	buildsPerRepository = 100
	// One repository in gatedEvery has a gate. There, one build in unsignedEvery lacks its signature.
	gatedEvery    = 9
	unsignedEvery = 10
	gatedPrefix   = "prod/"
)

// Blob is a layer or a configuration.
type Blob struct {
	ocispec.Descriptor
	Content []byte
	// diffID is the digest of a layer before its compression.
	diffID digest.Digest
}

func newBlob(mediaType string, content []byte) Blob {
	return Blob{
		MediaType: mediaType, Digest: digest.FromBytes(content), Size: int64(len(content)),
		Content: content,
	}
}

// Repository has the builds of one program.
type Repository struct {
	Name string
	// Base has the layers that all its images begin with. They can be mounted from BaseRepository.
	Base []Blob
}

// IsGated reports whether the gate of Policy applies.
func (r Repository) IsGated() bool { return strings.HasPrefix(r.Name, gatedPrefix) }

// Repositories returns how many repositories the first so many images are in.
func Repositories(images int) int {
	const round = activeRepositories * buildsPerRepository
	return images/round*activeRepositories + min(images%round, activeRepositories)
}

// NewRepository returns the repository with a number.
func NewRepository(number int) Repository {
	team := newSource("team", number/20).word()
	names := newSource("repository", number)
	role := names.pick("api", "worker", "frontend", "gateway", "exporter", "migrations")
	name := fmt.Sprintf("team-%s/%s-%s-%s", team, names.word(), names.word(), role)
	if number%gatedEvery == 0 {
		name = gatedPrefix + name
	}
	return Repository{Name: name, Base: baseLayers()[number%bases]}
}

// Image is what a client pushes.
type Image struct {
	Repository Repository
	Tag        string
	Manifest   Blob
	// Blobs are the configuration, and then the layers that are not in the repository's base.
	Blobs []Blob
	// Signature is nil for most images.
	Signature *Image
}

// NewImage returns the image with a number.
func NewImage(number int) Image {
	round := number / (activeRepositories * buildsPerRepository)
	repository := NewRepository(round*activeRepositories + number%activeRepositories)
	build := number / activeRepositories % buildsPerRepository
	own := newSource("image", number)
	version := fmt.Sprintf("1.%d.%d", build/10, build%10)
	tag := own.pick("v"+version, "main-"+own.hex(12), fmt.Sprintf("pr-%d-%s", 1000+build, own.hex(8)))
	layer := programLayer(own, repository, version)
	image := assemble(repository, tag, newConfig(own, repository, layer), layer)
	if repository.IsGated() && (build+1)%unsignedEvery != 0 {
		image.Signature = sign(image)
	}
	return image
}

// NewProbe returns a signed image for a gate. It has no layer of its own, so its admission need not wait until one is read.
// Its repository sorts after all others with a gate.
func NewProbe(number int) Image {
	repository := Repository{Name: gatedPrefix + "tools/probe", Base: baseLayers()[0]}
	image := assemble(repository, fmt.Sprint(number), newConfig(newSource("probe", number), repository))
	image.Signature = sign(image)
	return image
}

// BaseImages returns the images of BaseRepository, which must be pushed before all others.
func BaseImages() (images []Image) {
	repository := Repository{Name: BaseRepository}
	for number, layers := range baseLayers() {
		config := newConfig(newSource("base", number), repository, layers...)
		images = append(images, assemble(repository, fmt.Sprintf("22.%d-bookworm", number), config, layers...))
	}
	return images
}

// assemble puts layers on top of the repository's base.
func assemble(repository Repository, tag string, config Blob, layers ...Blob) Image {
	manifest := ocispec.Manifest{SchemaVersion: 2, MediaType: ocispec.MediaTypeImageManifest, Config: config.Descriptor}
	for _, layer := range slices.Concat(repository.Base, layers) {
		manifest.Layers = append(manifest.Layers, layer.Descriptor)
	}
	return Image{
		Repository: repository,
		Tag:        tag,
		Manifest:   newBlob(manifest.MediaType, must(json.Marshal(manifest))),
		Blobs:      append([]Blob{config}, layers...),
	}
}

// must and check are for encoders that write this package's own values to memory, and so fail only by a bug.
func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
