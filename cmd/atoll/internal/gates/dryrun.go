package gates

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
)

// WithDryRun gives the flag --dry-run to a command that may stop or open images.
func WithDryRun(cmd *cobra.Command, dryRun *bool) *cobra.Command {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "say which images this would stop or open, and change nothing")
	return cmd
}

// PrintChange prints the warnings of such a command, and then what it has done, unless it was a dry run.
func PrintChange(cmd *cobra.Command, answer any, warnings []string, done string) error {
	dryRun, err := cmd.Flags().GetBool("dry-run")
	switch {
	case err != nil:
		return err
	case dryRun && len(warnings) == 0:
		done = "dry run: nothing was changed; no image in use would stop, and none would open"
	case dryRun:
		done = "dry run: nothing was changed"
	}
	return cli.Print(cmd, answer, func(w io.Writer) error {
		cli.PrintWarnings(cmd.ErrOrStderr(), warnings)
		_, err := fmt.Fprintln(w, done)
		return err
	})
}
