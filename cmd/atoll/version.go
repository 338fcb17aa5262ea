package main

import (
	"crypto/fips140"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/node/cluster/upgrade"
)

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), versionLine())
			return err
		},
	}
}

// versionLine names the release, the compiler and the platform.
func versionLine() string {
	line := fmt.Sprintf("atoll %s %s %s/%s", upgrade.Release(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	switch {
	case fips140.Enforced():
		return line + " fips140=only module " + fips140.Version()
	case fips140.Enabled():
		return line + " fips140=on module " + fips140.Version()
	}
	return line
}
