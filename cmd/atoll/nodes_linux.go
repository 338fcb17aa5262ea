package main

import (
	"context"
	"os"

	"github.com/atollregistry/atoll/cmd/atoll/dev"
	"github.com/atollregistry/atoll/cmd/atoll/internal/setup"
	"github.com/atollregistry/atoll/cmd/atoll/serve"
	"github.com/atollregistry/atoll/node"
)

// runProcess runs a command, or reads a layer for a node. That is no command for people, so no help or completion knows it.
func runProcess(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == serve.ReadLayerCommand {
		return node.ReadLayer(args[1:], os.Stdin, os.Stdout)
	}
	return run(serve.WithOwnProgram(ctx), args, os.Stdout, os.Stderr)
}

// These commands run nodes, or work on their machines.
var (
	newInitCommand    = setup.NewInitCommand
	newJoinCommand    = setup.NewJoinCommand
	newServeCommand   = serve.NewCommand
	newConfigCommand  = serve.NewConfigCommand
	newHealthCommand  = serve.NewHealthCommand
	newRecoverCommand = serve.NewRecoverCommand
	newRescueCommand  = serve.NewRescueCommand
	newDevCommand     = dev.NewCommand
)
