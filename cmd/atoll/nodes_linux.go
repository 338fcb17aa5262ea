package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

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

// nodeCommands returns the commands that run nodes, or work on their machines.
func nodeCommands() []*cobra.Command {
	return []*cobra.Command{
		setup.NewInitCommand(), setup.NewJoinCommand(),
		serve.NewCommand(), serve.NewConfigCommand(), serve.NewHealthCommand(), serve.NewRecoverCommand(), serve.NewRescueCommand(), dev.NewCommand(),
	}
}
