package serve

import (
	"context"

	"github.com/atollregistry/atoll/node"
)

// ReadLayerCommand is the first argument with which a node starts its own program, to have a layer read.
const ReadLayerCommand = "read-layer"

type ownProgramKey struct{}

// WithOwnProgram says that this process's program calls node.ReadLayer when it gets ReadLayerCommand. Only then do commands start it.
func WithOwnProgram(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownProgramKey{}, true)
}

func nodeOptions(ctx context.Context) []node.Option {
	if ctx.Value(ownProgramKey{}) == nil {
		return nil
	}
	// This path stays the running program when an upgrade replaces its file.
	return []node.Option{node.WithLayerReader("/proc/self/exe", ReadLayerCommand), node.WithReaderMemory(readerMemory)}
}
