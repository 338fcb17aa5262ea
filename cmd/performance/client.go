package main

import (
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/cmd/bench"
)

// makeImage makes the lab's image, unless it is there.
func (l *lab) makeImage() (err error) {
	if l.image != nil {
		return nil
	}
	if l.image, err = newImage(l.folder, imageSource, imageLayers); err != nil {
		return fmt.Errorf("make an image: %w", err)
	}
	fmt.Fprintf(l.progress, "the image has %d MB when compressed\n", l.image.bytes/1e6)
	return nil
}

// firstHost is the HOST:PORT that real clients ask.
func firstHost(r bench.Registry) string { return strings.TrimPrefix(r.URLs[0], "https://") }

// imageName is the name of the image in a registry.
func imageName(r bench.Registry) string { return firstHost(r) + "/bench/atoll-performance:latest" }
