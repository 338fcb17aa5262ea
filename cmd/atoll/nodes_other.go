//go:build !linux

package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/consensus/linux"
)

func runProcess(ctx context.Context, args []string) error {
	return run(ctx, args, os.Stdout, os.Stderr)
}

// nodeCommands returns commands that say why they don't work here.
func nodeCommands() (commands []*cobra.Command) {
	for _, name := range []string{"init", "join", "serve", "config", "health", "recover", "rescue", "dev"} {
		commands = append(commands, &cobra.Command{
			Use: name, Short: "Needs Linux", Args: cobra.ArbitraryArgs, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return fmt.Errorf("%w: run 'atoll %s' on a Linux machine or in a container; from here, use a registry with 'atoll login'", linux.ErrNeeded, name)
			},
		})
	}
	return commands
}
