package seeded

import (
	"fmt"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// NewSized returns an image without a base, whose layers are so many random bytes.
func NewSized(repositoryName string, number int, layerBytes ...int) Image {
	repository := Repository{Name: repositoryName}
	own := newSource(repositoryName, number)
	var layers []Blob
	for _, size := range layerBytes {
		layer := newBlob(ocispec.MediaTypeImageLayer, own.bytes(size))
		layer.diffID = layer.Digest
		layers = append(layers, layer)
	}
	return assemble(repository, fmt.Sprint(number), newConfig(own, repository, layers...), layers...)
}
