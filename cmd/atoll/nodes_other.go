//go:build !linux

package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/consensus/util/linux"
)

func runProcess(ctx context.Context, args []string) error {
	return run(ctx, args, os.Stdout, os.Stderr)
}

var (
	newInitCommand    = needsLinux("init")
	newJoinCommand    = needsLinux("join")
	newServeCommand   = needsLinux("serve")
	newConfigCommand  = needsLinux("config")
	newHealthCommand  = needsLinux("node health")
	newRecoverCommand = needsLinux("cluster recover")
	newRescueCommand  = needsLinux("node rescue")
	newDevCommand     = needsLinux("dev")
)

// needsLinux returns the constructor of a command that says why it doesn't work here.
func needsLinux(path string) func() *cobra.Command {
	name := path[strings.LastIndex(path, " ")+1:]
	return func() *cobra.Command {
		return &cobra.Command{
			Use: name, Short: "Needs Linux", Args: cobra.ArbitraryArgs, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return fmt.Errorf("%w: run 'atoll %s' on a Linux machine or in a container; "+
					"from here, use a registry with 'atoll login'", linux.ErrNeeded, path)
			},
		}
	}
}
