package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/cmd/bench"
)

// client is a real client, which takes the place of a workload.
type client struct {
	// operation pushes or pulls the image once.
	operation func(context.Context, bench.Registry) (moved int64, err error)
	// beforeTurn and close may be nil.
	beforeTurn func(context.Context) error
	close      func() error
}

// clientMaker sets a client up for registries that all have the lab's image.
type clientMaker func(context.Context, *lab, []bench.Registry) (client, error)

// newClient pushes the image to all servers, and returns the row's client.
func (l *lab) newClient(ctx context.Context, r row, s *stage) (_ client, err error) {
	if l.image == nil {
		if l.image, err = newImage(l.folder, imageSource, imageLayers); err != nil {
			return client{}, fmt.Errorf("make an image: %w", err)
		}
		fmt.Fprintf(l.progress, "the image has %d MB when compressed\n", l.image.bytes/1e6)
	}
	var registries []bench.Registry
	for _, one := range s.servers {
		registry := one.registry()
		if err := l.image.push(ctx, registry); err != nil {
			return client{}, fmt.Errorf("push the image to %s: %w", registry.Name, err)
		}
		registries = append(registries, registry)
	}
	return r.client(ctx, l, registries)
}

// firstHost is the HOST:PORT that real clients ask.
func firstHost(r bench.Registry) string { return strings.TrimPrefix(r.URLs[0], "https://") }

// imageName is the name of the image in a registry.
func imageName(r bench.Registry) string { return firstHost(r) + "/bench/atoll-performance:latest" }
